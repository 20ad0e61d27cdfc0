// The device's seed, which stays sealed to its key between uses. api/device/README.md specifies the three formats.

import { decryptCFB, encryptCBC, importAESKey, unwrapWithPadding } from "./aes.js";
import { areEqual, concat, decodeBase64, encodeUint32, encodeUint64, padWithZeros } from "./bytes.js";
import { computeHMAC, computeSHA256 } from "./hashes.js";
import { agreeOnSecret } from "./key.js";
import { joinParts } from "./messages.js";

/** @import { Bytes } from "./bytes.js" */
/** @import { Key } from "./key.js" */

/**
 * @typedef {object} Binding As the API issues it.
 * @property {string} tenant
 * @property {string} account
 * @property {string} credential
 * @property {number} version
 * @property {number} [format]
 * @property {string} ephemeral
 * @property {string} wrapped
 */

const seedSize = 64;
export const codePeriodMS = 30_000;

/** @param {Key} key @param {Binding} binding @returns {Promise<Bytes>} */
export async function openSeed(key, binding) {
  const { format = 1 } = binding;
  const ephemeral = decodeBase64(binding.ephemeral);
  const wrapped = decodeBase64(binding.wrapped);
  const shared = await agreeOnSecret(key, ephemeral);
  const owner = [binding.tenant, binding.account, binding.credential, encodeUint32(binding.version)];
  const context = await computeSHA256(joinParts("strongroom/envelope/v1", ...owner, key.point, ephemeral));
  switch (format) {
    case 1:
      return unwrapWithPadding(await importAESKey(await encryptCBC(await importAESKey(shared), context)), wrapped);
    case 2:
      return unwrapWithPadding(await importAESKey(await computeSHA256(concat(shared, encodeUint32(1), context))), wrapped);
    case 3: {
      const secret = await computeSHA256(concat(encodeUint32(1), shared, "DUPLICATE\0", ephemeral.slice(1, 33), key.point.slice(1, 33)));
      return openTPMDuplicate(secret, wrapped, await computeSHA256(joinParts("strongroom/place/v1", ...owner)));
    }
  }
  throw new Error(`this app doesn't know seeds of format ${format}`);
}

/** @param {Bytes} secret @param {Bytes} duplicate @param {Bytes} place @returns {Promise<Bytes>} */
async function openTPMDuplicate(secret, duplicate, place) {
  const name = duplicate.slice(0, 34);
  const [mac, ciphertext] = cutField(duplicate.slice(34));
  const macKey = await computeHMAC(secret, concat(encodeUint32(1), "INTEGRITY\0", encodeUint32(256)));
  if (!areEqual(mac, await computeHMAC(macKey, concat(ciphertext, name)))) {
    throw new Error("the seed is sealed to another key");
  }
  const storageKey = await computeHMAC(secret, concat(encodeUint32(1), "STORAGE\0", name, encodeUint32(128)));
  const plaintext = await decryptCFB(await importAESKey(storageKey.slice(0, 16)), ciphertext);
  const [sealedPlace, afterPlace] = cutField(plaintext.slice(4));
  const [, afterSalt] = cutField(afterPlace);
  const [seed] = cutField(afterSalt);
  if (!areEqual(padWithZeros(sealedPlace, place.length), place)) {
    throw new Error("the seed is that of another device");
  }
  return padWithZeros(seed, seedSize);
}

/** Splits off a field that follows its length of two bytes. @param {Bytes} bytes @returns {[field: Bytes, rest: Bytes]} */
function cutField(bytes) {
  const end = 2 + bytes[0] * 256 + bytes[1];
  return [bytes.slice(2, end), bytes.slice(end)];
}

/** RFC 6238 with SHA-1, and six digits. @param {Bytes} seed @param {number} timeMS */
export async function computeCode(seed, timeMS) {
  const mac = await computeHMAC(seed, encodeUint64(Math.floor(timeMS / codePeriodMS)), "SHA-1");
  const number = new DataView(mac.buffer).getUint32(mac[mac.length - 1] & 0x0f) & 0x7fffffff;
  return String(number % 1_000_000).padStart(6, "0");
}
