package account

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"strconv"

	"strongroom.internal/cluster/audit"
)

// levelTokenStatements is the feature level from which the entry of an ID token has what an auditor needs to
// check the token.
const levelTokenStatements = 7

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

// listDetails returns the facts about an ID token that go into its log entry. The hashed account name and person id are
// those of the session's account, so a front-end can't pass off one person's session as another's.
func (t *TokenStatement) listDetails(prev *State, cmd *Command, session *Session) []string {
	encode := base64.RawURLEncoding.EncodeToString
	parts := []string{
		audit.DetailSessionKind + session.Kind,
		audit.DetailAuthTime + strconv.FormatInt(audit.LimitAuthTime(t.AuthTime, int64(session.Begun)/1000), 10),
		audit.DetailClaimsHash + encode(t.ClaimsHash),
		audit.DetailAccountHash + audit.HashTokenName(t.Salt, cmp.Or(t.Spelling, cmd.Account)),
	}
	if prev.Person.ID != "" {
		parts = append(parts, audit.DetailPersonHash+audit.HashTokenName(t.Salt, prev.Person.ID))
	}
	return append(parts, audit.DetailPublicKey+encode(t.PublicKey))
}
