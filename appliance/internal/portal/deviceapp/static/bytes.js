// Byte strings, and the encodings that the protocol uses.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */

/** @param {string} text @returns {Bytes} */
export function encodeText(text) {
  return new TextEncoder().encode(text);
}

/** Takes both alphabets of base64. @param {string} text @returns {Bytes} */
export function decodeBase64(text) {
  const binary = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
  return Uint8Array.from(binary, (character) => character.charCodeAt(0));
}

/** @param {Bytes} bytes */
export function encodeBase64(bytes) {
  return btoa(String.fromCharCode(...bytes));
}

/** Joins bytes and texts, which become UTF-8. @param {...(Bytes | number[] | string)} parts @returns {Bytes} */
export function concat(...parts) {
  return Uint8Array.from(parts.flatMap((part) => [...(typeof part === "string" ? encodeText(part) : part)]));
}

/** High byte first. @param {number} value @returns {Bytes} */
export function encodeUint32(value) {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value);
  return bytes;
}

/** High byte first. @param {number} value @returns {Bytes} */
export function encodeUint64(value) {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(value));
  return bytes;
}

/** The result is as long as the first. @param {Bytes} first @param {Bytes} second @returns {Bytes} */
export function xor(first, second) {
  return first.map((byte, index) => byte ^ second[index]);
}

/** @param {Bytes} first @param {Bytes} second */
export function areEqual(first, second) {
  return first.length === second.length && xor(first, second).every((byte) => byte === 0);
}

/** Appends zeros. @param {Bytes} bytes @param {number} length @returns {Bytes} */
export function padWithZeros(bytes, length) {
  return concat(bytes, new Uint8Array(length - bytes.length));
}

/** @param {number} length @returns {Bytes} */
export function drawRandom(length) {
  return crypto.getRandomValues(new Uint8Array(length));
}
