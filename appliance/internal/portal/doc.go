// Package portal serves the pages on which people enrol, answer with a second factor, and look after their credentials.
//
// It stores nothing. Half-finished flows are sealed into cookies and forms, with a secret that all portals share. The cluster holds
// the sessions (session_key.go), logs each token (sso_grant.go), and spends whatever may be used only once.
//
// A link has its token after #, which browsers send to no server. Opening it changes nothing, so mail scanners do no harm. Every wrong
// link gets the same page, whether or not its account exists, and so does a wrong password for a recovery.
//
// A browser has one user at a time. Each way in calls browsers.claim, which ends what anybody else has opened there, and
// a sign-out calls browsers.release. Both give the browser a new id, to which all cookies, forms and pages are bound.
//
// # Rooms
//
// The first word of a file's name is its room. A file uses only its own room and those above it in this list, which
// tests/rooms_test.go enforces.
//
//	site      pages, flash messages, languages, seals, tickets, the policy
//	session   who is here, and may they enter: passwords, proofs, sessions, detours, access rules, whose browser it is
//	step      the second factor: a code, a passkey or a device
//	enrol     invitations, new credentials, backup codes, two-factor protection
//	sso       OpenID Connect: prompts, single sign-on, waivers, tokens, logout
//	account   "My account" and its changes
//	password  changing, renewing and resetting a password
//	recovery  recovering an account, vetoes, mail about the cluster's notices
//	portal    the settings, and the wiring of all flows
//
// [Portal] only builds the flows and routes requests to them. Each flow embeds site, copies the settings that it needs
// from [Config] under the same names, and has a field for each flow that it calls. The four calls into a later room or
// flow are callbacks: see flows.setCallbacks.
//
// # Asking for a second factor
//
// The room step knows neither OpenID nor "My account". A flow registers a purpose with secondFactor, and passes a
// stepRequest with that purpose's name to secondFactor.begin. The answer comes in a later request, perhaps at another
// portal, and goes to the purpose's hooks. step_purpose.go has these types.
//
// To make the steps of one purpose differ, add a field to terms, set it in that purpose's describe, and pin it in
// portal_terms_test.go. accessRules decides who may enter; admission applies that to a step, and answers the browser.
//
// # What never changes
//
// During an upgrade, portals of two releases serve one browser. So routes, cookie names, the purposes of seals, sealed
// field names, the names of pages and of steps' purposes, and the input of digestStep stay. The previous release
// drops unknown fields when it seals a value again, so a new field must never restrict anything. A field can go once the
// previous release doesn't read it. portal_sealed_test.go has the list of sealed types.
//
// It may import the groups people and base, and reaches the cluster only through its API.
package portal
