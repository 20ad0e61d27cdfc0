// Starts the app, and chooses its screen.

import { eraseDevice, getDevice, hasDevice, loadDevice, updateDevice } from "./device.js";
import { createHero } from "./elements.js";
import { followInbox, getInbox, getRequests } from "./inbox.js";
import { getScreenName, restartApp } from "./navigation.js";
import { closeNotifications, resendSubscription, unsubscribe } from "./notifications.js";
import { isInstalled, mustInstallFirst } from "./platform.js";
import { showAlreadySetUp, showLockNeeded, showNotTrusted } from "./screens/barred.js";
import { showHome } from "./screens/home.js";
import { showInstallSteps, showWayToInstalledApp } from "./screens/install.js";
import { findEndOfWait, showNewPassword } from "./screens/new-password.js";
import { showOfflineCode } from "./screens/offline-code.js";
import { showRecover } from "./screens/recover.js";
import { updateRequestDialog } from "./screens/request.js";
import { showSetup } from "./screens/setup.js";
import { adoptNamesFromInbox, showThisDevice } from "./screens/this-device.js";
import { showWelcome } from "./screens/welcome.js";
import { loadSettings, settings } from "./settings.js";
import { parseSetupLink } from "./setup-link.js";
import { showScreen } from "./stage.js";
import { askToPersist } from "./storage.js";
import { explainError, loadTexts, text } from "./texts.js";

/** The screens of a device that is trusted, by the fragment of the address. @type {Map<string, () => unknown>} */
const screensWithDevice = new Map([
  ["code", showOfflineCode],
  ["device", showThisDevice],
  ["password", showNewPassword],
  ["recover", showAlreadySetUp],
]);

/** The screens of an app that isn't set up. @type {Map<string, () => unknown>} */
const screensWithoutDevice = new Map([["recover", showRecover]]);

/** The one of screensWithDevice that is shown. Most changes of the inbox leave it alone. @type {(() => unknown) | undefined} */
let lastingScreen;
/** What describeInboxFor has said when that screen was drawn. */
let lastingFacts = "";

/** Returns what a screen shows of the inbox, so that it is drawn again when that changes. @param {unknown} screen */
function describeInboxFor(screen) {
  const recovery = getInbox()?.recovery;
  if (screen === showThisDevice) return JSON.stringify([recovery]);
  if (screen === showNewPassword) return JSON.stringify([recovery?.id, findEndOfWait()]);
  return "";
}

function showScreenWithoutDevice() {
  const link = parseSetupLink(location.href);
  if (mustInstallFirst()) return getScreenName() === "password" ? showWayToInstalledApp() : showInstallSteps();
  if (link) return showSetup(link);
  return (screensWithoutDevice.get(getScreenName()) ?? showWelcome)();
}

function showScreenWithDevice() {
  const state = getInbox()?.state ?? (getDevice().wasRemoved ? "removed" : "active");
  const needsLock = settings.require_lock && !getDevice().lock;
  const isUsable = state === "active" && !needsLock;
  const chosen = isUsable ? screensWithDevice.get(getScreenName()) : undefined;
  const facts = describeInboxFor(chosen);
  if (chosen && chosen === lastingScreen && facts === lastingFacts) return;

  lastingScreen = chosen;
  lastingFacts = facts;
  if (state !== "active") return showNotTrusted(state);
  if (needsLock) return showLockNeeded();
  if (parseSetupLink(location.href)) return showAlreadySetUp();
  return (chosen ?? showHome)();
}

function showCurrentScreen() {
  return hasDevice() ? showScreenWithDevice() : showScreenWithoutDevice();
}

async function handleInboxChange() {
  const state = getInbox()?.state;
  if (state === "lost" || state === "erased") {
    await eraseDevice(state);
    await unsubscribe();
    location.reload();
    return;
  }
  if (!hasDevice()) return;

  const wasRemoved = state === "removed";
  if (state && wasRemoved !== Boolean(getDevice().wasRemoved)) await updateDevice({ wasRemoved }).catch(() => {});
  if (!hasDevice()) return; // another window has erased it
  showCurrentScreen();
  updateRequestDialog();
  if (getInbox() && getRequests().length === 0) void closeNotifications();
  const hasNewNames = await adoptNamesFromInbox();
  if (hasNewNames && hasDevice() && lastingScreen === showThisDevice) showThisDevice();
}

async function handleReturnToApp() {
  if (document.hidden) return;
  void closeNotifications();
  void navigator.serviceWorker?.getRegistration().then((registration) => registration?.update().catch(() => {}));
  await resendSubscription();
  if (hasDevice()) showCurrentScreen();
}

/** The worker keeps the app for use without a network. When it has fetched a new release, an idle app starts again. */
function registerWorker() {
  const hadWorker = Boolean(navigator.serviceWorker?.controller);
  navigator.serviceWorker?.addEventListener("controllerchange", () => {
    if (hadWorker && document.querySelector("main")?.dataset.screen === "home" && !document.querySelector("dialog")) restartApp();
  });
  // Under a new address the worker is installed again, and fetches the texts in the browser's new language.
  const address = `/key/worker.js?languages=${encodeURIComponent(navigator.languages.join())}`;
  navigator.serviceWorker?.register(address).catch(() => {}); // a private window has none, and the app works without
  // A page that was still loading when the worker began isn't among its clients.
  if (!hadWorker) void navigator.serviceWorker?.ready.then((registration) => registration.active?.postMessage("claim"));
}

async function start() {
  await Promise.all([loadSettings(), loadTexts()]);
  document.title = settings.company;
  try {
    await loadDevice();
  } catch (error) {
    showScreen("failed", createHero({ icon: "warning", tone: "bad", title: text("failed.title") }, explainError(error)));
    return;
  }
  registerWorker();
  addEventListener("hashchange", showCurrentScreen);
  showCurrentScreen();
  if (hasDevice()) {
    if (isInstalled()) void askToPersist();
    followInbox(handleInboxChange);
    document.addEventListener("visibilitychange", handleReturnToApp);
    await handleReturnToApp();
  }
}

void start();
