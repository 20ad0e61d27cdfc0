// All that people read is in texts.json, which the portal writes in the browser's language. A text can have placeholders, such as {name}.

import { Problem } from "./problem.js";

/** @type {Record<string, string>} */
let texts = {};

export async function loadTexts() {
  texts = await (await fetch("/key/texts.json")).json();
}

/** The tag of the language that the texts are in. */
export function getLanguage() {
  return texts.language;
}

/** Dates are in the language of the texts, and follow the person's region if that has the same language. */
function chooseLocale() {
  return navigator.languages.find((tag) => tag.split("-")[0] === getLanguage().split("-")[0]) ?? getLanguage();
}

/** @param {string} name @param {Record<string, string | number>} [values] */
export function text(name, values = {}) {
  if (!(name in texts)) throw new Error(`texts.json lacks ${name}`);
  return texts[name].replace(/\{(\w+)\}/g, (whole, placeholder) => String(values[placeholder] ?? whole));
}

/** Says what has failed, and what to do. A value named "time" is shown in the person's time zone. @param {unknown} error */
export function explainError(error) {
  if (!(error instanceof Problem)) {
    console.error(error);
  } else if (`problem.${error.kind}` in texts) {
    const { time } = error.values;
    return text(`problem.${error.kind}`, time ? { ...error.values, time: formatDayAndTime(time) } : error.values);
  }
  return text("problem.other");
}

/** @param {string} time In RFC 3339. */
export function formatTime(time) {
  return new Date(time).toLocaleTimeString(chooseLocale(), { timeStyle: "short" });
}

/** @param {string} time In RFC 3339. */
export function formatDayAndTime(time) {
  return new Date(time).toLocaleString(chooseLocale(), { dateStyle: "medium", timeStyle: "short" });
}
