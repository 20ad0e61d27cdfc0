package audit

// Operations of OpenID Connect Back-Channel Logout, from feature level 8 on. They are signed: never change one.
//
// Their subject is the sid of the application's session. They name no account, because it may have been erased.
const (
	// OpIssueLogoutToken allows a front-end to sign one logout token. Its detail has DetailToken and DetailAudience.
	OpIssueLogoutToken = "issue-logout-token"
	// OpFinishLogout has the outcome done if the application has accepted a logout, and expired if the cluster gave up.
	OpFinishLogout = "finish-logout"
)

// ApplicationSessionID returns the sid of an ID token for a client with back-channel logout. It differs for each token,
// because mod_auth_openidc remembers only one session for each sid. Otherwise, an attacker could sign in twice, and
// keep one of the two sessions after the logout.
func ApplicationSessionID(session, jti string) string { return session + "." + jti }
