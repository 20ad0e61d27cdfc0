package account

import (
	"crypto/sha256"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/hsm/message"
)

// IssueToken authorises one ID token, by using up the grant that a session has signed for it. Every node checks its
// signature.
type IssueToken struct {
	Grant    TokenGrant `cbor:"1,keyasint"`
	Verifier string     `cbor:"2,keyasint,omitempty"` // of PKCE
	Service  string     `cbor:"3,keyasint,omitempty"` // the client, as people know it

	Statement *TokenStatement `cbor:"4,keyasint,omitempty"` // nil below levelTokenStatements
	HasLogout bool            `cbor:"5,keyasint,omitempty"` // the client takes back-channel logouts; from LevelLogouts on
}

func (*IssueToken) operationName() string { return audit.OpIssueToken }

func (q *IssueToken) validate(v *validation) {
	grant := &q.Grant
	v.checkText("key id", grant.KeyID, 1, MaxID)
	v.checkText("id", grant.ID, 1, MaxID)
	v.checkText("client", grant.Client, 1, MaxText)
	v.checkText("nonce", grant.Nonce, 0, maxNonce)
	v.checkText("challenge", grant.Challenge, 0, MaxID)
	v.checkSignature(grant.Issued, grant.Signature)
	v.checkText("verifier", q.Verifier, 0, maxVerifier)
	v.checkText("service", q.Service, 0, MaxText)
	q.Statement.validate(v)
}

func (q *IssueToken) fingerprint() (kind uint8, about uint64) {
	return requestIssueToken, digest(string(q.Grant.Message()), string(q.Grant.Signature), q.Verifier)
}

// TokenGrant is a session's signed consent to one ID token.
type TokenGrant struct {
	KeyID     string `cbor:"1,keyasint"`
	ID        string `cbor:"2,keyasint"` // the token's jti
	Client    string `cbor:"3,keyasint"`
	Nonce     string `cbor:"4,keyasint,omitempty"`
	Challenge string `cbor:"5,keyasint,omitempty"` // of PKCE, with S256
	Issued    Time   `cbor:"6,keyasint"`
	Signature []byte `cbor:"7,keyasint"`
}

const maxNonce, maxVerifier = 256, 512

// Message is what the session's key signs. Package wire has the same function for front-ends, and tests its bytes.
func (g *TokenGrant) Message() []byte {
	return message.New("strongroom/token-grant/v1", g.KeyID, g.ID, g.Client, g.Nonce, g.Challenge, message.Uint64(uint64(g.Issued)))
}

// TokenStatement is what a front-end says about the ID token that it is about to sign. It only goes into the log.
type TokenStatement struct {
	Salt       string `cbor:"1,keyasint"` // the claim audit.ClaimSalt; it is never logged
	ClaimsHash []byte `cbor:"2,keyasint"`
	AuthTime   int64  `cbor:"3,keyasint"` // Unix seconds
	KeyID      string `cbor:"4,keyasint"`
	PublicKey  []byte `cbor:"5,keyasint"` // PKIX DER

	// Spelling is the name by which the request, and so the token, calls the account. The node sets it if it has folded
	// that name into another one.
	Spelling string `cbor:"6,keyasint,omitempty"`
}

const (
	minTokenSalt      = 22  // 128 bits in base64
	maxTokenPublicKey = 600 // enough for RSA-4096
)

// validate checks the lengths. t may be nil.
func (t *TokenStatement) validate(v *validation) {
	if t == nil {
		return
	}
	v.checkText("salt", t.Salt, minTokenSalt, MaxID)
	v.check(len(t.ClaimsHash) == sha256.Size, "hash of the claims", "must have 32 bytes")
	v.checkText("spelling", t.Spelling, 0, MaxAccount)
	v.checkText("kid", t.KeyID, 1, MaxID)
	v.check(len(t.PublicKey) > 0 && len(t.PublicKey) <= maxTokenPublicKey, "public key", "must have 1 to 600 bytes")
}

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

// Spend uses a ticket up. With Keep, it only reserves the ticket for its Holder. It needs feature level 4.
type Spend struct {
	Ticket Ticket `cbor:"1,keyasint"`
	Keep   bool   `cbor:"2,keyasint,omitempty"`
}

func (q *Spend) operationName() string {
	if q.Keep {
		return "hold-ticket"
	}
	return "spend-ticket"
}

func (q *Spend) validate(v *validation) {
	q.Ticket.validate(v)
	v.check(!q.Keep || len(q.Ticket.Holder) > 0, "keep", "needs a holder")
}

func (q *Spend) fingerprint() (kind uint8, about uint64) {
	return requestSpend, digest(q.operationName(), string(q.Ticket.ID), string(q.Ticket.Holder), message.Uint64(uint64(q.Ticket.Issued)))
}

func (*Spend) decidesAnyName() {}
