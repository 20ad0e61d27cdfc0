// Package portal serves the pages on which people enrol, answer with a second factor, and look after their credentials.
//
// It stores nothing. Half-finished flows are sealed into cookies and forms, with a secret that all portals share. The cluster holds
// the sessions (session_key.go), logs each token (sso_grant.go), and spends whatever may be used only once.
//
// A link has its token after #, which browsers send to no server. Opening it changes nothing, so mail scanners do no harm. Every wrong
// link gets the same page, whether or not its account exists, and so does a wrong password for a recovery.
//
// [Portal] only builds the flows and routes requests to them. Each flow embeds site, copies the settings that it needs from [Config]
// under the same names, and has a field for each flow that it calls. A flow names only flows that stand above it in this list. The few
// calls in the other direction are callbacks: see flows.setCallbacks and stepCallbacks.
//
//	site               site.go              pages, flash messages, languages, seals, tickets, the policy
//	keptPages          site_kept_page.go         an address for the answer to each form; a part of site
//	people             session_owner.go             passwords and owners, by the directory
//	detours            session_detour.go            the OpenID request that waits while its person is elsewhere
//	sessions           session.go           the session of "my account"
//	openSignIns        step_open_signins.go      the sign-ins that a browser can go on with
//	secondFactor       step.go              the step that asks for a code, a passkey or a device
//	deviceSetup        enrol_device.go      the device's app, and the way to it
//	phoneNumbers       enrol_phone_number.go      checks of phone numbers
//	protection         enrol_protection.go        turning two-factor protection on and off
//	oidcRequests       sso_request.go      answers to OpenID requests in a browser
//	enrolmentFlow      enrol.go             invitations, first credentials, new passkeys, backup codes
//	ssoSessions        session_sso.go       the sessions of single sign-on
//	logoutFlow         sso_logout.go            ending sessions
//	myAccount          account.go           the first page and its changes
//	singleSignOn       sso.go               sign-in for ordinary OpenID clients
//	expiredPasswords   password_expired.go  changing an expired password
//	recoveryFlow       recovery.go          recovering an account
//	passwordResetFlow  password_reset.go    setting a password with a device
//	vetoFlow           recovery_veto.go              stopping a change that waits
//	tokenEndpoints     sso_provider.go          discovery, keys, pushed requests, tokens, userinfo
//	promptFlow         sso_prompt.go            the authorisation endpoint and its second factor
//	notices            recovery_notices.go           mail about the cluster's notices
//
// It may import the groups people and base, and reaches the cluster only through its API.
package portal
