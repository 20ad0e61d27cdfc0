package account

import (
	"slices"

	"strongroom.internal/cluster/audit"
)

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

// decideForReplaced ends the tokens of a session that was already replaced, but not its successor. A second
// replacement, as from another tab, changes nothing.
func (q *EndSession) decideForReplaced(prev *State, cmd *Command) Decision {
	decision := saveAndRemember(nextState(prev, cmd), cmd, verdict{outcome: Done, subject: q.Session})
	if q.Successor == "" {
		isEnded := func(x ReplacedSession) bool { return x.Session.ID == q.Session }
		decision.editSessions(prev).Replaced = copyWithout(prev.Sessions.Replaced, isEnded)
	}
	return decision
}

// dropEndedTokens forgets the replaced sessions whose tokens have ended. Otherwise, a later proof that continues their
// successor would revive them.
func (l *Sessions) dropEndedTokens(policy Policy, state *State) {
	l.Replaced = copyWithout(l.Replaced, func(x ReplacedSession) bool {
		return !state.hasValidTokens(policy, l.List, &x, state.Time)
	})
}

// passTokensOn hands the tokens of a session, and those that it has inherited, to its successor. Call it before the
// session leaves the list.
func (l *Sessions) passTokensOn(id, successor string) {
	l.Replaced = copyAndEdit(l.Replaced, func(x *ReplacedSession) {
		if x.Successor == id {
			x.Successor = successor
		}
	})

	for _, session := range l.List {
		if session.ID == id && session.Kind == SessionSSO && len(session.Grants.List) > 0 {
			session.Browser, session.Place, session.Awaited = "", "", AwaitedToken{} // only new tokens need them
			l.Replaced = append(slices.Clip(l.Replaced), ReplacedSession{Session: session, Successor: successor})
		}
	}
	l.Replaced = l.Replaced[max(len(l.Replaced)-maxReplacedSessions, 0):]
}
