// Each screen has its name in the fragment of the address, so that the phone's own Back works.

/** The fragment up to a question mark; empty for the first screen. */
export function getScreenName() {
  return location.hash.slice(1).split("?")[0];
}

/** Goes back to the first screen, and adds nothing to the history. */
export function goHome() {
  history.replaceState(null, "", "/key/");
  redrawScreen();
}

export function redrawScreen() {
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** Starts the app again, after it has got or lost its key. Nothing that was open stays in memory. */
export function restartApp() {
  history.replaceState(null, "", "/key/");
  location.reload();
}
