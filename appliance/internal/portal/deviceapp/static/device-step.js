// The script of the portal's page "Sign in with this device". It signs the page's challenge with the app's key.

import { encodeBase64, encodeText } from "./bytes.js";
import { getDevice, loadDevice, unlockKey } from "./device.js";
import { signMessage } from "./key.js";
import { buildTrustMessage } from "./messages.js";

const form = /** @type {HTMLFormElement} */ (document.querySelector("#device-step"));
const unlockButton = /** @type {HTMLButtonElement} */ (document.querySelector("#unlock"));
const notUnlockedText = /** @type {HTMLElement} */ (document.querySelector("#not-unlocked"));

/** Without a signature, the portal asks for a code. @param {Record<string, string>} fields */
function sendForm(fields) {
  for (const [name, value] of Object.entries(fields)) form[name].value = value;
  form.submit();
}

async function signAndSend() {
  const key = await unlockKey();
  const timeMS = Date.now();
  const signature = await signMessage(key, buildTrustMessage(getDevice(), encodeText(form.dataset.challenge ?? ""), timeMS));
  sendForm({ signature: encodeBase64(signature), time_ms: String(timeMS) });
}

/** Browsers ask for a passkey only after a tap. */
function offerUnlock() {
  unlockButton.hidden = false;
  unlockButton.focus();
  unlockButton.addEventListener("click", () => {
    unlockButton.disabled = true; // the challenge works once
    signAndSend().catch(() => {
      notUnlockedText.hidden = false;
      unlockButton.disabled = false;
    });
  });
}

async function start() {
  const device = await loadDevice();
  if (!device || device.id !== form.dataset.device) return sendForm({ missing: "yes" });
  return device.lock ? offerUnlock() : signAndSend();
}

start().catch(() => sendForm({}));
