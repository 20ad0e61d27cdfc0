// Gives each password field above this script a button that shows what was typed.
(() => {
  const label = document.currentScript?.dataset.label ?? "";
  const eye = `<svg viewBox="0 0 24 24" aria-hidden="true">
    <path d="M2.5 12s3.5-6.5 9.5-6.5 9.5 6.5 9.5 6.5-3.5 6.5-9.5 6.5S2.5 12 2.5 12z"/>
    <circle cx="12" cy="12" r="2.8"/><path class="slash" d="M4.5 4l15 16"/></svg>`;

  /** @param {HTMLInputElement} field */
  const addButton = (field) => {
    const button = Object.assign(document.createElement("button"), { type: "button", title: label, innerHTML: eye });
    button.setAttribute("aria-label", label);
    button.setAttribute("aria-controls", field.id);

    /** @param {boolean} isShown */
    const setShown = (isShown) => {
      field.type = isShown ? "text" : "password";
      button.setAttribute("aria-pressed", String(isShown));
    };
    setShown(false);
    button.addEventListener("click", () => setShown(field.type === "password"));
    button.addEventListener("mousedown", (event) => event.preventDefault()); // a phone's keyboard stays open

    // Browsers remember and correct what is in a text field, and may send it to a spelling service.
    field.form?.addEventListener("submit", () => setShown(false));
    addEventListener("pagehide", () => setShown(false));
    field.spellcheck = false;
    field.setAttribute("autocapitalize", "none");
    field.setAttribute("autocorrect", "off");

    const hadFocus = document.activeElement === field;
    const wrapper = Object.assign(document.createElement("div"), { className: "password-field" });
    field.replaceWith(wrapper);
    wrapper.append(field, button);
    if (hadFocus) field.focus();
  };

  for (const field of document.querySelectorAll("input")) {
    if (field.type === "password") addButton(field);
  }
})();
