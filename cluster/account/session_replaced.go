package account

import "slices"

// levelTokensPassOn is the feature level from which the tokens of a replaced session stay valid with its successor.
const levelTokensPassOn = 9

// maxReplacedSessions is how many keys of replaced sessions an account keeps. A further one ends the tokens of the
// oldest.
const maxReplacedSessions = 128

// ReplacedSession is a key of a single sign-on session whose user has signed in again in the same browser. It can only
// confirm the grants that it has redeemed. It keeps its own proof and its own expiry, so that its tokens gain nothing
// from the later sign-in.
type ReplacedSession struct {
	Session   Session `cbor:"1,keyasint"`
	Successor string  `cbor:"2,keyasint"` // the id of the browser's newest session
}

// FindSessionOfToken returns the session on which the tokens of a key rest, or nil if they have ended. It may be a
// replaced one. Don't write to the result.
func (s *State) FindSessionOfToken(policy Policy, keyID string, now Time) *Session {
	if s == nil {
		return nil
	}
	if session := s.Sessions.FindByKey(keyID); s.IsSessionValid(policy, session, now) {
		return session
	}

	for i := range s.Sessions.Replaced {
		replaced := &s.Sessions.Replaced[i]
		if replaced.Session.KeyID() == keyID && s.hasValidTokens(policy, s.Sessions.List, replaced, now) {
			return &replaced.Session
		}
	}
	return nil
}

// hasValidTokens reports whether a replaced session's own proof still counts, and its successor is among the valid
// sessions of the list.
func (s *State) hasValidTokens(policy Policy, list []Session, replaced *ReplacedSession, now Time) bool {
	isValidSuccessor := func(x Session) bool {
		return x.ID == replaced.Successor && x.Kind == SessionSSO && s.IsSessionValid(policy, &x, now)
	}
	return s.IsSessionValid(policy, &replaced.Session, now) && slices.ContainsFunc(list, isValidSuccessor)
}

// isReplaced reports whether the session with this id was replaced, and is still stored.
func (l Sessions) isReplaced(id string) bool {
	return slices.ContainsFunc(l.Replaced, func(x ReplacedSession) bool { return x.Session.ID == id })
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
