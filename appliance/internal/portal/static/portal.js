// Comforts only: each page works without this script. Passkeys have their own, in appliance/internal/people/web.
(() => {
  if (document.body.dataset.address) history.replaceState(null, "", document.body.dataset.address); // see keepPage

  /** Ends a page that shows its secret once: see site_secret_page.go. */
  const endSecretPage = () => {
    document.querySelector("main")?.remove();
    location.replace(`${location.pathname}?left`);
  };

  /** Reports whether the user has left this secret before, and notes that they see it now. @param {string} id */
  const isComingBack = (id) => {
    try {
      const wasShown = localStorage.getItem("strongroom-shown-secret") === id;
      localStorage.setItem("strongroom-shown-secret", id);

      // A redirect has kept the user from leaving. A phone discards a tab while its user is in a password manager.
      const [load] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
      const hasStayed = load.type === "reload" || load.redirectCount > 0 || Reflect.get(document, "wasDiscarded");
      return wasShown && !hasStayed;
    } catch {
      return false; // the browser allows no storage
    }
  };

  const { secret } = document.body.dataset;
  if (secret) {
    if (isComingBack(secret)) endSecretPage();
    window.addEventListener("pageshow", (event) => event.persisted && endSecretPage());
  }

  // Forms get another token when the browser's user has signed out, or another one has come. A tab that still shows a
  // secret then asks the portal again.
  const formToken = document.querySelector("[name=csrf]")?.getAttribute("value");
  if (formToken) {
    const tabs = new BroadcastChannel("strongroom-form-token");
    tabs.postMessage(formToken);
    if (secret || document.querySelector(".qr, #recovery-link")) {
      tabs.addEventListener("message", (event) => {
        if (event.data === formToken) return;
        document.querySelector("main")?.remove();
        location.reload();
      });
    }
  }

  const { timeZone } = Intl.DateTimeFormat().resolvedOptions(); // see readZone
  const secure = location.protocol === "https:" ? "; secure" : "";
  document.cookie = `${document.body.dataset.zoneCookie}=${timeZone}; path=/; samesite=lax${secure}`;

  const wayBack = document.querySelector("#way-back");
  if (history.length > 1) wayBack?.removeAttribute("hidden");
  wayBack?.querySelector("button")?.addEventListener("click", () => history.back());

  /**
   * The token is in the fragment, so only the page can ask whether an invitation still works.
   * @param {Record<string, string>} fields @returns {Promise<{over: boolean, outlook?: string[]}>}
   */
  const fetchInvitationState = async (fields) => {
    try {
      const response = await fetch("/invitation/state", { method: "POST", body: new URLSearchParams(fields) });
      return await response.json();
    } catch {
      return { over: false }; // using it finds that out too
    }
  };

  /** Leaves an invitation that is used, and otherwise shows what it will change. @param {HTMLInputElement} field */
  const showInvitationState = async (field) => {
    if (field.form?.id !== "invitation") return;
    const { over, outlook = [] } = await fetchInvitationState({ csrf: field.form.csrf.value, link: field.value, outlook: "yes" });
    if (over) location.replace("/invitation/over");

    const paragraphs = outlook.map((textContent) => Object.assign(document.createElement("p"), { textContent }));
    document.querySelector("#outlook")?.replaceChildren(...paragraphs);
  };

  /** Takes an invitation's QR code off the screen when a phone has used it. */
  const awaitPhone = async () => {
    const csrf = document.querySelector("#awaits-phone")?.getAttribute("data-csrf");
    const invitation = document.querySelector("#this-device")?.getAttribute("href");
    if (!csrf || !invitation) return;
    const roundMs = 2000;
    const giveUpAt = Date.now() + 30 * 60 * 1000;
    while (Date.now() < giveUpAt) {
      if ((await fetchInvitationState({ csrf, link: invitation })).over) {
        location.replace("/invitation/scanned");
        return;
      }
      await new Promise((resolve) => setTimeout(resolve, roundMs));
    }
  };
  awaitPhone();

  /** Does the same for the QR code of "My account", whose address redirects when it is used or too old. */
  const awaitRedirect = async () => {
    const response = await fetch(location.href, { method: "HEAD", redirect: "manual", cache: "no-store" }).catch(() => undefined);
    if (response?.type === "opaqueredirect" || response?.status === 410) location.reload();
    else setTimeout(awaitRedirect, 2000);
  };
  if (document.querySelector("#awaits-redirect")) awaitRedirect();

  /** Says what the link of a veto stops. */
  const showVetoEvent = () => {
    const field = document.querySelector("#event");
    if (!(field instanceof HTMLInputElement)) return;
    field.value = new URLSearchParams(location.hash.slice(1)).get("event") ?? "";

    for (const lead of document.querySelectorAll("[data-event]")) {
      lead.toggleAttribute("hidden", lead.getAttribute("data-event") !== field.value);
    }
    const isKnown = document.querySelector("[data-event]:not([hidden])") !== null;
    document.querySelector("#any-event")?.toggleAttribute("hidden", isKnown);
  };

  const link = document.querySelector("#link");
  const readLink = () => {
    if (link instanceof HTMLInputElement && link.parentElement && location.hash.includes("token=")) {
      link.value = location.href;
      link.parentElement.hidden = true;
      document.querySelector("#texted, #without-link")?.remove();
      showVetoEvent();
      showInvitationState(link);
    }
  };
  readLink();
  addEventListener("hashchange", readLink);

  /** Tidies what is typed into the six boxes, and sends it if the field's hint says so. @param {HTMLInputElement} code */
  const watchDigits = (code) => {
    const sixthDigitHint = document.getElementById(`${code.id}-hint`);
    sixthDigitHint?.removeAttribute("hidden");
    code.addEventListener("input", () => {
      const plain = code.value.normalize("NFKC").replace(/[\s-]/g, "");
      if (plain !== code.value && /^\d*$/.test(plain)) code.value = plain;
      code.parentElement?.classList.toggle("long", code.value.length > 6);
      if (sixthDigitHint && /^\d{6}$/.test(code.value)) code.form?.requestSubmit();
    });
  };
  for (const code of document.querySelectorAll(".six input")) {
    if (code instanceof HTMLInputElement) watchDigits(code);
  }

  /** Focuses the field of the way that is shown, or its button. */
  const focusWay = () => {
    const way = document.querySelector(".way:not([hidden])");
    const control = way?.querySelector("#allow-here.main, .six input, #backup, .main");
    if (control instanceof HTMLElement) control.focus();
  };

  /** Shows another way to sign in. It asks the portal nothing. @param {string} name */
  const showWay = (name) => {
    const formerHeading = document.querySelector(".way:not([hidden]) h1")?.textContent ?? "";
    for (const way of document.querySelectorAll(".way")) way.toggleAttribute("hidden", way.id !== `way-${name}`);
    for (const choice of document.querySelectorAll("[data-way]")) {
      choice.toggleAttribute("hidden", choice.getAttribute("data-way") === name);
    }

    const heading = document.querySelector(".way:not([hidden]) h1")?.textContent ?? "";
    document.title = document.title.replace(formerHeading, () => heading);
    scrollTo(0, 0);
    focusWay();
  };
  for (const choice of document.querySelectorAll("[data-way]")) {
    choice.addEventListener("click", (event) => {
      event.preventDefault(); // Back must leave the page, not the way
      showWay(choice.getAttribute("data-way") ?? "");
    });
  }

  /** Gives a long text back if the portal has refused it. It stays in this tab, and only until the next page. */
  const keepTypos = () => {
    const name = "strongroom-typed";
    const field = document.querySelector("[data-keeps-typo]");
    const typed = sessionStorage.getItem(name);
    sessionStorage.removeItem(name);
    if (!(field instanceof HTMLInputElement)) return;

    if (typed && field.hasAttribute("aria-invalid")) field.value = typed;
    field.form?.addEventListener("submit", () => sessionStorage.setItem(name, field.value));
  };
  try {
    keepTypos();
  } catch {
    // The browser allows no storage.
  }

  /** Focuses the field of an error, or else the error, and brings both into view even at a high zoom. */
  const focusError = () => {
    const error = document.querySelector("#said.bad");
    if (!(error instanceof HTMLElement)) return;
    const field = document.querySelector("[aria-describedby~=said]");
    const focused = field instanceof HTMLElement ? field : error;

    error.tabIndex = -1;
    focused.focus({ preventScroll: true });
    (focused.closest(".six") ?? focused).scrollIntoView({ block: "nearest" });
    error.scrollIntoView({ block: "nearest" });
  };

  if (document.querySelector(".way")) focusWay();
  else if (!document.querySelector(".qr")) document.getElementById("code")?.focus();
  focusError();

  // Each way has a box for trusting the browser. They are one choice, which applies to all forms of the page.
  const trustBoxes = [...document.querySelectorAll("input")].filter((input) => input.name === "trust");
  for (const box of trustBoxes) {
    box.addEventListener("change", () => trustBoxes.forEach((other) => (other.checked = box.checked)));
  }
  addEventListener("formdata", (event) => {
    const isTrusted = trustBoxes.some((box) => box.checked);
    if (event instanceof FormDataEvent && isTrusted) event.formData.set("trust", "yes");
  });

  const printButton = document.querySelector("#print");
  printButton?.removeAttribute("hidden");
  printButton?.addEventListener("click", () => print());

  // A double click would spend the code with the first request, and show the refusal of the second.
  let sent = 0;
  addEventListener("submit", (event) => {
    if (Date.now() - sent < 5000) event.preventDefault();
    else sent = Date.now();
  });
  addEventListener("pageshow", () => (sent = 0));
})();
