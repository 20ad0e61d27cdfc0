// The service worker: it keeps the app's files for use without a network, and shows a notification for each push.

/// <reference lib="webworker" />

const worker = /** @type {ServiceWorkerGlobalScope} */ (/** @type {unknown} */ (self));

/** The portal puts a hash of all other files here. So this file changes with them, and the browser installs it again. */
const cacheName = `strongroom-app-{release}${location.search}`;
const appPath = "/key/";

async function storeFiles() {
  /** @type {string[]} */
  const names = await (await fetch("files.json", { cache: "no-cache" })).json();
  const cache = await caches.open(cacheName);
  await cache.addAll([appPath, ...names]);
  await worker.skipWaiting();
}

async function deleteFormerReleases() {
  for (const name of await caches.keys()) {
    if (name !== cacheName) await caches.delete(name);
  }
  await worker.clients.claim();
}

/** @param {Request} request */
async function answerFromCache(request) {
  return (await caches.match(request, { cacheName, ignoreSearch: true, ignoreVary: true })) ?? fetch(request);
}

/** Shows something also for a push that can't be read, because Safari ends a subscription after three silent ones. @param {PushMessageData | null} data */
async function showNotification(data) {
  let notification;
  try {
    notification = data?.json().notification;
  } catch {
    // The texts below are shown.
  }
  if (!notification?.title) {
    const texts = await (await answerFromCache(new Request("texts.json"))).json();
    notification = { title: texts["push.title"], body: texts["push.body"] };
  }
  const { title, body, tag, lang } = notification; // one with the same tag is replaced, and the phone rings again
  const options = { body, tag, lang, renotify: Boolean(tag), icon: "icon-192.png", badge: "badge.png" };
  await worker.registration.showNotification(title, options);
}

/** Opens the app, whatever address the push names. */
async function openApp() {
  const windows = await worker.clients.matchAll({ type: "window" });
  const app = windows.find((client) => new URL(client.url).pathname === appPath);
  await (app ? app.focus() : worker.clients.openWindow(appPath));
}

worker.addEventListener("install", (event) => event.waitUntil(storeFiles()));
worker.addEventListener("activate", (event) => event.waitUntil(deleteFormerReleases()));
worker.addEventListener("message", (event) => event.waitUntil(worker.clients.claim()));
worker.addEventListener("fetch", (event) => {
  if (event.request.method === "GET") event.respondWith(answerFromCache(event.request));
});
worker.addEventListener("push", (event) => event.waitUntil(showNotification(event.data)));
worker.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(openApp());
});
