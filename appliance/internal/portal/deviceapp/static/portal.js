// Calls of the portal, and the nodes' clock.

import { encodeBase64 } from "./bytes.js";
import { getDevice } from "./device.js";
import { signMessage } from "./key.js";
import { buildCallMessage } from "./messages.js";
import { isProblem, Problem } from "./problem.js";

/** @import { Key } from "./key.js" */

/** Longer than the portal lets a call of the inbox wait. */
const timeoutMS = 35_000;
/** The portal knows the nodes' time only to a second, so a smaller difference says nothing. */
const leastClockErrorMS = 3000;

/** The error is stored, so that a code is right after a start without a network too. */
const clockErrorName = "strongroom-clock-error";

let clockErrorMS = readClockError();

function readClockError() {
  try {
    return Number(localStorage.getItem(clockErrorName)) || 0;
  } catch {
    return 0; // the browser allows no storage
  }
}

/** The nodes' time as far as it is known, so that a wrong clock on the phone does no harm. */
export function getTimeMS() {
  return Date.now() - clockErrorMS;
}

/** @param {Response} response */
function learnTime(response) {
  const told = response.headers.get("Cluster-Time") ?? "unknown"; // a proxy's error page has none
  const error = Date.now() - Number(told);
  if (Number.isNaN(error)) return;
  clockErrorMS = Math.abs(error) < leastClockErrorMS ? 0 : error;
  try {
    localStorage.setItem(clockErrorName, String(clockErrorMS));
  } catch {
    // It holds until the app is closed.
  }
}

/**
 * Makes a call that needs no signature. A refusal is thrown as a Problem.
 * @param {string} name
 * @param {object} [body]
 * @param {AbortController} [controller] Ends the call early.
 * @returns {Promise<any>}
 */
export async function post(name, body = {}, controller = new AbortController()) {
  const timer = setTimeout(() => controller.abort(), timeoutMS);
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body), signal: controller.signal };
  const response = await fetch(`/key/api/${name}`, request).catch(() => undefined);
  const answer = await response?.json().catch(() => undefined);
  clearTimeout(timer);
  if (!response) throw new Problem("offline");
  if (!answer) throw new Problem("unavailable"); // such as a proxy's own page
  learnTime(response);
  if (!response.ok) throw new Problem(answer.problem, answer.values);
  return answer;
}

/** Makes a call that the device signs. @param {Key} key @param {string} name @param {object} [body] @returns {Promise<any>} */
export async function postSigned(key, name, body = {}) {
  const signAndPost = async () => {
    const device = getDevice();
    const call = { name, timeMS: getTimeMS(), body: JSON.stringify(body) };
    const signature = encodeBase64(await signMessage(key, buildCallMessage(device, call)));
    return post(name, { account: device.account, device: device.id, time_ms: call.timeMS, body: call.body, signature, token: device.token });
  };
  try {
    return await signAndPost();
  } catch (error) {
    if (!isProblem(error, "clock")) throw error;
    return signAndPost(); // the refusal has told the time
  }
}
