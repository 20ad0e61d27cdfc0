// Allow and Don't Allow.

import { encodeBase64 } from "./bytes.js";
import { getDevice } from "./device.js";
import { signMessage } from "./key.js";
import { buildDecisionMessage } from "./messages.js";
import { getTimeMS, postSigned } from "./portal.js";
import { openCode } from "./sealed-code.js";

/** @import { Key } from "./key.js" */
/** @import { Question } from "./messages.js" */

/** @param {Key} key @param {Question} request @param {{decision: "allow" | "deny", reason?: "not_me" | "mistake"}} answer */
async function sendDecision(key, request, answer) {
  const timeMS = getTimeMS();
  const signature = await signMessage(key, buildDecisionMessage(getDevice(), request, { ...answer, timeMS }));
  return postSigned(key, "decide", { sign_in: request.id, ...answer, time_ms: timeMS, signature: encodeBase64(signature) });
}

/** Returns the code. Allowing again gives the same one. @param {Key} key @param {Question} request */
export async function allowRequest(key, request) {
  const answer = await sendDecision(key, request, { decision: "allow" });
  return openCode(key, { device: getDevice(), signIn: request.id }, answer);
}

/** A reason can follow a denial without one. @param {Key} key @param {Question} request @param {"not_me" | "mistake"} [reason] */
export async function denyRequest(key, request, reason) {
  await sendDecision(key, request, { decision: "deny", reason });
}
