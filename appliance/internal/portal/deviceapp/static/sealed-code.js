// The code that a device gets after Allow. It is sealed with HPKE (RFC 9180): DHKEM(P-256), HKDF-SHA256 and AES-256-GCM, in base mode.

import { concat, decodeBase64, encodeUint64 } from "./bytes.js";
import { computeHMAC } from "./hashes.js";
import { agreeOnSecret, pointSize } from "./key.js";
import { joinParts } from "./messages.js";

/** @import { Bytes } from "./bytes.js" */
/** @import { Key } from "./key.js" */
/** @import { Identity } from "./messages.js" */

/** @typedef {{sealed_code: string, code_number: number}} SealedCode */

/** LabeledExtract and LabeledExpand of RFC 9180, for outputs of one block. @param {Bytes} suite */
function createKDF(suite) {
  return {
    /** @param {string} label @param {Bytes | string} material @param {Bytes} [salt] */
    extract: (label, material, salt = new Uint8Array(32)) => computeHMAC(salt, concat("HPKE-v1", suite, label, material)),
    /** @param {Bytes} secret @param {{label: string, info: Bytes, length: number}} output */
    async expand(secret, { label, info, length }) {
      const block = await computeHMAC(secret, concat([0, length], "HPKE-v1", suite, label, info, [1]));
      return block.slice(0, length);
    },
  };
}

const kemKDF = createKDF(concat("KEM", [0, 0x10]));
const scheduleKDF = createKDF(concat("HPKE", [0, 0x10, 0, 1, 0, 2]));

/** @param {Key} key @param {Bytes} info @param {Bytes} sealed */
async function openHPKE(key, info, sealed) {
  const encapsulated = sealed.slice(0, pointSize);
  const extracted = await kemKDF.extract("eae_prk", await agreeOnSecret(key, encapsulated));
  const shared = await kemKDF.expand(extracted, { label: "shared_secret", info: concat(encapsulated, key.point), length: 32 });

  const context = concat([0], await scheduleKDF.extract("psk_id_hash", ""), await scheduleKDF.extract("info_hash", info));
  const secret = await scheduleKDF.extract("secret", "", shared);
  const contentKey = await scheduleKDF.expand(secret, { label: "key", info: context, length: 32 });
  const iv = await scheduleKDF.expand(secret, { label: "base_nonce", info: context, length: 12 });

  const imported = await crypto.subtle.importKey("raw", contentKey, "AES-GCM", false, ["decrypt"]);
  return crypto.subtle.decrypt({ name: "AES-GCM", iv }, imported, sealed.slice(pointSize));
}

/** Returns the digits. @param {Key} key @param {{device: Identity, signIn: string}} place @param {SealedCode} answer */
export async function openCode(key, { device, signIn }, answer) {
  const info = joinParts("strongroom/sealed-code/v1", device.tenant, device.account, signIn, device.id, encodeUint64(answer.code_number));
  return new TextDecoder().decode(await openHPKE(key, info, decodeBase64(answer.sealed_code)));
}
