package wire

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"time"
)

// Kinds of sessions.
const (
	SessionSSO     = "sso"
	SessionPrompt  = "prompt"
	SessionAccount = "account"
	SessionDesk    = "desk"
)

// AllSessions replaces an id, to end all sessions of an account.
const AllSessions = "all"

// NewSession ties a sign-in to a key that only the user's browser keeps. The accepted proof then opens the sessions, and the sign-in
// is a step-up only with that key's signature. "Sessions in the cluster" in api-reference.md has the signed bytes.
type NewSession struct {
	// A new Ed25519 public key, 32 bytes.
	Key []byte `json:"key" maxLength:"44"`
	// The sessions to open, each of another kind.
	Uses []SessionUse `json:"uses,omitzero" maxItems:"2"`
	// Your own mark of the password that you have checked, such as the time when it was set. Never a hash of it.
	PasswordMark string `json:"password_mark,omitzero" maxLength:"64"`
}

// SessionUse is a session that a proof opens.
type SessionUse struct {
	// sso: gives ID tokens. prompt: gives one, and isn't listed. account, desk: give none.
	Kind string `json:"kind" enum:"sso,prompt,account,desk"`
	// For how long after the proof it counts.
	Minutes int `json:"minutes" minimum:"1" maximum:"1440" example:"600"`
	// The id or key_id of a session that gets this proof too. If that was ended, nothing is opened. It still ends within 24 hours of
	// its beginning.
	Continues string `json:"continues,omitzero" maxLength:"64"`
}

// Session is an accepted proof that the holder of a key can keep using.
type Session struct {
	// A session that was continued is listed once for each key, with the same id.
	ID    string `json:"id" example:"9c1f6e0b7a5d4c3e8f2a1b0c9d8e7f60"`
	KeyID string `json:"key_id" example:"9c1f6e0b7a5d4c3e8f2a1b0c9d8e7f60"`
	Kind  string `json:"kind" enum:"sso,prompt,account,desk"`
	// The authentication method. new_passkey: one that still counts as a code. New values can be added.
	Method     string `json:"method" enum:"passkey,new_passkey,otp,sms,tel,backup_code,browser,device,waived"`
	Credential string `json:"credential" example:"c4tq7m2zyh5wn8kd"`
	// The index of the proof's entry in the audit log.
	Entry        int64     `json:"entry" example:"4711"`
	BegunAt      time.Time `json:"begun_at"`
	ExpiresAt    time.Time `json:"expires_at"`
	PasswordMark string    `json:"password_mark,omitzero"`
	// The name in the sign-in's device.
	Browser string `json:"browser,omitzero" example:"Firefox on Linux"`
	// About where the sign-in came from.
	Place string `json:"place,omitzero" example:"Zürich, Switzerland"`
}

// TokenRequest redeems a grant, or asks about one that was redeemed.
type TokenRequest struct {
	Grant TokenGrant `json:"grant"`
	// The code_verifier of PKCE, if the grant has a challenge.
	Verifier Secret `json:"verifier,omitzero" maxLength:"512"`
	// The application, as users know it.
	Service string `json:"service,omitzero" maxLength:"128" example:"Wiki"`
	// Only ask whether the grant's token still counts, as for userinfo. Nothing is spent or logged.
	Confirm bool `json:"confirm,omitzero"`
	// Lets auditors check the token.
	Statement *TokenStatement `json:"statement,omitzero"`
	// The client takes back-channel logouts. The token's sid must then be the session's id, a dot and the grant's id.
	BackChannelLogout bool `json:"backchannel_logout,omitzero"`
}

// TokenStatement describes the ID token that you are about to sign, for the log.
// "Sessions in the cluster" in api-reference.md has the hashed bytes.
type TokenStatement struct {
	// The claim strongroom_salt. Draw at least 128 random bits for each token. It isn't logged.
	Salt string `json:"salt" minLength:"22" maxLength:"64"`
	// SHA-256 of the claims.
	ClaimsHash []byte `json:"claims_hash" maxLength:"44"`
	// The claim auth_time. If it is more than 300 seconds after the session's begun_at, put begun_at into the token.
	AuthTime int64 `json:"auth_time"`
	// The kid of the token's header.
	KeyID string `json:"kid" minLength:"1" maxLength:"64"`
	// The key that verifies the token, as PKIX DER: RSA for RS256, or P-256 for ES256.
	PublicKey []byte `json:"public_key" maxLength:"800"`
}

// TokenGrant is a session's signed consent to one ID token.
type TokenGrant struct {
	// The session's key.
	KeyID string `json:"key_id" minLength:"1" maxLength:"64"`
	// The token's jti. Draw it at random.
	ID string `json:"id" minLength:"1" maxLength:"64"`
	// The client_id.
	Client string `json:"client" minLength:"1" maxLength:"128" example:"wiki"`
	Nonce  string `json:"nonce,omitzero" maxLength:"256"`
	// The code_challenge of PKCE, with S256.
	Challenge string `json:"challenge,omitzero" maxLength:"64"`
	// When you made it, in Unix milliseconds. It is spent once 32 newer ones of its key were redeemed. Limit its life yourself.
	TimeMS int64 `json:"time_ms" minimum:"1" maximum:"253402300799999"`
	// Ed25519.
	Signature []byte `json:"signature" maxLength:"88"`
}

// Message is what the session's key signs.
func (g *TokenGrant) Message() []byte {
	issued := binary.BigEndian.AppendUint64(nil, uint64(g.TimeMS))
	return joinWithLengths("strongroom/token-grant/v1", g.KeyID, g.ID, g.Client, g.Nonce, g.Challenge, string(issued))
}

// SessionKeyID computes the key_id of a key in one kind of session.
func SessionKeyID(key ed25519.PublicKey, kind string) string {
	sum := sha256.Sum256(joinWithLengths("strongroom/session-key/v1", string(key), kind))
	return hex.EncodeToString(sum[:16])
}

// SignStepUp returns the header Step-Up for a sign-in that was begun with this key.
func SignStepUp(key ed25519.PrivateKey, signIn string) string {
	return signIn + ":" + base64.RawURLEncoding.EncodeToString(ed25519.Sign(key, joinWithLengths("strongroom/step-up/v1", signIn)))
}

// FindSession returns the session of a key; nil if it doesn't count.
func (a *Account) FindSession(keyID string) *Session {
	for i := range a.Sessions {
		if a.Sessions[i].KeyID == keyID {
			return &a.Sessions[i]
		}
	}
	return nil
}

// DistinctSessions lists each session once, with its newest proof, the newest first.
func (a *Account) DistinctSessions() (sessions []Session) {
	isListed := map[string]bool{}
	for i := len(a.Sessions) - 1; i >= 0; i-- {
		if s := a.Sessions[i]; !isListed[s.ID] {
			isListed[s.ID] = true
			sessions = append(sessions, s)
		}
	}
	return sessions
}

// joinWithLengths writes each part after its length in four bytes, high byte first.
func joinWithLengths(parts ...string) (joined []byte) {
	for _, part := range parts {
		joined = append(binary.BigEndian.AppendUint32(joined, uint32(len(part))), part...)
	}
	return joined
}
