// The settings of this device, and signing out.

import { addLock, eraseDevice, getDevice, unlockKey, updateDevice } from "../device.js";
import { create, createActions, createButton, createFieldRow, createForm, createNote, createRow, createRows } from "../elements.js";
import { createSwitchRow, createTitleBar } from "../elements.js";
import { getInbox, refreshInbox } from "../inbox.js";
import { restartApp } from "../navigation.js";
import { getNotificationState, turnNotificationsOff, turnNotificationsOn, unsubscribe } from "../notifications.js";
import { postSigned } from "../portal.js";
import { isProblem } from "../problem.js";
import { askToConfirm, fillDialog, openDialog, showScreen } from "../stage.js";
import { text } from "../texts.js";
import { createRecoveryCard } from "./recovery-warning.js";
import { createNameInput, explainMissingLock, getLockNames } from "./setup.js";

export function showThisDevice() {
  const device = getDevice();
  const notifications = getNotificationState();
  showScreen(
    "device",
    createTitleBar(text("device.title")),
    createRecoveryCard(),
    createRows(
      createRow({ id: "account", label: text("device.account"), value: device.login }),
      createRow({ id: "rename", label: text("device.name"), value: device.title ?? device.name, action: askForName }),
      !!device.model && createRow({ id: "model", label: text("device.model"), value: device.model }),
      !!device.shortID && createRow({ id: "short-id", label: text("device.id"), value: device.shortID }),
    ),
    createRows(createNotificationRow(notifications)),
    createNote(text(`notifications.${notifications}`)),
    createRows(
      device.lock
        ? createRow({ id: "locked", label: text("lock.label"), value: text("on") })
        : createSwitchRow({ id: "lock", label: text("lock.label"), isOn: false, action: () => lockDevice().then(showThisDevice) }),
    ),
    createNote(text(device.lock ? "lock.note" : "lock.note-later")),
    createRows(createButton({ id: "sign-out", class: "row danger" }, askToSignOut, text("sign-out.button"))),
    createNote(text("need-help")),
  );
}

/** Stores the names that "My account" shows, so that the app has them offline too. Returns true if one has changed. */
export async function adoptNamesFromInbox() {
  const inbox = getInbox();
  if (!inbox?.name) return false;

  const names = { name: inbox.name, title: inbox.title, model: inbox.model, shortID: inbox.short_id };
  const hasChanged = Object.entries(names).some(([key, value]) => Reflect.get(getDevice(), key) !== value);
  if (hasChanged) await updateDevice(names);
  return hasChanged;
}

/** @param {ReturnType<typeof getNotificationState>} state */
function createNotificationRow(state) {
  const label = text("notifications.label");
  if (state === "not-offered" || state === "unsupported" || state === "blocked") return createRow({ label, value: text("off") });
  const toggle = state === "on" ? turnNotificationsOff : turnNotificationsOn;
  return createSwitchRow({ id: "notifications", label, isOn: state === "on", action: () => toggle().then(showThisDevice) });
}

export function lockDevice() {
  return addLock(getLockNames(getDevice().login)).catch(explainMissingLock);
}

function askForName() {
  const dialog = openDialog();
  const input = createNameInput(getDevice().name);
  const rename = async () => {
    const name = input.value.trim();
    await postSigned(await unlockKey(), "rename", { name });
    await updateDevice({ name, title: name });
    refreshInbox();
    dialog.close();
    showThisDevice();
  };
  const actions = createActions(
    createButton({ id: "cancel" }, () => dialog.close(), text("cancel")),
    create("button", { id: "save", type: "submit", class: "main" }, text("save")),
  );
  fillDialog(dialog, { name: "rename", title: text("rename.title") }, createForm(rename, createRows(createFieldRow(text("device.name"), input)), actions));
  input.select();
}

function askToSignOut() {
  let body = text("sign-out.body");
  if (getDevice().hasUnsavedCodes) body = text("sign-out.unsaved-codes");
  if (getInbox()?.is_only_factor) body = text("sign-out.only-factor");

  askToConfirm({ name: "sign-out", title: text("sign-out.title"), body, label: text("sign-out.confirm") }, signOut);
}

async function signOut() {
  try {
    await postSigned(await unlockKey(), "sign-out");
  } catch (error) {
    if (isProblem(error, "not-unlocked", "no-lock", "offline", "unavailable")) return askToErase();
    if (!isProblem(error, "unknown-device")) throw error;
  }
  await eraseDevice("signed-out");
  await unsubscribe();
  restartApp();
}

/** The way out for an app that can't sign: its passkey is gone, it has no network, or it is suspended. A link for setting up stays. */
export function askToErase() {
  document.querySelector("dialog")?.close();
  askToConfirm({ name: "erase", title: text("erase.title"), body: text("erase.body"), label: text("erase.confirm") }, eraseAndReload);
}

export async function eraseAndReload() {
  await eraseDevice("removed");
  await unsubscribe();
  location.reload();
}
