// The first screen of a trusted device: its open requests, and what needs attention.

import { getDevice, unlockKey, updateDevice } from "../device.js";
import { create, createBrand, createButton, createCard, createHero, createNote, createRow, createRows } from "../elements.js";
import { getConnection, getInbox, getRequests, refreshInbox, renewToken } from "../inbox.js";
import { getNotificationState, turnNotificationsOn } from "../notifications.js";
import { isInstalled } from "../platform.js";
import { settings } from "../settings.js";
import { showScreen } from "../stage.js";
import { formatTime, text } from "../texts.js";
import { makeBackupCodes, rememberUnsavedCodes } from "./backup-codes.js";
import { createNewPasswordRow } from "./new-password.js";
import { createRecoveryCard } from "./recovery-warning.js";
import { openRequestDialog, withoutRequestDialogs } from "./request.js";

/** @import { SignInRequest } from "../inbox.js" */

export function showHome() {
  const requests = getRequests();
  showScreen(
    "home",
    createBrand(create("bdi", {}, getDevice().login)),
    createStatus(requests.length),
    createRecoveryCard(),
    requests.length > 0 && createRows(...requests.map(createRequestRow)),
    createTokenCard(),
    createOnlyFactorCard() ?? createUnsavedCodesCard(),
    createNotificationCard(),
    createOutlookCard(),
    createPhoneCard(),
    createRows(
      createRow({ id: "get-code", icon: "digits", label: text("offline-code.title"), href: "#code" }),
      createRow({ id: "this-device", icon: "phone", label: text("device.title"), href: "#device" }),
      createNewPasswordRow(),
      settings.can_sign_in && createRow({ id: "my-account", icon: "person", label: text("home.my-account"), href: "/" }),
    ),
    !isInstalled() && createNote(text("home.install")),
  );
}

/** @param {number} requestCount */
function createStatus(requestCount) {
  switch (getConnection()) {
    case "connecting":
      return createHero({ icon: "shield", tone: "quiet", title: text("home.connecting.title") }, text("home.idle.body"));
    case "offline":
    case "needs-token":
      return createHero({ icon: "offline", tone: "quiet", title: text("home.offline.title") }, text("home.offline.body"));
  }
  if (getInbox()?.recovery) return createHero({ icon: "warning", tone: "bad", title: text("recovery.attention") });
  if (requestCount > 0) return createHero({ icon: "bell", title: text("home.requests.title") }, text("home.requests.body"));
  return createHero({ icon: "shield", tone: "good", title: text("home.idle.title") }, text("home.idle.body"));
}

/** @param {SignInRequest} request */
function createRequestRow(request) {
  return createRow({
    id: `request-${request.id}`,
    icon: "bell",
    label: request.service ? text("home.request", { service: request.service }) : text("request.title"),
    detail: request.is_allowed ? text("home.allowed") : (request.place?.label ?? request.browser),
    value: formatTime(request.begun_at),
    action: () => openRequestDialog(request),
  });
}

function createTokenCard() {
  if (getConnection() !== "needs-token") return undefined;
  const reconnect = async () => {
    await renewToken();
    refreshInbox();
  };
  const card = { id: "needs-token", title: text("home.token.title"), body: text("home.token.body") };
  return createCard({ ...card, icon: "lock" }, createButton({ id: "reconnect", class: "main" }, reconnect, text("unlock")));
}

function createOnlyFactorCard() {
  if (!getInbox()?.is_only_factor) return undefined;
  const makeCodes = () => withoutRequestDialogs(async () => makeBackupCodes(await unlockKey()));
  const card = { id: "only-factor", title: text("home.only-factor.title"), body: text("home.only-factor.body") };
  return createCard({ ...card, icon: "warning" }, createButton({ id: "make-codes", class: "main" }, makeCodes, text("home.only-factor.button")));
}

function createUnsavedCodesCard() {
  if (!getDevice().hasUnsavedCodes) return undefined;
  const dismiss = () => rememberUnsavedCodes(false).then(showHome);
  return createCard(
    { id: "unsaved-codes", icon: "warning", title: text("home.unsaved-codes.title"), body: text("home.unsaved-codes.body") },
    createButton({ id: "have-codes" }, dismiss, text("backup.saved")),
    settings.can_sign_in && create("a", { class: "button main", href: "/" }, text("home.my-account")),
  );
}

function createOutlookCard() {
  const { outlook } = getDevice();
  if (!outlook?.length) return undefined;
  const dismiss = () => updateDevice({ outlook: [] }).then(showHome);
  const card = { id: "outlook", title: text("home.outlook"), body: outlook.join("\n\n") };
  return createCard({ ...card, icon: "digits" }, createButton({ id: "have-read" }, dismiss, text("done")));
}

function createPhoneCard() {
  if (!getInbox()?.needs_phone || !settings.can_sign_in) return undefined;
  const card = { id: "needs-phone", title: text("home.phone.title"), body: text("home.phone.body") };
  return createCard({ ...card, icon: "phone" }, create("a", { class: "button", href: "/" }, text("home.my-account")));
}

function createNotificationCard() {
  const state = getNotificationState();
  const isUndecided = state === "off" && getDevice().wantsNotifications !== false;
  if (!isUndecided && state !== "outdated") return undefined;
  const turnOn = () => turnNotificationsOn().then(showHome);
  const decline = () => updateDevice({ wantsNotifications: false }).then(showHome);
  return createCard(
    { id: "bell", icon: "bell", title: text(`home.bell.${state}.title`), body: text(`home.bell.${state}.body`) },
    createButton({ id: "not-now" }, decline, text("not-now")),
    createButton({ id: "turn-on", class: "main" }, turnOn, text("turn-on")),
  );
}
