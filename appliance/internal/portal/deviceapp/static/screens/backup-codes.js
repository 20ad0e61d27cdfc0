// Backup codes for an account whose only factor is this app.

import { allowRequest } from "../decisions.js";
import { getDevice, updateDevice } from "../device.js";
import { create, createActions, createButton, createCopyButton } from "../elements.js";
import { restartApp } from "../navigation.js";
import { postSigned } from "../portal.js";
import { settings } from "../settings.js";
import { fillDialog, openDialog } from "../stage.js";
import { text } from "../texts.js";

/** @import { Key } from "../key.js" */

/** Makes the codes and shows them. The portal refuses if the account has another factor, or the device isn't new. @param {Key} key */
export async function makeBackupCodes(key) {
  const request = await postSigned(key, "begin-backup-codes");
  const code = await allowRequest(key, request);
  const { codes } = await postSigned(key, "make-backup-codes", { sign_in: request.id, step_up: request.step_up, code });
  await rememberUnsavedCodes(true);
  showBackupCodes(codes);
}

/**
 * A phone may end the app while its owner is in a password manager. The codes aren't stored, because they would get round the lock.
 * @param {boolean} hasUnsavedCodes
 */
export function rememberUnsavedCodes(hasUnsavedCodes) {
  return updateDevice({ hasUnsavedCodes }).catch(() => {}); // the codes matter more than the reminder
}

/** @param {string} codes Each on a line. */
function showBackupCodes(codes) {
  const dialog = openDialog();
  dialog.addEventListener("cancel", (event) => event.preventDefault()); // they are shown only once
  dialog.addEventListener("close", restartApp);
  const owner = `${settings.company} ${getDevice().login}`;
  const file = `data:text/plain;charset=utf-8,${encodeURIComponent(`${text("backup.title")}: ${owner}\n\n${codes}\n`)}`;
  const finish = () => rememberUnsavedCodes(false).then(() => dialog.close());
  fillDialog(
    dialog,
    { name: "backup-codes", title: text("backup.title") },
    create("p", {}, text("backup.body")),
    Boolean(settings.has_gateways) && create("p", { class: "note" }, text("backup.comma")),
    create("ul", { id: "codes", class: "codes" }, ...codes.trim().split("\n").map((code) => create("li", {}, code))),
    createActions(
      createCopyButton({ id: "copy" }, text("copy"), () => codes),
      create("a", { id: "save", class: "button", href: file, download: `${owner} backup-codes.txt` }, text("backup.save")),
    ),
    createActions(createButton({ id: "saved", class: "main" }, finish, text("backup.saved"))),
  );
}
