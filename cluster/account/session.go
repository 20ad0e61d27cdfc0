package account

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"strongroom.internal/hsm/message"
)

// Session is a signed-in session: an accepted second-factor proof, bound to a key whose holder can go on using it.
// SESSIONS.md has the design.
type Session struct {
	// ID is the KeyID of the first proof. Later proofs that continue the session have keys of their own, and the same ID.
	ID         string `cbor:"1,keyasint"`
	Key        []byte `cbor:"2,keyasint"` // Ed25519
	Kind       string `cbor:"3,keyasint"`
	Method     string `cbor:"4,keyasint"` // see findSessionMethod
	Credential string `cbor:"5,keyasint"`
	Generation string `cbor:"6,keyasint"`
	Entry      int64  `cbor:"7,keyasint"` // index of the proof's log entry
	Begun      Time   `cbor:"8,keyasint"`
	Expires    Time   `cbor:"9,keyasint"`

	PasswordMark string `cbor:"10,keyasint,omitempty"`
	Browser      string `cbor:"11,keyasint,omitempty"`
	Place        string `cbor:"12,keyasint,omitempty"`

	Grants RedeemedGrants `cbor:"13,keyasint,omitzero"`
	// WaivedFor is the only client that may use the session, if it was opened without a second factor.
	WaivedFor string `cbor:"110,keyasint,omitempty"`
	// Awaited is for the log alone. It is zero once that token is issued.
	Awaited AwaitedToken `cbor:"205,keyasint,omitzero"`
}

// Kinds of sessions. They are hashed and logged: never change one.
const (
	SessionSSO     = "sso"     // can obtain any number of ID tokens
	SessionPrompt  = "prompt"  // can obtain one ID token
	SessionAccount = "account" // can obtain no ID token
	SessionDesk    = "desk"    // can obtain no ID token
)

// Bounds of sessions.
const (
	// MaxSessions is how many session keys an account keeps. Sessions of the kind SessionPrompt have a separate limit
	// of the same size, so that they evict no others.
	MaxSessions       = 32
	MaxSessionMinutes = 24 * 60
	MaxPasswordMark   = 64
	maxSessionUses    = 2

	minuteInMilliseconds Time = 60 * 1000
	maxSessionLife            = MaxSessionMinutes * minuteInMilliseconds
)

// Sessions holds the sessions of one account. They are stored in a separate record, so that verifying a code doesn't
// read them.
type Sessions struct {
	List []Session `cbor:"1,keyasint,omitempty"` // oldest first
	// Replaced is empty below levelTokensPassOn. The oldest comes first.
	Replaced []ReplacedSession `cbor:"2,keyasint,omitempty"`
}

// SessionKeyID returns the id of a session key, which also depends on the kind of session. Package wire has the same
// function for front-ends.
func SessionKeyID(key ed25519.PublicKey, kind string) string {
	sum := sha256.Sum256(message.New("strongroom/session-key/v1", string(key), kind))
	return hex.EncodeToString(sum[:16])
}

// KeyID names the session's key.
func (x *Session) KeyID() string { return SessionKeyID(x.Key, x.Kind) }

// FindByKey returns the session whose key has this id, or nil if there is none. Don't write to the result.
func (l Sessions) FindByKey(keyID string) *Session {
	for i := range l.List {
		if l.List[i].KeyID() == keyID {
			return &l.List[i]
		}
	}
	return nil
}

// findByIDOrKey returns the session with this session id or key id, or nil if there is none.
func (l Sessions) findByIDOrKey(id string) *Session {
	if i := slices.IndexFunc(l.List, func(x Session) bool { return x.ID == id }); i >= 0 {
		return &l.List[i]
	}
	return l.FindByKey(id)
}

// ErasureTime returns when the leader erases the record of the sessions, or 0 if it is empty. That is a day after the
// last session expires, so that people who sign in daily cause no extra command.
func (l Sessions) ErasureTime() (at Time) {
	for i := range l.List {
		at = max(at, l.List[i].Expires+maxSessionLife)
	}
	return at
}

// IsSessionValid reports whether a session is still valid. No other code decides that. Whatever ends a proof changes
// its credential's generation: a suspension, a removal, a reset, a new password, a stricter policy, a restore. Only
// browsers and passes run out without a command.
func (s *State) IsSessionValid(policy Policy, session *Session, now Time) bool {
	if s == nil || session == nil {
		return false
	}
	now = max(now, s.Time)
	if session.WaivedFor != "" {
		return now < session.Expires && session.Generation == s.waiverGeneration(policy, session.WaivedFor, now)
	}
	if browser := s.Browser(session.Credential); browser != nil &&
		browser.TrustedUntil(policy.BrowserPolicy, now) == 0 {
		return false
	}
	if session.Credential == PassID && !s.Pass.IsOpen(now) {
		return false
	}
	return now < session.Expires && session.Generation != "" &&
		session.Generation == s.ProofGeneration(session.Credential)
}

// NeedsSessions reports whether Apply reads State.Sessions for this command.
func (c *Command) NeedsSessions(state *State) bool {
	return c.IssueToken != nil || c.EndSession != nil || c.Delete != nil || len(c.StepUpSignature) > 0 ||
		c.findRequestedSession(state) != nil
}

// editSessions returns the decision's editable list of sessions, which it copies from the former state on the first
// call.
func (d *Decision) editSessions(prev *State) *Sessions {
	if d.Sessions == nil {
		d.Sessions = &Sessions{List: slices.Clone(prev.Sessions.List), Replaced: prev.Sessions.Replaced}
		d.FormerSessionErasure = prev.Sessions.ErasureTime()
	}
	return d.Sessions
}

// updateSessions applies a decision's side effects on sessions: it drops them with the account, opens those that were
// requested, or keeps the acting session valid.
func (d *Decision) updateSessions(policy Policy, prev *State, cmd *Command) {
	switch {
	case policy.Level < levelSessions || prev == nil:
	case d.Erase:
		*d.editSessions(prev) = Sessions{}
	case d.Next == nil:
	case (d.Result.Outcome == Accepted || d.Result.Outcome == Waived) && cmd.findRequestedSession(prev) != nil:
		d.openSessions(policy, prev, cmd)
	default:
		d.keepActingSession(policy, prev, cmd)
	}
}
