package account

import (
	"slices"

	"strongroom.internal/cluster/audit"
)

// EndSession ends a session with all its keys. It needs no proof.
type EndSession struct {
	// Session is the id of a session or of one of its keys, or audit.AllSessions. AllSessions ends all proofs, and so
	// also the sessions that front-ends keep themselves, and the trust in all browsers.
	Session string `cbor:"1,keyasint,omitempty"`
	// Expired marks the cluster's own command to erase the expired sessions.
	Expired bool `cbor:"2,keyasint,omitempty"`
	// Successor is the id of a session that takes over the applications of this one. It needs LevelLogouts.
	// From levelTokensPassOn on, it also takes over the tokens.
	Successor string `cbor:"70,keyasint,omitempty"`
}

func (q *EndSession) operationName() string {
	if q.Expired {
		return "erase-sessions"
	}
	return audit.OpEndSession
}

func (q *EndSession) validate(v *validation) {
	v.checkText("session", q.Session, 0, MaxID)
	v.checkText("successor", q.Successor, 0, MaxID)
	v.check(q.Expired == (q.Session == ""), "session", "exactly one of session and expired must be set")
}

func (q *EndSession) fingerprint() (kind uint8, about uint64) {
	if q.Successor != "" {
		return requestEndSession, digest(q.Session, q.Successor)
	}
	return requestEndSession, digest(q.Session)
}

func (q *EndSession) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{outcome: Done}
	var isEnded func(Session) bool
	switch named := prev.Sessions.findByIDOrKey(q.Session); {
	case q.Expired:
		isEnded = func(x Session) bool { return next.Time >= x.Expires }
	case q.Session == audit.AllSessions:
		result.subject, isEnded = audit.AllSessions, func(Session) bool { return true }
	case named == nil && prev.Sessions.isReplaced(q.Session):
		return q.decideForReplaced(prev, cmd)
	case named == nil:
		return logOnly(prev, cmd, verdict{outcome: NotFound})
	default:
		result.subject, isEnded = named.ID, func(x Session) bool { return x.ID == named.ID }
		next.SignIns = copyWithout(next.SignIns, func(signIn SignIn) bool { // its step-ups end with it
			return slices.ContainsFunc(prev.Sessions.List, func(x Session) bool {
				return isEnded(x) && signIn.hasOpened(&x)
			})
		})
	}

	decision := saveAndRemember(next, cmd, result)
	sessions := decision.editSessions(prev)
	if q.Successor != "" && policy.Level >= levelTokensPassOn {
		sessions.dropEndedTokens(policy, next)
		sessions.passTokensOn(result.subject, q.Successor)
	}
	sessions.List = slices.DeleteFunc(sessions.List, isEnded)
	sessions.dropEndedTokens(policy, next)

	if q.Session == audit.AllSessions {
		decision.revokeAccess(policy, cmd, prev, eventSignOutEverywhere, "")
	}
	return decision
}

// levelSeedsEndWithSessions is the feature level from which ending all sessions also removes the authenticator apps
// whose enrolment wasn't finished.
const levelSeedsEndWithSessions = 7

// levelBrowsersEndWithSessions is the feature level from which ending all sessions also revokes the trusted browsers.
const levelBrowsersEndWithSessions = 7

// endTrustInBrowsers revokes the trusted browsers for which isEnded is true, and logs that. Whatever promises to end
// all sessions must call it. Otherwise, the password alone would open a new session in a trusted browser. d.Next must
// be set.
func (d *Decision) endTrustInBrowsers(policy Policy, isEnded func(*Browser) bool) {
	if policy.Level < levelBrowsersEndWithSessions || d.Entry == nil {
		return
	}

	if ended := d.Next.removeBrowsers(isEnded); len(ended) > 0 {
		d.logRevocation(new(EndTrust).operationName(), "", ended)
	}
}
