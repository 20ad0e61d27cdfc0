// Filters the lists of a report. Without it, the page shows all rows.

/** @typedef {HTMLInputElement | HTMLSelectElement} Control */

/**
 * @param {Control} control
 * @param {string} text of a cell in the control's column
 * @returns {boolean}
 */
function isMatch(control, text) {
  const day = text.slice(0, "2006-01-02".length);
  if (control.name === "from") return day >= control.value;
  if (control.name === "to") return day <= control.value;
  if (control.name === "entry") return text === control.value.trim();
  if (control instanceof HTMLSelectElement) return text === control.value || text.startsWith(`${control.value}:`);
  return text.toLowerCase().includes(control.value.trim().toLowerCase());
}

/**
 * Offers each value of a column. "Refused: wrong code" also offers "Refused".
 * @param {HTMLSelectElement} select
 * @param {string[]} texts
 */
function addOptions(select, texts) {
  const values = new Set(texts.flatMap((text) => [text.split(":")[0], text]));
  values.delete("");
  for (const value of [...values].sort()) select.add(new Option(value, value));
}

/** @param {Element} list */
function enableFilters(list) {
  const form = list.querySelector("form");
  const table = list.querySelector("table");
  const status = list.querySelector("output");
  if (!form || !table || !status) return;
  const [head, ...rows] = table.rows;
  const columns = [...head.cells].map((cell) => cell.textContent);
  const controls = [...form.querySelectorAll("input"), ...form.querySelectorAll("select")];
  /** @type {(row: HTMLTableRowElement, control: Control) => string} */
  const readCell = (row, control) => row.cells[columns.indexOf(control.dataset.column ?? "")].textContent ?? "";

  for (const select of form.querySelectorAll("select")) addOptions(select, rows.map((row) => readCell(row, select)));
  form.addEventListener("submit", (event) => event.preventDefault());
  form.addEventListener("input", () => {
    const used = controls.filter((control) => control.value !== "");
    for (const row of rows) row.hidden = !used.every((control) => isMatch(control, readCell(row, control)));
    const filters = used.map((control) => `${control.name} “${control.value}”`).join(", ");
    const shown = rows.filter((row) => !row.hidden).length;
    const warning = list.querySelector(".cut") ? " The list is cut, so there may be more." : "";
    status.value = filters && `Filtered by ${filters}: ${shown} of ${rows.length} rows.${warning}`;
  });
  form.hidden = false;
}

document.querySelectorAll(".list").forEach(enableFilters);
