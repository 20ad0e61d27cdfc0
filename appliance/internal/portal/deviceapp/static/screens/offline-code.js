// The code that the device computes by itself, without a network.

import { getDevice, unlockKey } from "../device.js";
import { create, createActions, createButton, createCard, createCopyButton, createDigits, createNote, createTitleBar } from "../elements.js";
import { goHome } from "../navigation.js";
import { getTimeMS } from "../portal.js";
import { codePeriodMS, computeCode, openSeed } from "../seed.js";
import { showScreen } from "../stage.js";
import { text } from "../texts.js";

/** @import { Bytes } from "../bytes.js" */

/** For how long the seed stays open on a phone that is left lying. */
const maxShowMS = 3 * 60_000;

export function showOfflineCode() {
  const open = async () => {
    const seed = await openSeed(await unlockKey(), getDevice().binding);
    if (!life.aborted) await showCodes(seed);
  };
  const button = createButton({ id: "unlock", class: "main" }, open, text("unlock"));
  const life = showScreen(
    "locked-code",
    createTitleBar(text("offline-code.title")),
    getDevice().lock && createCard({ id: "locked", icon: "lock", title: text("offline-code.locked.title"), body: text("offline-code.locked.body") }),
    createActions(button),
  );
  button.click();
}

/** @param {Bytes} seed */
async function showCodes(seed) {
  let code = await computeCode(seed, getTimeMS());
  const digits = create("div", {}, createDigits(code));
  const remaining = create("progress", { max: String(codePeriodMS), "aria-hidden": "true" });
  const countdown = create("p", { class: "note" });
  const life = showScreen(
    "offline-code",
    createTitleBar(text("offline-code.title")),
    create("div", { class: "card code" }, digits, remaining, countdown),
    createNote(text("offline-code.body")),
    createNote(text("code.warning")),
    createActions(createCopyButton({ id: "copy" }, text("copy"), () => code)),
  );

  const tick = async () => {
    const now = getTimeMS();
    remaining.value = codePeriodMS - (now % codePeriodMS);
    countdown.textContent = text("offline-code.countdown", { seconds: Math.ceil(remaining.value / 1000) });
    const next = await computeCode(seed, now);
    if (next !== code) digits.replaceChildren(createDigits(next));
    code = next;
  };
  const ticker = setInterval(tick, 250);
  const limit = setTimeout(goHome, maxShowMS);
  document.addEventListener("visibilitychange", () => getDevice().lock && goHome(), { signal: life });
  life.addEventListener("abort", () => {
    clearInterval(ticker);
    clearTimeout(limit);
    seed.fill(0);
  });
  await tick();
}
