// SHA-256 and HMAC, on bytes.

/** @import { Bytes } from "./bytes.js" */

/** @param {Bytes} data @returns {Promise<Bytes>} */
export async function computeSHA256(data) {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", data));
}

/** @param {Bytes} key @param {Bytes} data @param {"SHA-1" | "SHA-256"} [hash] @returns {Promise<Bytes>} */
export async function computeHMAC(key, data, hash = "SHA-256") {
  const imported = await crypto.subtle.importKey("raw", key, { name: "HMAC", hash }, false, ["sign"]);
  return new Uint8Array(await crypto.subtle.sign("HMAC", imported, data));
}
