// Sets a new password in the company's directory, after the person has unlocked the app.

import { encodeBase64 } from "../bytes.js";
import { getDevice, unlockKey } from "../device.js";
import { create, createActions, createForm, createHero, createNote, createPasswordRow, createRow, createRows, createTitleBar } from "../elements.js";
import { getInbox } from "../inbox.js";
import { signMessage } from "../key.js";
import { buildAnswerMessage } from "../messages.js";
import { getTimeMS, post, postSigned } from "../portal.js";
import { isProblem, Problem } from "../problem.js";
import { settings } from "../settings.js";
import { showScreen } from "../stage.js";
import { formatDayAndTime, text } from "../texts.js";

export function createNewPasswordRow() {
  if (!settings.can_reset_password || !getInbox()?.password_reset_from) return undefined;
  return createRow({ id: "new-password", icon: "lock", label: text("password.row"), href: "#password" });
}

/** Returns a button that leads to the portal's form for people who know their old password, if there is such a form. */
export function createChangePasswordLink() {
  if (!settings.can_change_password) return undefined;
  return createActions(create("a", { id: "change-password", class: "button main", href: "/new-password" }, text("password.change")));
}

/** Returns the pass with which the portal sets one password. @returns {Promise<string>} */
async function askForPass() {
  if (!getDevice().lock) throw new Problem("reset-refused"); // "present" must be true
  const key = await unlockKey();
  const question = await postSigned(key, "begin-password-reset");
  const timeMS = getTimeMS();
  const message = buildAnswerMessage("strongroom/password-reset/v1", { device: getDevice(), question, words: ["present"], timeMS });
  const signature = encodeBase64(await signMessage(key, message));
  return (await postSigned(key, "grant-password-reset", { sign_in: question.id, time_ms: timeMS, signature })).pass;
}

/** @param {string} id */
function createPasswordInput(id) {
  return create("input", { id, type: "password", autocomplete: "new-password", maxlength: "256", required: true });
}

/** Returns from when the device can set a password, if it is too new for that now. @returns {string | undefined} */
export function findEndOfWait() {
  const from = getInbox()?.password_reset_from;
  return from && Date.parse(from) > getTimeMS() ? from : undefined;
}

/** Takes the place of the form on a device that is too new. */
function createWaitNotice() {
  const from = findEndOfWait();
  if (!from) return undefined;
  return create("p", { id: "reset-waits", class: "card" }, text("problem.reset-waits", { time: formatDayAndTime(from) }));
}

export function showNewPassword() {
  const { login } = getDevice();
  const password = createPasswordInput("password");
  const again = createPasswordInput("password-again");

  /** Outlasts a password that the directory refuses. @type {string | undefined} */
  let pass;
  const setPassword = async () => {
    if (password.value !== again.value) throw new Problem("passwords-differ");
    pass ??= await askForPass();
    try {
      await post("set-password", { pass, password: password.value });
    } catch (error) {
      if (isProblem(error, "reset-over", "reset-unsure")) pass = undefined;
      throw error;
    }
    showPasswordIsSet();
  };

  const waitNotice = createWaitNotice();
  const life = showScreen(
    "password",
    createTitleBar(text("password.title")),
    waitNotice ?? createForm(
      setPassword,
      create("input", { autocomplete: "username", value: login, hidden: true }), // for password managers
      createRows(createPasswordRow(text("password.new"), password), createPasswordRow(text("password.again"), again)),
      createNote(text("password.note", { login })),
      Boolean(getInbox()?.recovery) && create("p", { id: "ends-recovery", class: "card" }, text("password.ends-recovery")),
      createActions(create("button", { id: "set-password", type: "submit", class: "main" }, text("password.button"))),
    ),
    waitNotice && createChangePasswordLink(),
  );
  const forgetPass = () => (pass = undefined); // whoever picks the phone up next has to unlock it
  document.addEventListener("visibilitychange", forgetPass, { signal: life });
}

function showPasswordIsSet() {
  showScreen(
    "password-set",
    createHero({ icon: "shield", tone: "good", title: text("password.done.title") }, text("password.done.body")),
    createActions(create("a", { id: "done", class: "button main", href: "#" }, text("done"))),
  );
}
