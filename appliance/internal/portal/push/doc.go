// Package push rings trusted devices by Web Push (RFC 8030, 8291 and 8292).
//
// A push is only a bell: it has no code and no nonce, and the app asks the portal for the open sign-ins itself.
//
// Each portal follows the tenant's notices with a Watcher, and hands them to its Bell. All portals get the same notice, so each spends a
// ticket for it in the cluster, and only the winner has its Sender push. The cluster stores a device's subscription, sealed under a key
// that comes from the VAPID key.
//
// People supply the endpoints. So a Sender connects only to listed hosts, follows no redirect, and puts no endpoint into an error.
package push
