// The script of the portal's page that asks for a code, in the browser that holds the app. It allows the page's own sign-in, and sends
// its code. An installed app has one window, so the person would have to leave the page to fetch that code.

import { allowRequest } from "./decisions.js";
import { loadDevice, unlockKey } from "./device.js";
import { isProblem } from "./problem.js";

const form = /** @type {HTMLFormElement} */ (document.querySelector("#own-device"));
const button = /** @type {HTMLButtonElement} */ (form.querySelector("button"));
const failure = /** @type {HTMLElement} */ (form.querySelector("[role=alert]"));

async function allowAndSend() {
  button.disabled = true;
  failure.hidden = true;
  try {
    const value = await allowRequest(await unlockKey(), { id: form.dataset.signIn ?? "", nonce: form.dataset.nonce ?? "" });
    form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "code", value }));
    form.submit();
  } catch (error) {
    if (isProblem(error, "ended")) location.reload(); // the portal says how it has ended
    failure.hidden = false;
    button.disabled = false;
  }
}

async function start() {
  if ((await loadDevice())?.id !== form.dataset.device) return;
  button.addEventListener("click", allowAndSend);
  addEventListener("pageshow", () => (button.disabled = false));
  form.hidden = false;
  document.querySelector("#way-code .main")?.classList.remove("main");
  document.querySelector("#how")?.remove();
  button.classList.add("main");
  if (!document.querySelector("#said.bad")) button.focus();
}

start().catch(() => {}); // without its storage, the page asks for a code as usual
