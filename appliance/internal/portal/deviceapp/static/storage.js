// Values that outlast the app, in IndexedDB. Unlike localStorage, it says when they are on the disk.

import { Problem } from "./problem.js";

const databaseName = "strongroom-app";
const storeName = "values";

/** @returns {Promise<IDBDatabase>} */
function openDatabase() {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(databaseName, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(storeName);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/**
 * Opens the database anew each time, because Safari drops the connection of an app that was in the background.
 * @param {IDBTransactionMode} mode
 * @param {(store: IDBObjectStore) => {result: unknown}} ask Its result is read after the commit.
 * @returns {Promise<any>}
 */
async function runTransaction(mode, ask) {
  let database;
  try {
    database = await openDatabase();
    const transaction = database.transaction(storeName, mode, { durability: "strict" });
    const request = ask(transaction.objectStore(storeName));
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = reject;
    });
    return request.result;
  } catch {
    throw new Problem("storage");
  } finally {
    database?.close();
  }
}

/** Returns undefined if there is no such value. @param {string} name */
export function readValue(name) {
  return runTransaction("readonly", (store) => store.get(name));
}

/** @param {string} name @param {unknown} value */
export async function writeValue(name, value) {
  await runTransaction("readwrite", (store) => store.put(value, name));
}

/**
 * Changes a value in one transaction, so that no change from this or another window is lost. Returns the new value.
 * @template Value
 * @param {string} name
 * @param {(value: Value | undefined) => Value} change
 * @returns {Promise<Value>}
 */
export function updateValue(name, change) {
  return runTransaction("readwrite", (store) => {
    const reading = store.get(name);
    const updated = { result: /** @type {Value | undefined} */ (undefined) };
    reading.onsuccess = () => {
      updated.result = change(reading.result);
      store.put(updated.result, name);
    };
    return updated;
  });
}

/** Asks the browser not to erase the values when its disk is full. Chrome agrees once the app is installed, or may notify. */
export async function askToPersist() {
  try {
    if (!(await navigator.storage.persisted())) await navigator.storage.persist();
  } catch {
    // The next start asks again.
  }
}
