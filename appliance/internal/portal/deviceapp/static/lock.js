// The lock: a passkey whose PRF gives the secret that wraps the device's key, and only after it has verified its user.
// No server knows this passkey, and it signs nobody in.

import { drawRandom } from "./bytes.js";
import { Problem } from "./problem.js";

/** @import { Bytes } from "./bytes.js" */

/** @typedef {{passkey: Bytes, salt: Bytes}} Lock The passkey's id, and the input of its PRF. */

/** Says whether a lock is worth a try. Only the try shows whether the passkey has a PRF. */
export async function mayHaveLock() {
  if (!globalThis.PublicKeyCredential) return false;
  const capabilities = await PublicKeyCredential.getClientCapabilities?.();
  return capabilities?.["extension:prf"] !== false && PublicKeyCredential.isUserVerifyingPlatformAuthenticatorAvailable();
}

/** @param {{company: string, label: string}} names For the person's list of passkeys. @returns {Promise<{lock: Lock, secret: Bytes}>} */
export async function createLock({ company, label }) {
  const salt = drawRandom(32);
  const passkey = await askAuthenticator(() =>
    navigator.credentials.create({
      publicKey: {
        rp: { name: company },
        user: { id: drawRandom(16), name: label, displayName: label }, // a new id, so that it replaces no passkey for signing in
        challenge: drawRandom(32),
        pubKeyCredParams: [-7, -257].map((alg) => ({ type: "public-key", alg })),
        authenticatorSelection: { authenticatorAttachment: "platform", residentKey: "required", userVerification: "required" },
        extensions: { prf: { eval: { first: salt } } },
      },
    }),
  );
  const lock = { passkey: new Uint8Array(passkey.rawId), salt };
  // Some passkeys show their PRF only when they are used, and nothing may depend on a lock that has never opened.
  return { lock, secret: await openLock(lock) };
}

/** Asks for the person's face, fingerprint or PIN, and returns the secret. @param {Lock} lock @returns {Promise<Bytes>} */
export async function openLock(lock) {
  const passkey = await askAuthenticator(() =>
    navigator.credentials.get({
      publicKey: {
        challenge: drawRandom(32),
        allowCredentials: [{ type: "public-key", id: lock.passkey, transports: ["internal"] }],
        userVerification: "required",
        extensions: { prf: { eval: { first: lock.salt } } },
      },
    }),
  );
  const secret = readSecret(passkey);
  if (!secret) throw new Problem("no-lock");
  return secret;
}

/** @param {PublicKeyCredential} passkey @returns {Bytes | undefined} */
function readSecret(passkey) {
  const secret = passkey.getClientExtensionResults().prf?.results?.first;
  return secret && new Uint8Array(/** @type {ArrayBuffer} */ (secret));
}

/** Browsers don't say whether the person has cancelled, or the passkey is gone. @param {() => Promise<Credential | null>} ask */
async function askAuthenticator(ask) {
  try {
    return /** @type {PublicKeyCredential} */ (await ask());
  } catch (error) {
    throw new Problem(error instanceof DOMException && error.name === "NotAllowedError" ? "not-unlocked" : "no-lock");
  }
}
