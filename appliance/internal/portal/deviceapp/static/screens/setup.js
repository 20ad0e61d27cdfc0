// Sets the device up: its name, its lock, and its key.

import { encodeBase64 } from "../bytes.js";
import { createKeyStore, loadDevice, storeNewDevice } from "../device.js";
import { create, createActions, createBrand, createFieldRow, createForm, createHero, createNote, createRow, createRows, createSwitchRow } from "../elements.js";
import { mayHaveLock } from "../lock.js";
import { restartApp } from "../navigation.js";
import { findModel, guessBrowser } from "../platform.js";
import { post } from "../portal.js";
import { isProblem, Problem } from "../problem.js";
import { settings } from "../settings.js";
import { showScreen } from "../stage.js";
import { text } from "../texts.js";
import { makeBackupCodes } from "./backup-codes.js";

/** @import { Binding } from "../seed.js" */
/** @import { SetupLink } from "../setup-link.js" */

/**
 * @typedef {{public_key: string, name: string, model: string, system_version: string, locked: boolean}} NewDevice As in enrol.go.
 * @typedef {(device: NewDevice) => Promise<{binding: Binding, token: string, login?: string}>} Register Has the portal bind the device.
 */

let lastInvitation = "";

/** Returns the fragment of the invitation that was opened last, so that Cancel doesn't lose it; empty if there was none. */
export function getLastInvitation() {
  return lastInvitation;
}

/** @param {SetupLink} link */
export async function showSetup({ login, ...proof }) {
  const fragment = location.hash;
  showScreen("checking", createBrand(), createHero({ icon: "phone", tone: "quiet", title: text("setup.checking") }));
  const isOver = await isLinkOver(proof);
  if (location.hash !== fragment) return; // another screen was chosen meanwhile
  if (isOver) return showUsedLink(proof);

  if (proof.token) lastInvitation = fragment;
  return showSetupForm(login, (device) => post("enrol", { ...proof, device }));
}

/** For how long the form waits for the check of its link. */
const maxCheckMS = 5000;

/**
 * Asks before anything is created. Otherwise, a used link would leave a useless passkey on the phone.
 * @param {Omit<SetupLink, "login">} link
 * @returns {Promise<boolean>} false if the portal can't tell; the enrolment then finds out
 */
async function isLinkOver(link) {
  const call = new AbortController();
  const timer = setTimeout(() => call.abort(), maxCheckMS);
  const state = await post("check-invitation", link, call).catch(() => undefined);
  clearTimeout(timer);
  return state?.over === true;
}

/** @param {Omit<SetupLink, "login">} link */
function showUsedLink({ pass }) {
  lastInvitation = "";
  const title = pass ? text("setup.link-over") : text("setup.over");
  showScreen(
    "invitation-over",
    createHero({ icon: "warning", tone: "bad", title }, pass ? text("problem.pass") : text("problem.invitation")),
    createActions(create("a", { id: "back", class: "button main", href: "#" }, text("back"))),
  );
}

/** @param {string} login */
export function getLockNames(login) {
  return { company: settings.company, label: text("lock.passkey", { login }) };
}

/** @param {string} name */
export function createNameInput(name) {
  return create("input", { id: "name", value: name, maxlength: "40", autocomplete: "off", required: true }); // 40 characters fit 128 bytes
}

/** @param {string} login @param {Register} register */
export async function showSetupForm(login, register) {
  const canLock = await mayHaveLock().catch(() => false);
  const model = await findModel();
  const name = createNameInput(model || text("setup.default-name"));
  const lockRow = settings.require_lock
    ? createRow({ label: text("lock.label"), value: text("lock.required") })
    : canLock && createSwitchRow({ id: "lock", label: text("lock.label"), isOn: true });

  /** Outlasts a failure, so that another try makes no second passkey or device. @type {Awaited<ReturnType<typeof createKeyStore>> | undefined} */
  let draft;
  const setUp = async () => {
    const wantsLock = settings.require_lock || Boolean(document.querySelector("#lock:checked"));
    if (!draft || wantsLock !== Boolean(draft.keyStore.lock)) {
      draft = await createKeyStore(wantsLock ? getLockNames(login) : undefined).catch(explainMissingLock);
    }
    if (await loadDevice()) return restartApp(); // another tab was first
    const device = {
      public_key: encodeBase64(draft.keyStore.wrappedKey.publicKey),
      name: name.value.trim(),
      model,
      system_version: guessBrowser(),
      locked: wantsLock,
    };
    await storeNewDevice(draft.keyStore, { login, name: device.name, ...(await register(device)) });
    history.replaceState(null, "", "/key/"); // the link is used up
    await makeBackupCodes(draft.key).catch(restartApp); // the account has another factor, or the first screen asks again
  };

  showScreen(
    "setup",
    createBrand(),
    createHero({ icon: "phone", title: text("setup.title") }, text("setup.body", { login })),
    createForm(
      setUp,
      createRows(createFieldRow(text("device.name"), name), lockRow),
      createNote(text(lockRow ? "lock.note" : "lock.impossible")),
      createActions(
        create("button", { id: "set-up", type: "submit", class: "main" }, text("setup.button")),
        create("a", { id: "cancel", class: "button plain", href: "#" }, text("cancel")),
      ),
    ),
  );
}

/** @param {unknown} error @returns {never} */
export function explainMissingLock(error) {
  if (isProblem(error, "no-lock") && settings.require_lock) throw new Problem("lock-needed");
  throw isProblem(error, "not-unlocked") ? new Problem("lock-cancelled") : error;
}
