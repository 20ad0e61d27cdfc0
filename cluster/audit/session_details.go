package audit

import "strings"

// Operations about sessions, from feature level 6 on. Their subject is the session's id. They are signed: never change one.
const (
	// OpOpenSession follows the accepted proof of its command. It comes again for each later proof that continues the session.
	OpOpenSession = "open-session"
	// OpIssueToken with the outcome done allows a front-end to sign one ID token.
	OpIssueToken = "issue-token"
	// OpEndSession ends one session, or AllSessions.
	OpEndSession = "end-session"
)

// AllSessions takes the place of a session's id.
const AllSessions = "all"

// The beginnings of the parts of their details.
const (
	DetailSessionKind = "kind "
	DetailMethod      = "method "
	DetailCredential  = "credential "
	DetailSeconds     = "seconds "  // for which the session's new proof counts
	DetailToken       = "token "    // the jti, through EscapeDetail
	DetailAudience    = "audience " // the OpenID client's id, through EscapeDetail
	DetailProof       = "proof "    // the index of the accepted proof's entry
)

var detailEscaper = strings.NewReplacer("%", "%25", ",", "%2C")

// EscapeDetail keeps a client's text within one part of a detail.
func EscapeDetail(text string) string { return detailEscaper.Replace(text) }
