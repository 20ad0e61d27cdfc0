package account

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"
)

// BackupCodes are codes on paper, for a person who has lost their phone. Each works once. They are a factor while one is
// left. They need feature level 4.
type BackupCodes struct {
	Left     [][]byte `cbor:"1,keyasint,omitempty"` // their MACs under the pepper
	Added    Time     `cbor:"2,keyasint,omitempty"` // 0: the account has no set
	LastUsed Time     `cbor:"3,keyasint,omitempty"`

	Pepper uint32 `cbor:"120,keyasint,omitempty"` // the version of the pepper; 0: the first
}

// BackupCodesID is the id of an account's backup codes. All of them together are one credential.
const BackupCodesID = "backup-codes"

func (b *BackupCodes) validate(v *validation) {
	v.check(len(b.Left) <= BackupCodesInSet, "backup codes", "too many")
	for _, mac := range b.Left {
		v.check(len(mac) == MACSize, "backup code", "its MAC must have 32 bytes")
	}
	v.check(b.Added >= 0 && b.Added <= MaxTime && b.LastUsed >= 0 && b.LastUsed <= MaxTime,
		"backup codes", "their times are out of bounds")
}

// indexOfMAC finds the code with this MAC; -1: there is none. It always makes BackupCodesInSet comparisons.
func (b *BackupCodes) indexOfMAC(mac []byte) int {
	found := -1
	for i := range BackupCodesInSet {
		stored, there := decoyMAC[:], 0
		if i < len(b.Left) {
			stored, there = b.Left[i], 1
		}
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(stored, mac)&there, i, found)
	}
	return found
}

// removeBackupCodes removes the backup codes, and reports whether there were any. s is the new state.
func (s *State) removeBackupCodes() (had bool) {
	had, s.BackupCodes = s.BackupCodes.Added != 0, BackupCodes{}
	s.liftSuspensions(func(id string) bool { return id == BackupCodesID })
	return had
}

// Pass is a temporary pass: a few codes that officers give to somebody who has left their phone at home. A code is
// typed and submitted like a backup code, but can only sign in. The pass doesn't count as a factor, its sign-ins can't
// authorise changes (see State.Fresh), and issuing it revokes no credential. The zero value means that there is no
// pass.
//
// Whoever asks for the pass generates its codes. A command carries a hash of the code, called its proof, and the state
// stores the hash of that proof. So a node learns a code only when it is used, and each node can check it.
type Pass struct {
	Left     [][sha256.Size]byte `cbor:"1,keyasint,omitempty"`
	Added    Time                `cbor:"2,keyasint,omitempty"`
	From     Time                `cbor:"3,keyasint,omitempty"` // until then, it waits for a veto
	Expires  Time                `cbor:"4,keyasint,omitempty"`
	LastUsed Time                `cbor:"5,keyasint,omitempty"`
	// SignIns are the ids of the sign-ins that its codes have finished. Their sessions outlast State.SignIns.
	SignIns []string `cbor:"6,keyasint,omitempty"`
}

// PassID is the id of an account's temporary pass.
const PassID = "temporary-pass"

// Bounds of a temporary pass.
const (
	MaxPassCodes = 10
	MaxPassHours = 7 * 24
)

// IsSignInByPass reports whether a code of the account's temporary pass has finished this sign-in.
func (s *State) IsSignInByPass(signInID string) bool {
	return slices.Contains(s.Pass.SignIns, signInID)
}

func (s *State) validatePass(v *validation) {
	pass := &s.Pass
	v.check(len(pass.Left) <= MaxPassCodes && (pass.Added != 0 || len(pass.Left) == 0), "pass", "has too many codes")
	v.check(pass.Added >= 0 && pass.From >= pass.Added && pass.Expires >= pass.From &&
		pass.Expires <= MaxTime+MaxRecovery && pass.LastUsed >= 0,
		"pass", "its times are out of bounds")
	v.check(len(pass.SignIns) <= MaxPassCodes, "pass", "has too many sign-ins")
	v.check(!s.Phantom || pass.Added == 0, "phantom", "has a pass")
}

// IsOpen reports whether the pass has begun, or will after its wait, and hasn't expired.
func (x *Pass) IsOpen(at Time) bool { return at < x.Expires }

// HasCode reports whether proof, the hash of a code, belongs to an unused code of the pass.
func (x *Pass) HasCode(proof []byte) bool {
	return len(proof) > 0 && slices.Contains(x.Left, sha256.Sum256(proof))
}
