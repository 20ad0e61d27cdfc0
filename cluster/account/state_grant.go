package account

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"strongroom.internal/hsm/message"
)

// Grant lets a front-end do one thing once, such as set a new password. Its token is a MAC of a GrantMessage under the
// pepper. It is computed for each answer and never stored.
type Grant struct {
	Purpose GrantPurpose `cbor:"1,keyasint"`
	By      string       `cbor:"2,keyasint"` // the device or channel that proved who asks, or the recovery
	Random  []byte       `cbor:"3,keyasint"`
	Expires Time         `cbor:"4,keyasint"`
}

// GrantPurpose is what a grant is for.
type GrantPurpose uint8

// The purposes for which a front-end can get a single-use Grant.
const (
	InvalidGrant GrantPurpose = iota
	GrantReset                // to set a new password
	GrantRecovery
)

var grantNames = [...]string{"invalid", "password-reset", "recovery"}

// String is the purpose's name in a GrantMessage: never change one.
func (p GrantPurpose) String() string {
	if int(p) >= len(grantNames) {
		return grantNames[0]
	}
	return grantNames[p]
}

// Handle returns a short id of the grant, which is no secret, for a command's Result. So a request that is repeated
// gets the token of its own grant, or none.
func (g *Grant) Handle() string {
	sum := sha256.Sum256(message.New("strongroom/grant-handle/v1", string(g.Random)))
	return hex.EncodeToString(sum[:8])
}

func (g *Grant) validate(v *validation) {
	v.check(g.Purpose > InvalidGrant && int(g.Purpose) < len(grantNames), "grant", "its purpose is not known")
	v.checkText("grant", g.By, 1, MaxChannel)
	v.check(len(g.Random) == GrantSize, "grant", "must have 16 bytes")
	v.check(g.Expires > 0 && g.Expires <= MaxTime+GrantLife, "grant", "its time is out of bounds")
}

func (a *Access) findGrant(purpose GrantPurpose) *Grant {
	if i := slices.IndexFunc(a.Grants, func(g Grant) bool { return g.Purpose == purpose }); i >= 0 {
		return &a.Grants[i]
	}
	return nil
}

// issueGrant adds a grant, in place of an earlier one for the same purpose, and returns its handle. s is the new state.
func (s *State) issueGrant(purpose GrantPurpose, by string, random []byte) string {
	s.revokeGrant(purpose)
	grant := Grant{Purpose: purpose, By: by, Random: random, Expires: s.Time + GrantLife}
	s.Access.Grants = append(s.Access.Grants, grant)
	return grant.Handle()
}

// revokeGrant removes the grant of a purpose. s is the new state.
func (s *State) revokeGrant(purpose GrantPurpose) {
	s.Access.Grants = slices.DeleteFunc(slices.Clone(s.Access.Grants), func(g Grant) bool {
		return g.Purpose == purpose
	})
	if len(s.Access.Grants) == 0 {
		s.Access.Grants = nil
	}
}
