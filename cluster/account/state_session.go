package account

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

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

// add appends a session. At the limit, it first drops the oldest one. Sessions of the kind SessionPrompt are counted
// separately from the others.
func (l *Sessions) add(session Session) {
	isRival := func(other Session) bool { return (other.Kind == SessionPrompt) == (session.Kind == SessionPrompt) }
	if rivals := len(l.List) - len(copyWithout(l.List, isRival)); rivals >= MaxSessions {
		oldest := slices.IndexFunc(l.List, isRival)
		l.List = slices.Delete(l.List, oldest, oldest+1)
	}
	l.List = append(l.List, session)
}

// NewSession asks for a sign-in to open sessions that are bound to a key. The command that accepts the proof opens the
// session. Otherwise, any client of the tenant could adopt somebody's finished sign-in.
type NewSession struct {
	Key          []byte       `cbor:"1,keyasint"`
	Uses         []SessionUse `cbor:"2,keyasint,omitempty"` // none: the key only signs for step-ups
	PasswordMark string       `cbor:"3,keyasint,omitempty"`
	Browser      string       `cbor:"4,keyasint,omitempty"`
	Place        string       `cbor:"5,keyasint,omitempty"`
}

// SessionUse gives the kind and the lifetime of one session that a successful sign-in is to open.
type SessionUse struct {
	Kind    string `cbor:"1,keyasint"`
	Minutes uint16 `cbor:"2,keyasint"`
	// Continues is the id of a session of this kind, or of one of its keys. If that was ended, the proof opens none.
	Continues string `cbor:"3,keyasint,omitempty"`
}

// validate checks the key, the uses and the lengths of the texts. q may be nil.
func (q *NewSession) validate(v *validation) {
	if q == nil {
		return
	}
	v.check(len(q.Key) == ed25519.PublicKeySize, "session", "its key must have 32 bytes")
	v.check(len(q.Uses) <= maxSessionUses, "session", "can have at most two uses")
	for i, use := range q.Uses {
		v.check(slices.Contains([]string{SessionSSO, SessionPrompt, SessionAccount, SessionDesk}, use.Kind), "session", "its kind is not known")
		v.check(i == 0 || use.Kind != q.Uses[0].Kind, "session", "has two uses of the same kind")
		v.check(use.Minutes >= 1 && use.Minutes <= MaxSessionMinutes, "session", "must last 1 to 1440 minutes")
		v.checkText("session to continue", use.Continues, 0, MaxID)
	}
	v.checkText("password mark", q.PasswordMark, 0, MaxPasswordMark)
	v.checkText("browser", q.Browser, 0, MaxText)
	v.checkText("place", q.Place, 0, MaxText)
}

// encodeForChallenge encodes the requested session's key and kinds for the challenge that a passkey signs. It returns
// nil if q is nil.
func (q *NewSession) encodeForChallenge() []byte {
	if q == nil {
		return nil
	}
	var kinds []string
	for _, use := range q.Uses {
		kinds = append(kinds, use.Kind)
	}
	return message.New("session", string(q.Key), strings.Join(kinds, " "))
}

// addToFingerprint mixes the requested session into a request's fingerprint. If q is nil, it returns about unchanged.
func (q *NewSession) addToFingerprint(about uint64) uint64 {
	if q == nil {
		return about
	}
	return digest(message.Uint64(about), string(q.encodeForChallenge()))
}

// ReplacedSession is a key of a single sign-on session whose user has signed in again in the same browser. It can only
// confirm the grants that it has redeemed. It keeps its own proof and its own expiry, so that its tokens gain nothing
// from the later sign-in.
type ReplacedSession struct {
	Session   Session `cbor:"1,keyasint"`
	Successor string  `cbor:"2,keyasint"` // the id of the browser's newest session
}

// maxReplacedSessions is how many keys of replaced sessions an account keeps. A further one ends the tokens of the
// oldest.
const maxReplacedSessions = 128

// isReplaced reports whether the session with this id was replaced, and is still stored.
func (l Sessions) isReplaced(id string) bool {
	return slices.ContainsFunc(l.Replaced, func(x ReplacedSession) bool { return x.Session.ID == id })
}

// RedeemedGrants remembers which signed requests for ID tokens (TokenGrant) one session key has used, to detect
// replays. A full list forgets its oldest grant. From then on, a grant that isn't in the list is refused unless it was
// issued after the forgotten one. The times of issue are the front-end's, and are only compared with each other,
// because its clock may be wrong.
type RedeemedGrants struct {
	List      []RedeemedGrant `cbor:"1,keyasint,omitempty"` // sorted by Issued
	Forgotten Time            `cbor:"2,keyasint,omitempty"`
	Reused    Time            `cbor:"3,keyasint,omitempty"` // Issued of the newest replayed grant, even a forgotten one
}

// RedeemedGrant records that a session's signed consent to an ID token (a TokenGrant) was used, to detect replays.
type RedeemedGrant struct {
	Digest   uint64 `cbor:"1,keyasint"` // of its id
	Issued   Time   `cbor:"2,keyasint"`
	IsReused bool   `cbor:"3,keyasint,omitempty"`
}

// maxRedeemedGrants is how many redeemed grants a session key remembers. It is enough for a browser that opens 30
// protected pages at once.
const maxRedeemedGrants = 32

// AwaitedToken names the application for which a new session is expected to get its first ID token, and until when. The
// log counts that token and the second factor before it as one sign-in.
type AwaitedToken struct {
	Application string `cbor:"1,keyasint,omitempty"`
	Until       Time   `cbor:"2,keyasint,omitempty"`
}

// ApplicationSessions records where an account has signed in with ID tokens. It is stored beside the account. Nothing
// in it expires, because nobody here knows how long an application keeps a session. SESSIONS.md has the design.
type ApplicationSessions struct {
	List        []ApplicationSession     `cbor:"1,keyasint,omitempty"` // oldest first
	Unreachable []UnreachableApplication `cbor:"2,keyasint,omitempty"` // oldest first
}

// Bounds of one account's ApplicationSessions.
const (
	maxApplicationSessions    = 128
	maxSessionsPerApplication = 16
	maxUnreachable            = 128
	unreachableShownFor       = 30 * dayLength
)

// ApplicationSession is the session that a client with back-channel logout has opened with one ID token.
type ApplicationSession struct {
	Client     string `cbor:"1,keyasint"`
	SID        string `cbor:"2,keyasint"`
	Session    string `cbor:"3,keyasint"` // the id of the Session whose sign-out ends it
	Credential string `cbor:"4,keyasint"`
	Issued     Time   `cbor:"5,keyasint"`
}

// UnreachableApplication is a client without back-channel logout that got an ID token.
type UnreachableApplication struct {
	Name     string `cbor:"1,keyasint"`
	LastUsed Time   `cbor:"2,keyasint"`
}

// ListUnreachable returns the names of the recently used applications that get no logouts, the most recent first.
func (l ApplicationSessions) ListUnreachable(now Time) (names []string) {
	for _, application := range slices.Backward(l.Unreachable) {
		if now < application.LastUsed+unreachableShownFor {
			names = append(names, application.Name)
		}
	}
	return names
}

// ApplicationChange is the effect of a command on an account's ApplicationSessions.
type ApplicationChange struct {
	Next    ApplicationSessions
	Logouts []ApplicationSession // those that have left the list
	Level   uint32               // the feature level, for whoever stores them
}
