// Shows screens, and dialogs above them.

import { create, createActions, createButton } from "./elements.js";
import { createIcon } from "./icons.js";
import { text } from "./texts.js";

/** @import { Child } from "./elements.js" */

let screenLife = new AbortController();

/**
 * Replaces the screen. A screen that is only drawn again keeps its focus.
 * @param {string} name Becomes data-screen of the element main.
 * @param {...Child} content It must have an h1.
 * @returns {AbortSignal} Tells when the screen is replaced.
 */
export function showScreen(name, ...content) {
  screenLife.abort();
  screenLife = new AbortController();
  const former = /** @type {HTMLElement} */ (document.querySelector("main"));
  const focusedID = former.contains(document.activeElement) && document.activeElement?.id;
  const screen = create("main", { "data-screen": name }, ...content);
  former.replaceWith(screen);
  if (former.dataset.screen !== name) {
    scrollTo(0, 0);
    focusHeading(screen);
  } else if (focusedID) {
    document.getElementById(focusedID)?.focus();
  }
  return screenLife.signal;
}

/** So screen readers begin there, and no key presses a button by accident. @param {HTMLElement} within */
function focusHeading(within) {
  const heading = /** @type {HTMLElement} */ (within.querySelector("h1, h2"));
  heading.tabIndex = -1;
  heading.focus({ preventScroll: true });
}

/** Opens an empty dialog; fill it with fillDialog. It is removed when it closes. */
export function openDialog() {
  const dialog = create("dialog");
  dialog.addEventListener("close", () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/**
 * @param {HTMLDialogElement} dialog
 * @param {{name: string, title: string, hasCloseButton?: boolean}} head The name becomes data-dialog.
 * @param {...Child} content Its last element is usually made by createActions.
 */
export function fillDialog(dialog, { name, title, hasCloseButton }, ...content) {
  const close = hasCloseButton && createButton({ class: "close", "aria-label": text("close") }, () => dialog.close(), createIcon("close"));
  dialog.dataset.dialog = name;
  dialog.setAttribute("aria-label", title);
  dialog.replaceChildren(create("div", {}, create("h2", {}, title), ...content, close));
  focusHeading(dialog);
}

/** Asks before something that can't be undone. @param {{name: string, title: string, body: string, label: string}} question @param {() => unknown} action */
export function askToConfirm({ name, title, body, label }, action) {
  const dialog = openDialog();
  const cancel = createButton({ id: "cancel" }, () => dialog.close(), text("cancel"));
  fillDialog(dialog, { name, title }, create("p", {}, body), createActions(cancel, createButton({ id: "confirm", class: "danger" }, action, label)));
}
