// The bytes that a device signs. "Signed bytes" in api/device/README.md specifies them.

import { concat, decodeBase64, encodeUint32, encodeUint64 } from "./bytes.js";

/** @import { Bytes } from "./bytes.js" */

/**
 * @typedef {object} Identity What a device signs with.
 * @property {string} tenant
 * @property {string} account
 * @property {string} id
 *
 * @typedef {object} Question A sign-in or a recovery.
 * @property {string} id
 * @property {string} nonce In base64.
 */

/** Puts each part after its length. @param {...(Bytes | string)} parts @returns {Bytes} */
export function joinParts(...parts) {
  const encoded = parts.map((part) => concat(part));
  return concat(...encoded.flatMap((part) => [encodeUint32(part.length), part]));
}

/**
 * The shape of all that a device signs about a sign-in or a recovery.
 * @param {string} domain Such as "strongroom/recovery/v1".
 * @param {{device: Identity, question: Question, words: string[], timeMS: number}} answer
 */
export function buildAnswerMessage(domain, { device, question, words, timeMS }) {
  const nonce = decodeBase64(question.nonce);
  return joinParts(domain, device.tenant, device.account, question.id, nonce, device.id, ...words, encodeUint64(timeMS));
}

/**
 * @param {Identity} device
 * @param {Question} question
 * @param {{decision: "allow" | "deny", reason?: "not_me" | "mistake", timeMS: number}} answer
 */
export function buildDecisionMessage(device, question, { decision, reason, timeMS }) {
  if (reason) {
    return buildAnswerMessage("strongroom/decision/v2", { device, question, words: [decision, reason], timeMS });
  }
  return buildAnswerMessage("strongroom/decision/v1", { device, question, words: [decision], timeMS });
}

/** @param {Identity} device @param {Bytes} challenge @param {number} timeMS */
export function buildTrustMessage(device, challenge, timeMS) {
  return joinParts("strongroom/device-trust/v1", device.tenant, device.account, device.id, challenge, encodeUint64(timeMS));
}

/** A call of the portal; signature.go builds the same. @param {Identity} device @param {{name: string, timeMS: number, body: string}} call */
export function buildCallMessage(device, { name, timeMS, body }) {
  return joinParts("strongroom/web-app-call/v1", device.account, device.id, name, encodeUint64(timeMS), body);
}
