// The screens of an app that has a key, and can't go on as usual.

import { getDevice } from "../device.js";
import { create, createActions, createButton, createHero, createNote } from "../elements.js";
import { goHome, restartApp } from "../navigation.js";
import { settings } from "../settings.js";
import { showScreen } from "../stage.js";
import { text } from "../texts.js";
import { askToErase, eraseAndReload, lockDevice } from "./this-device.js";

/** @import { Inbox } from "../inbox.js" */

/**
 * The key of a removed device is erased only on a tap. Otherwise a portal that is pointed at the wrong tenant, or a cluster that is restored
 * from an old backup, would cost everybody their key.
 * @param {Inbox["state"]} state
 */
export function showNotTrusted(state) {
  showScreen(
    state,
    createHero({ icon: "stop", tone: "bad", title: text(`state.${state}.title`) }, text(`state.${state}.body`, { login: getDevice().login })),
    createActions(
      state === "removed"
        ? createButton({ id: "again", class: "main" }, eraseAndReload, text("state.again"))
        : createButton({ id: "erase", class: "plain" }, askToErase, text("erase.button")),
      settings.can_sign_in && state !== "account-suspended" && create("a", { id: "my-account", class: "button", href: "/" }, text("home.my-account")),
    ),
    createNote(text("need-help")),
  );
}

export function showLockNeeded() {
  showScreen(
    "lock-needed",
    createHero({ icon: "lock", title: text("lock-needed.title") }, text("lock-needed.body")),
    createActions(createButton({ id: "lock", class: "main" }, () => lockDevice().then(restartApp), text("lock-needed.button"))),
    createNote(text("need-help")),
  );
}

export function showAlreadySetUp() {
  showScreen(
    "already",
    createHero({ icon: "shield", tone: "good", title: text("already.title") }, text("already.body", { login: getDevice().login })),
    createActions(createButton({ id: "continue", class: "main" }, goHome, text("continue"))),
  );
}
