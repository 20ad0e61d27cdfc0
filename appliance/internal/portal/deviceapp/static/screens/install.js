// What an iPhone shows in its browser: how to install the app. A link has to go along by the clipboard, because the installed app shares
// no storage with the browser.

import { create, createActions, createButton, createCopyButton, createHero, createNote } from "../elements.js";
import { createIcon } from "../icons.js";
import { showScreen } from "../stage.js";
import { text } from "../texts.js";

export function showInstallSteps() {
  const hasLink = location.hash.includes("=");
  /** @param {string} name @param {Node} [extra] */
  const createStep = (name, extra) => create("li", {}, create("span", {}, text(name)), extra);
  showScreen(
    "install",
    createHero({ icon: "lock", title: text("install.title") }, text("install.body")),
    create(
      "ol",
      { class: "rows steps" },
      hasLink && createStep("install.copy", createCopyButton({ id: "copy", class: "main" }, text("copy"), () => location.href)),
      createStep("install.share", createIcon("share")),
      createStep(hasLink ? "install.open-and-paste" : "install.open"),
    ),
    createNote(text("install.note")),
    createWayBack(),
  );
}

/** For "Forgot your password?". No link opens an app on the Home Screen. */
export function showWayToInstalledApp() {
  showScreen(
    "open-installed",
    createHero({ icon: "phone", title: text("open-installed.title") }, text("open-installed.body")),
    createWayBack(),
    createNote(text("need-help")),
  );
}

function createWayBack() {
  const goBack = () => (history.length > 1 ? history.back() : location.assign("/"));
  return createActions(createButton({ id: "back" }, goBack, text("back")));
}
