// The modes of AES that sealed seeds need and WebCrypto lacks. All are built from its CBC, which always pads.

import { areEqual, concat, encodeUint32, encodeUint64, xor } from "./bytes.js";

/** @import { Bytes } from "./bytes.js" */

const blockSize = 16;
const zeroIV = { name: "AES-CBC", iv: new Uint8Array(blockSize) };
const paddingBlock = new Uint8Array(blockSize).fill(blockSize);

/** @param {Bytes} key */
export function importAESKey(key) {
  return crypto.subtle.importKey("raw", key, "AES-CBC", false, ["encrypt", "decrypt"]);
}

/** CBC with an IV of zeros and no padding. @param {CryptoKey} key @param {Bytes} blocks @returns {Promise<Bytes>} */
export async function encryptCBC(key, blocks) {
  return new Uint8Array(await crypto.subtle.encrypt(zeroIV, key, blocks)).slice(0, blocks.length);
}

/** Appends a block that decrypts to valid padding. @param {CryptoKey} key @param {Bytes} block @returns {Promise<Bytes>} */
async function decryptBlock(key, block) {
  const padding = await encryptCBC(key, xor(paddingBlock, block));
  return new Uint8Array(await crypto.subtle.decrypt(zeroIV, key, concat(block, padding)));
}

/** CFB with an IV of zeros. @param {CryptoKey} key @param {Bytes} ciphertext @returns {Promise<Bytes>} */
export async function decryptCFB(key, ciphertext) {
  const blocks = [];
  let previous = new Uint8Array(blockSize);
  for (let start = 0; start < ciphertext.length; start += blockSize) {
    const block = ciphertext.slice(start, start + blockSize);
    blocks.push(xor(block, await encryptCBC(key, previous)));
    previous = block;
  }
  return concat(...blocks);
}

/**
 * RFC 5649, for a secret whose length is a multiple of 8 bytes, and at least 16.
 * @param {CryptoKey} key
 * @param {Bytes} wrapped
 * @returns {Promise<Bytes>}
 */
export async function unwrapWithPadding(key, wrapped) {
  /** @type {Bytes[]} */
  const halves = [];
  for (let start = 8; start < wrapped.length; start += 8) {
    halves.push(wrapped.slice(start, start + 8));
  }
  let check = wrapped.slice(0, 8);
  for (let step = 6 * halves.length; step > 0; step--) {
    const index = (step - 1) % halves.length;
    const block = await decryptBlock(key, concat(xor(check, encodeUint64(step)), halves[index]));
    check = block.slice(0, 8);
    halves[index] = block.slice(8);
  }
  const secret = concat(...halves);
  if (!areEqual(check, concat([0xa6, 0x59, 0x59, 0xa6], encodeUint32(secret.length)))) {
    throw new Error("the secret is wrapped with another key");
  }
  return secret;
}
