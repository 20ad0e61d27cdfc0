// The first screen of an app that isn't set up.

import { getEnding } from "../device.js";
import { create, createActions, createBrand, createButton, createCard, createFieldRow, createForm, createHero, createNote, createRows } from "../elements.js";
import { post } from "../portal.js";
import { Problem } from "../problem.js";
import { settings } from "../settings.js";
import { restoreLink } from "../rewritten-link.js";
import { parseSetupLink } from "../setup-link.js";
import { fillDialog, openDialog, showScreen } from "../stage.js";
import { text } from "../texts.js";
import { parseRecoveryLink } from "./recover.js";
import { getLastInvitation } from "./setup.js";

export async function showWelcome() {
  const life = drawWelcome(false);
  const answer = await post("welcome").catch(() => undefined); // the next step says what is wrong
  if (life.aborted || !answer) return;
  if (!answer.is_allowed) {
    showScreen("not-offered", createHero({ icon: "stop", tone: "quiet", title: text("welcome.not-offered.title") }, text("problem.not-allowed")));
  } else if (answer.had_device) {
    drawWelcome(true);
  }
}

/** @param {boolean} hadDevice The portal knows this browser. */
function drawWelcome(hadDevice) {
  const invitation = getLastInvitation();
  const signInClass = invitation ? "button" : "button main";
  return showScreen(
    "welcome",
    createBrand(),
    createHero({ icon: "lock", title: text("welcome.title") }, text("welcome.body")),
    createEndingCard(hadDevice),
    createActions(
      invitation !== "" && create("a", { id: "invitation", class: "button main", href: invitation }, text("welcome.invitation")),
      settings.can_sign_in && create("a", { id: "sign-in", class: signInClass, href: "/add-device" }, text("welcome.sign-in")),
      createButton({ id: "paste", class: settings.can_sign_in || invitation ? "" : "main" }, askForLink, text("welcome.paste")),
      create("a", { id: "lost", class: "button plain", href: "/lost" }, text("welcome.lost")),
    ),
    createNote(text(hadDevice || getEnding() ? "need-help" : "welcome.used-before")),
  );
}

/** Says why the app has no key, if it had one. @param {boolean} hadDevice */
function createEndingCard(hadDevice) {
  const ending = getEnding() ?? (hadDevice ? "storage-erased" : undefined);
  if (!ending || ending === "removed") return undefined; // the person has just read that
  const icon = ending === "signed-out" ? "phone" : "warning";
  return createCard({ id: "ending", icon, title: text(`ending.${ending}.title`), body: text(`ending.${ending}.body`) });
}

function askForLink() {
  const dialog = openDialog();
  const input = create("input", { id: "link", autocomplete: "off", autocapitalize: "none", spellcheck: "false", maxlength: "4000", required: true });
  const follow = () => {
    const pasted = restoreLink(input.value);
    const link = parseSetupLink(pasted);
    const fields = Object.entries(link ?? {}).filter(([, value]) => value !== undefined);
    const fragment = link ? new URLSearchParams(fields).toString() : parseRecoveryLink(pasted);
    if (!fragment) throw new Problem("link");
    dialog.close();
    location.hash = fragment;
  };
  const actions = createActions(
    createButton({ id: "cancel" }, () => dialog.close(), text("cancel")),
    create("button", { id: "use-link", type: "submit", class: "main" }, text("continue")),
  );
  const form = createForm(follow, createRows(createFieldRow(text("paste.label"), input)), actions);
  fillDialog(dialog, { name: "paste", title: text("welcome.paste") }, create("p", {}, text("paste.body")), form);
  input.focus();
}
