// The device that this browser is: what it stores, and how its key is opened. Pages of the portal can import this module too.

import { drawRandom } from "./bytes.js";
import { createKey, openKey, rewrapKey } from "./key.js";
import { createLock, openLock } from "./lock.js";
import { readValue, updateValue, writeValue } from "./storage.js";

/** @import { Bytes } from "./bytes.js" */
/** @import { Key, WrappedKey } from "./key.js" */
/** @import { Lock } from "./lock.js" */
/** @import { Identity } from "./messages.js" */
/** @import { Binding } from "./seed.js" */

/**
 * @typedef {object} KeyStore A key, with either its lock or its secret.
 * @property {WrappedKey} wrappedKey
 * @property {Lock} [lock]
 * @property {Bytes} [secret]
 *
 * @typedef {object} Details
 * @property {string} login What people call the account.
 * @property {string} name Of the device.
 * @property {string} [title] This and the next two are from the last inbox.
 * @property {string} [model]
 * @property {string} [shortID]
 * @property {Binding} binding With the sealed seed.
 * @property {string} token Reads the inbox.
 * @property {string[]} [outlook] What to type at the gateways, until the person has read it.
 * @property {boolean} [wantsNotifications] Absent until the person has chosen.
 * @property {boolean} [hasUnsavedCodes] Backup codes were shown, and the person hasn't said that they have them.
 * @property {boolean} [wasRemoved] The last inbox has said so, which still holds without a network.
 *
 * @typedef {Identity & KeyStore & Details} Device
 * @typedef {"signed-out" | "removed" | "lost" | "erased"} Ending Why the app has erased its key.
 * @typedef {{company: string, label: string}} LockNames
 */

const storedName = "device";

/** @type {{device?: Device, ending?: Ending}} */
let stored = {};

/** Call it once, before the other functions. It returns undefined if the app isn't set up. */
export async function loadDevice() {
  stored = (await readValue(storedName)) ?? {};
  return stored.device;
}

export function hasDevice() {
  return stored.device !== undefined;
}

export function getDevice() {
  if (!stored.device) throw new Error("the app is not set up");
  return stored.device;
}

export function getEnding() {
  return stored.ending;
}

/** @param {typeof stored} next */
async function store(next) {
  await writeValue(storedName, next);
  stored = next;
}

/**
 * Applies changes to the device as it is stored now, because another window may have locked or erased it.
 * @param {Partial<Device>} changes
 */
export async function updateDevice(changes) {
  /** @param {typeof stored} current */
  const applyChanges = (current = {}) => (current.device ? { device: { ...current.device, ...changes } } : current);
  stored = await updateValue(storedName, applyChanges);
}

/** Makes the key of a new device, and stores nothing. @param {LockNames} [lockNames] Absent: no lock. @returns {Promise<{keyStore: KeyStore, key: Key}>} */
export async function createKeyStore(lockNames) {
  const { lock, secret } = lockNames ? await createLock(lockNames) : { lock: undefined, secret: drawRandom(32) };
  const wrappedKey = await createKey(secret);
  return { keyStore: lock ? { wrappedKey, lock } : { wrappedKey, secret }, key: await openKey(wrappedKey, secret) };
}

/** @param {KeyStore} keyStore @param {Details} details */
export function storeNewDevice(keyStore, details) {
  const { tenant, account, credential } = details.binding;
  return store({ device: { tenant, account, id: credential, ...keyStore, ...details } });
}

/** Opens the key for one use. With a lock, that asks the person, so call it first thing after a tap. @returns {Promise<Key>} */
export async function unlockKey() {
  return openKey(getDevice().wrappedKey, await getSecret());
}

async function getSecret() {
  const { lock, secret } = getDevice();
  return lock ? openLock(lock) : /** @type {Bytes} */ (secret);
}

/** Locks a key that has had no lock. Nothing takes a lock off again. @param {LockNames} lockNames */
export async function addLock(lockNames) {
  const { lock, secret } = await createLock(lockNames);
  await updateDevice({ wrappedKey: await rewrapKey(getDevice().wrappedKey, await getSecret(), secret), lock, secret: undefined });
}

/** Erases the key and the seed. @param {Ending} ending */
export function eraseDevice(ending) {
  return store({ ending });
}
