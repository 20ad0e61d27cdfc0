// A form with the attribute data-passkey has WebAuthn's options there, as JSON. When it is sent, this asks the browser for a passkey,
// and sends the answer in the field "passkey". If there is no answer, the form says what to do.
(() => {
  /** What people read of an error, by its name. A page can bring its own words. @type {Record<string, string>} */
  const advice = {
    NoWebAuthn: "This browser can’t use passkeys. Open this page in an up-to-date Chrome, Edge, Firefox or Safari.",
    NotAllowedError: "No passkey was used: it was cancelled, or this device has none that fits. Try again, or choose another device or key.",
    TimeoutError: "The browser stopped waiting for your passkey. Have it at hand, and try again.",
    InvalidStateError: "That device or key has a passkey for your account already. Choose another one.",
    ConstraintError: "That device or key can’t ask for a PIN or a fingerprint, which is required here. Set one up on it, or choose another.",
    NotSupportedError: "That device or key makes no kind of passkey that works here. Choose another one.",
    SecurityError: "Passkeys are not set up for this address, {origin}. Check the address, and ask for help.",
    other: "The browser could not use a passkey ({error}). Try again, or use another browser.",
    ...JSON.parse(document.currentScript?.dataset.advice || "{}"),
  };

  /** @param {string} text base64url */
  const decode = (text) => Uint8Array.from(atob(text.replace(/-/g, "+").replace(/_/g, "/")), (letter) => letter.charCodeAt(0));

  /** @param {ArrayBuffer} bytes */
  const encode = (bytes) => btoa(String.fromCharCode(...new Uint8Array(bytes))).replace(/\+/g, "-").replace(/\//g, "_").replace(/=/g, "");

  /**
   * Makes a passkey if the options name a user, and otherwise signs with one. Browsers have their own JSON functions only since 2025.
   * @param {string} json
   * @returns {Promise<string>} the credential, as JSON
   */
  const ask = async (json) => {
    if (!window.PublicKeyCredential) throw new DOMException("", "NoWebAuthn");
    const publicKey = JSON.parse(json);
    publicKey.challenge = decode(publicKey.challenge);
    for (const named of [publicKey.user, publicKey.allowCredentials, publicKey.excludeCredentials].flat()) {
      if (named) named.id = decode(named.id);
    }
    // The browser's own timeout looks like a cancellation. The clock tells them apart: in a hidden tab, our timer can be late.
    const patience = publicKey.timeout * 0.99, began = Date.now();
    const asked = navigator.credentials[publicKey.user ? "create" : "get"]({ publicKey, signal: AbortSignal.timeout(patience) });
    const key = /** @type {PublicKeyCredential} */ (await asked.catch((error) => {
      throw Date.now() - began >= patience ? new DOMException("", "TimeoutError") : error;
    }));
    /** @type {Record<string, string | string[]>} */
    const response = {};
    for (const name of ["clientDataJSON", "attestationObject", "authenticatorData", "signature", "userHandle"]) {
      const bytes = Reflect.get(key.response, name);
      if (bytes) response[name] = encode(bytes);
    }
    const transports = Reflect.get(key.response, "getTransports")?.call(key.response);
    if (transports) response.transports = transports;
    return JSON.stringify({ id: key.id, rawId: key.id, type: key.type, response });
  };

  let busy = false, answered = false;
  addEventListener("pageshow", () => (busy = false));
  addEventListener("submit", async (event) => {
    const form = event.target;
    if (!(form instanceof HTMLFormElement) || !form.dataset.passkey || answered) return;
    event.preventDefault();
    event.stopImmediatePropagation(); // other scripts would take the form for sent
    const said = form.querySelector("[role=alert]");
    if (busy || !said) return;
    busy = true;
    said.textContent = "";
    try {
      form.passkey.value = await ask(form.dataset.passkey);
      answered = true;
      form.requestSubmit(); // now they hear of it
      answered = false;
    } catch (error) {
      const name = error instanceof Error ? error.name : "";
      said.textContent = (advice[name] ?? advice.other).replace("{error}", name).replace("{origin}", location.origin);
      busy = false;
    }
  }, { capture: true });
})();
