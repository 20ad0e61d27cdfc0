// The subscription to Web Push. A push is only a bell: the app asks for its requests itself.

import { areEqual, decodeBase64 } from "./bytes.js";
import { getDevice, unlockKey, updateDevice } from "./device.js";
import { post, postSigned } from "./portal.js";
import { Problem } from "./problem.js";
import { settings } from "./settings.js";
import { askToPersist } from "./storage.js";
import { getLanguage } from "./texts.js";

/** @import { Key } from "./key.js" */

/** A browser that can't reach its push service may never answer. */
const subscribeTimeoutMS = 20_000;

/** The portal doesn't have the subscription that the browser has now. */
let isOutdated = false;

/** The portal pushes in a language that the app no longer has. Nobody is asked to unlock just for that. */
let hasOtherLanguage = false;

/** @returns {"not-offered" | "unsupported" | "blocked" | "off" | "outdated" | "on"} */
export function getNotificationState() {
  if (!settings.push_key) return "not-offered";
  if (!("PushManager" in globalThis && "Notification" in globalThis && navigator.serviceWorker)) return "unsupported";
  if (Notification.permission === "denied") return "blocked";
  if (!getDevice().wantsNotifications || Notification.permission !== "granted") return "off";
  return isOutdated ? "outdated" : "on";
}

/** Call it first thing after a tap. */
export async function turnNotificationsOn() {
  if ((await Notification.requestPermission()) !== "granted") throw new Problem("notifications-blocked");
  void askToPersist();
  const subscription = await subscribe();
  await postSigned(await unlockKey(), "subscribe", { subscription, language: getLanguage() });
  await updateDevice({ wantsNotifications: true });
  isOutdated = false;
}

export async function turnNotificationsOff() {
  await postSigned(await unlockKey(), "subscribe", { subscription: null });
  await updateDevice({ wantsNotifications: false });
  await unsubscribe();
}

/**
 * Sends the subscription again, because iOS doesn't say when it changes one. Only a signed call stores another one. So a locked app
 * waits until the person opens its key.
 * @param {Key} [key] One that is open anyway.
 */
export async function resendSubscription(key) {
  const state = getNotificationState();
  if (getDevice().wantsNotifications === undefined || (key && !isOutdated && !hasOtherLanguage)) return;

  // iOS can report the permission "default" after a notification has opened the app, although pushes still arrive.
  // So only a denial or the user's own choice erases the subscription.
  const isUndecided = state === "off" && getDevice().wantsNotifications;
  if (isUndecided) return;

  try {
    let subscription = state === "on" || state === "outdated" ? await subscribe() : null;
    const answer = await post("check-subscription", { token: getDevice().token, subscription, language: getLanguage() });
    isOutdated = !answer.is_stored;
    hasOtherLanguage = answer.has_other_language;
    if (isOutdated && answer.has_none) { // the browser may not know that its push service has ended this one
      await unsubscribe();
      subscription = await subscribe();
    }
    if ((isOutdated || hasOtherLanguage) && (key || !getDevice().lock)) {
      await postSigned(key ?? (await unlockKey()), "subscribe", { subscription, language: getLanguage() });
      isOutdated = false;
      hasOtherLanguage = false;
    }
  } catch {
    // The next start tries again.
  }
}

/** Returns the subscription for the portal's present key. */
async function subscribe() {
  const applicationServerKey = decodeBase64(settings.push_key ?? "");
  const ask = async () => {
    const { pushManager } = await navigator.serviceWorker.ready;
    const former = await pushManager.getSubscription();
    if (former && areEqual(new Uint8Array(former.options.applicationServerKey ?? new ArrayBuffer(0)), applicationServerKey)) return former;
    await former?.unsubscribe();
    return pushManager.subscribe({ userVisibleOnly: true, applicationServerKey });
  };
  const timeout = new Promise((resolve) => setTimeout(resolve, subscribeTimeoutMS));
  const subscription = await Promise.race([ask().catch(() => undefined), timeout]);
  if (!subscription) throw new Problem("push-service");
  return subscription;
}

export async function unsubscribe() {
  const registration = await navigator.serviceWorker?.getRegistration();
  const subscription = await registration?.pushManager?.getSubscription().catch(() => undefined);
  await subscription?.unsubscribe().catch(() => undefined); // the portal sends nothing more in any case
}

/** Takes away the notifications that the open app has made needless. */
export async function closeNotifications() {
  const registration = await navigator.serviceWorker?.getRegistration();
  for (const notification of (await registration?.getNotifications?.()) ?? []) notification.close();
}
