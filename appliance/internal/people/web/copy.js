// Puts a button that copies its text below each element above this script that has the attribute data-copy.
(() => {
  const { label = "", done = "" } = document.currentScript?.dataset ?? {};

  /** @param {HTMLElement} secret */
  const addButton = (secret) => {
    const button = Object.assign(document.createElement("button"), { type: "button", className: "copy", textContent: label });
    button.setAttribute("aria-live", "polite");
    button.addEventListener("blur", () => (button.textContent = label));
    button.addEventListener("click", async () => {
      try {
        await navigator.clipboard.writeText(secret.innerText.trim());
        button.textContent = done;
      } catch {
        getSelection()?.selectAllChildren(secret); // the browser's own command can copy it
      }
    });
    secret.after(button);
  };

  for (const secret of document.querySelectorAll("[data-copy]")) {
    if (secret instanceof HTMLElement) addButton(secret);
  }
})();
