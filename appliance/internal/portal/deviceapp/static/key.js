// The device's P-256 key. It is stored only wrapped, and no script gets its bytes.
//
// WebCrypto refuses one key for both signing and agreement. So the key is unwrapped twice, once for each.

import { concat, drawRandom, encodeText } from "./bytes.js";

/** @import { Bytes } from "./bytes.js" */

/**
 * @typedef {object} WrappedKey Only bytes, because some iPhones can't store a CryptoKey.
 * @property {Bytes} publicKey PKIX DER.
 * @property {Bytes} iv
 * @property {Bytes} ciphertext Of PKCS #8, with AES-GCM.
 *
 * @typedef {object} Key An open key. Keep it only for the use that it was opened for.
 * @property {CryptoKey} signing
 * @property {CryptoKey} agreement
 * @property {Bytes} point The public key, uncompressed.
 */

const ecdsa = { name: "ECDSA", namedCurve: "P-256" };
const ecdh = { name: "ECDH", namedCurve: "P-256" };
export const pointSize = 65;

/** @param {Bytes} secret */
async function deriveWrappingKey(secret) {
  const material = await crypto.subtle.importKey("raw", secret, "HKDF", false, ["deriveKey"]);
  const derivation = { name: "HKDF", hash: "SHA-256", salt: new Uint8Array(), info: encodeText("strongroom/web-app-key/v1") };
  return crypto.subtle.deriveKey(derivation, material, { name: "AES-GCM", length: 256 }, false, ["wrapKey", "unwrapKey"]);
}

/** @param {CryptoKey} privateKey @param {Bytes} publicKey @param {Bytes} secret @returns {Promise<WrappedKey>} */
export async function wrapKey(privateKey, publicKey, secret) {
  const iv = drawRandom(12);
  const ciphertext = await crypto.subtle.wrapKey("pkcs8", privateKey, await deriveWrappingKey(secret), { name: "AES-GCM", iv });
  return { publicKey, iv, ciphertext: new Uint8Array(ciphertext) };
}

/**
 * @param {WrappedKey} wrapped
 * @param {Bytes} secret
 * @param {{algorithm: EcKeyImportParams, usage: KeyUsage, isExtractable?: boolean}} purpose
 */
async function unwrapKey({ iv, ciphertext }, secret, { algorithm, usage, isExtractable = false }) {
  return crypto.subtle.unwrapKey("pkcs8", ciphertext, await deriveWrappingKey(secret), { name: "AES-GCM", iv }, algorithm, isExtractable, [usage]);
}

/** @param {Bytes} secret */
export async function createKey(secret) {
  const pair = await crypto.subtle.generateKey(ecdsa, true, ["sign", "verify"]);
  return wrapKey(pair.privateKey, new Uint8Array(await crypto.subtle.exportKey("spki", pair.publicKey)), secret);
}

/** @param {WrappedKey} wrapped @param {Bytes} secret @returns {Promise<Key>} */
export async function openKey(wrapped, secret) {
  return {
    signing: await unwrapKey(wrapped, secret, { algorithm: ecdsa, usage: "sign" }),
    agreement: await unwrapKey(wrapped, secret, { algorithm: ecdh, usage: "deriveBits" }),
    point: wrapped.publicKey.slice(-pointSize),
  };
}

/** @param {WrappedKey} wrapped @param {Bytes} oldSecret @param {Bytes} newSecret */
export async function rewrapKey(wrapped, oldSecret, newSecret) {
  const privateKey = await unwrapKey(wrapped, oldSecret, { algorithm: ecdsa, usage: "sign", isExtractable: true });
  return wrapKey(privateKey, wrapped.publicKey, newSecret);
}

/** Returns ASN.1 DER. @param {Key} key @param {Bytes} message @returns {Promise<Bytes>} */
export async function signMessage(key, message) {
  const signature = new Uint8Array(await crypto.subtle.sign({ name: "ECDSA", hash: "SHA-256" }, key.signing, message));
  const integers = concat(encodeInteger(signature.slice(0, 32)), encodeInteger(signature.slice(32)));
  return concat([0x30, integers.length], integers);
}

/** A positive INTEGER of DER. @param {Bytes} value High byte first. */
export function encodeInteger(value) {
  const digits = value.slice(value.findIndex((byte) => byte !== 0));
  const positive = digits[0] & 0x80 ? concat([0], digits) : digits;
  return concat([0x02, positive.length], positive);
}

/** Returns the x coordinate of ECDH. @param {Key} key @param {Bytes} point @returns {Promise<Bytes>} */
export async function agreeOnSecret(key, point) {
  const other = await crypto.subtle.importKey("raw", point, ecdh, false, []);
  return new Uint8Array(await crypto.subtle.deriveBits({ name: "ECDH", public: other }, key.agreement, 256));
}
