// The parts of which screens and dialogs are made. Texts go in as text nodes, never as markup.

import { createIcon } from "./icons.js";
import { Problem } from "./problem.js";
import { settings } from "./settings.js";
import { explainError, text } from "./texts.js";

/** @import { IconName } from "./icons.js" */

/**
 * @typedef {Node | string | false | undefined} Child What is neither a node nor a text is left out.
 * @typedef {Record<string, string | boolean | undefined>} Attributes
 * @typedef {() => unknown} Action It can be asynchronous, and can throw a Problem.
 */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {...Child} children
 */
export function create(tag, attributes = {}, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined && value !== false) node.setAttribute(name, value === true ? "" : value);
  }
  node.append(...children.filter((child) => child !== false && child !== undefined));
  return node;
}

/** The ids of the fields that cause problems, by the kinds of those. @type {Record<string, string>} */
const fieldsOfProblems = { name: "name", link: "link", "passwords-differ": "password-again", explained: "password" };

/** Shows a failure above its field and focuses that, or else above a place. @param {unknown} error @param {Element | null} place */
function showProblem(error, place) {
  const problem = createProblem(error);
  const field = error instanceof Problem ? document.getElementById(fieldsOfProblems[error.kind] ?? "") : null;
  (field?.closest(".rows") ?? place)?.before(problem);

  if (field) {
    problem.id = "problem";
    field.setAttribute("aria-invalid", "true");
    field.setAttribute("aria-describedby", problem.id);
    field.focus();
  }
  problem.scrollIntoView({ block: "nearest" });
}

/** @param {Element | null} within */
function clearProblem(within) {
  within?.querySelector(".problem")?.remove();
  const field = within?.querySelector("[aria-invalid]");
  field?.removeAttribute("aria-invalid");
  field?.removeAttribute("aria-describedby");
}

/** Runs a control's action unless another one of its group runs, and shows a failure above that group. @param {HTMLElement} control @param {Action} action */
export async function runAction(control, action) {
  const group = control.closest(".actions, .rows") ?? control;
  if (group.classList.contains("busy")) return;
  group.classList.add("busy");
  clearProblem(control.closest("dialog, main"));
  try {
    await action();
  } catch (error) {
    const place = group.isConnected ? group : document.querySelector("main .actions, main .rows"); // the screen may be drawn again
    showProblem(error, place);
  } finally {
    group.classList.remove("busy");
  }
}

/** @param {unknown} error */
export function createProblem(error) {
  return create("p", { class: "problem", role: "alert" }, explainError(error));
}

/** @param {Attributes} attributes The classes are main, plain and danger. @param {Action} action @param {...Child} label */
export function createButton(attributes, action, ...label) {
  const button = create("button", { type: "button", ...attributes }, ...label);
  button.addEventListener("click", () => runAction(button, action));
  return button;
}

/** A form that Enter sends too. It needs a button of the type submit. @param {Action} action @param {...Child} content */
export function createForm(action, ...content) {
  const form = create("form", {}, ...content);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    void runAction(form.querySelector("[type=submit]") ?? form, action);
  });
  return form;
}

/** @param {...Child} buttons */
export function createActions(...buttons) {
  return create("div", { class: "actions" }, ...buttons);
}

/** The top of a screen that has one thing to say. @param {{icon: IconName, tone?: "good" | "bad" | "quiet", title: string}} head @param {...string} paragraphs */
export function createHero({ icon, tone, title }, ...paragraphs) {
  const emblem = create("span", { class: `emblem ${tone ?? ""}` }, createIcon(icon));
  return create("div", { class: "hero" }, emblem, create("h1", {}, title), ...paragraphs.map((paragraph) => create("p", {}, paragraph)));
}

/** The company's logo, or else its name. @param {...Child} below */
export function createBrand(...below) {
  const company = settings.has_logo ? create("img", { src: "/logo", alt: settings.company }) : create("strong", {}, settings.company);
  return create("p", { class: "brand" }, company, ...below);
}

/** The top of a screen that leads back to the first one. @param {string} title */
export function createTitleBar(title) {
  const back = create("a", { id: "back", href: "#" }, createIcon("back"), text("back"));
  return create("div", { class: "title-bar" }, back, create("h1", {}, title));
}

/** Something that needs attention. @param {{id: string, icon: IconName, title: string, body: string}} card @param {...Child} buttons */
export function createCard({ id, icon, title, body }, ...buttons) {
  const words = create("div", {}, create("h2", {}, title), create("p", {}, body));
  return create("section", { id, class: "card" }, create("div", { class: "words" }, createIcon(icon), words), buttons.length > 0 && createActions(...buttons));
}

/** A group of rows, as in a phone's settings. @param {...Child} rows */
export function createRows(...rows) {
  return create("div", { class: "rows" }, ...rows);
}

/**
 * A row that leads somewhere, does something, or only shows its value.
 * @param {{id?: string, icon?: IconName, label: string, detail?: string, value?: string, href?: string, action?: Action}} row
 */
export function createRow({ id, icon, label, detail, value, href, action }) {
  const content = [
    icon && create("span", { class: "tile" }, createIcon(icon)),
    create("span", { class: "label" }, create("bdi", {}, label), detail !== undefined && create("small", {}, detail)),
    value !== undefined && create("bdi", { class: "value" }, value),
  ];
  if (action) return createButton({ id, class: "row" }, action, ...content, createIcon("next"));
  if (href) return create("a", { id, class: "row", href }, ...content, createIcon("next"));
  return create("div", { id, class: "row" }, ...content);
}

/** A row with a switch. With an action, it moves only when the screen is drawn again. @param {{id: string, label: string, isOn: boolean, action?: Action}} row */
export function createSwitchRow({ id, label, isOn, action }) {
  const input = create("input", { id, type: "checkbox", role: "switch", checked: isOn });
  if (action) {
    input.addEventListener("click", (event) => {
      event.preventDefault();
      void runAction(input, action);
    });
  }
  return create("label", { class: "row" }, create("span", { class: "label" }, label), input);
}

/** @param {string} label @param {HTMLInputElement} input */
export function createFieldRow(label, input) {
  return create("label", { class: "row field" }, create("span", {}, label), input);
}

/** A row with a password field, and a button that shows what was typed. @param {string} label @param {HTMLInputElement} input */
export function createPasswordRow(label, input) {
  const attributes = { type: "button", class: "show-password", "aria-label": text("password.show"), "aria-pressed": "false" };
  const button = create("button", attributes, createIcon("eye"));

  /** @param {boolean} isShown */
  const setShown = (isShown) => {
    input.type = isShown ? "text" : "password";
    button.setAttribute("aria-pressed", String(isShown));
  };
  button.addEventListener("mousedown", (event) => event.preventDefault()); // the keyboard stays open
  button.addEventListener("click", () => {
    setShown(input.type === "password");
    input.form?.addEventListener("submit", () => setShown(false), { once: true });
  });

  // Browsers correct what is in a text field, and may send it to a spelling service.
  input.spellcheck = false;
  input.setAttribute("autocapitalize", "none");
  input.setAttribute("autocorrect", "off");
  return create("div", { class: "row field" }, create("label", { for: input.id }, label), input, button);
}

/** Small print under a group of rows. @param {string} words */
export function createNote(words) {
  return create("p", { class: "note" }, words);
}

/** Six digits in two groups, which screen readers read one by one. @param {string} code */
export function createDigits(code) {
  const half = code.length / 2;
  const groups = [code.slice(0, half), code.slice(half)].map((group) => create("span", {}, group));
  return create("p", { id: "digits", class: "digits", role: "img", "aria-label": [...code].join(" ") }, ...groups);
}

/** @param {Attributes} attributes @param {string} label @param {() => string} getValue */
export function createCopyButton(attributes, label, getValue) {
  const copy = async () => {
    await navigator.clipboard.writeText(getValue());
    button.textContent = text("copied");
    setTimeout(() => (button.textContent = label), 2000);
  };
  const button = createButton({ "aria-live": "polite", ...attributes }, copy, label);
  return button;
}
