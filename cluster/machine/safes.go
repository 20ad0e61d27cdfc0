package machine

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// SafeStatement is what a safe (an offline HSM that holds the wrapping keys) has signed about itself: its keys, and the
// operators that it trusts. The cluster keeps the newest statement of each safe, so that each backup contains a list of
// operators that the safe has signed.
type SafeStatement struct {
	Safe   []byte         `cbor:"1,keyasint"` // the key with which it signs, PKIX DER
	Name   string         `cbor:"2,keyasint"` // of its folder, for people
	Time   account.Time   `cbor:"3,keyasint"` // by the clock of the safe's machine
	Keys   []hsm.KeyCheck `cbor:"4,keyasint"`
	Roster Roster         `cbor:"5,keyasint"`
	Epoch  uint32         `cbor:"8,keyasint,omitempty"` // the newest that it knows; its next restore gets a higher one
	// LacksApprovalKey says that the safe is a TPM whose private approval key is missing or damaged.
	LacksApprovalKey bool `cbor:"9,keyasint,omitempty"`
	// Recipients are the keys of each RecoveryRecipient for which its folder has a seed.
	Recipients [][]byte `cbor:"10,keyasint,omitempty"`

	Signature []byte `cbor:"6,keyasint"` // over Text
	// Voucher is the signature over VoucherText by the safe from which this one has got its keys. Without it, anybody
	// could call a key pair a second safe. The safe that operators have approved needs none.
	Voucher []byte `cbor:"7,keyasint,omitempty"`
}

// Bounds of what the cluster keeps about safes.
const (
	MaxSafes    = 16 // more push out the one that has reported longest ago
	MaxSafeName = 64 // bytes

	maxSafeStatement = 16 << 10 // bytes
)

// Text returns the statement in the form that the safe signs.
func (q *SafeStatement) Text(cluster string) string {
	return fmt.Sprintf("strongroom safe statement v1\ncluster: %s\nname: %s\ntime: %d\n"+
		"keys: SHA-256 %x\nroster: SHA-256 %x\nepoch: %d\nlacks its approval key: %t\nrecovery recipients: %x\n",
		cluster, quoteASCII(q.Name), q.Time, sha256.Sum256(Encode(q.Keys)), sha256.Sum256(Encode(q.Roster)),
		q.Epoch, q.LacksApprovalKey, q.Recipients)
}

// VoucherText returns the text with which another safe vouches for this one, after copying its keys to it.
func (q *SafeStatement) VoucherText(cluster string) string {
	return fmt.Sprintf("strongroom safe voucher v1\ncluster: %s\nsafe: key SHA-256 %x\nwrapping key: version %d\n",
		cluster, sha256.Sum256(q.Safe), q.newestVersion())
}

// IsSigned reports whether the safe has signed the statement for this cluster.
func (q *SafeStatement) IsSigned(cluster string) bool {
	return Signed(q.Safe, q.Text(cluster), q.Signature)
}

// Versions lists the safe's versions of the wrapping key.
func (q *SafeStatement) Versions() (versions []uint32) {
	for _, check := range q.Keys {
		if check.Name == hsm.KeyWrapping {
			versions = append(versions, check.Version)
		}
	}
	return versions
}

func (q *SafeStatement) newestVersion() uint32 { return slices.Max(append(q.Versions(), 0)) }

// IsNewerThan reports whether q is later than other, where both are statements of the same safe (offline HSM). It
// compares the versions of the wrapping key, of the operators and of the epoch first. The times come last, because the
// offline machine that runs a safe may have no clock.
func (q *SafeStatement) IsNewerThan(other *SafeStatement) bool {
	return cmp.Or(
		cmp.Compare(q.newestVersion(), other.newestVersion()),
		cmp.Compare(q.Roster.Number, other.Roster.Number),
		cmp.Compare(q.Epoch, other.Epoch),
		cmp.Compare(q.Time, other.Time),
	) > 0
}

func (q *SafeStatement) hasSameFacts(other *SafeStatement) bool {
	return hsm.SameChecks(q.Keys, other.Keys) && q.Roster.Equal(&other.Roster) && q.Epoch == other.Epoch &&
		q.LacksApprovalKey == other.LacksApprovalKey && slices.EqualFunc(q.Recipients, other.Recipients, bytes.Equal)
}

func (q *SafeStatement) isTrustedBy(approved []byte, cluster string) bool {
	return bytes.Equal(q.Safe, approved) || Signed(approved, q.VoucherText(cluster), q.Voucher)
}

// FindStatement returns the statement of the safe with this key, or nil if there is none.
func FindStatement(all []SafeStatement, safe []byte) *SafeStatement {
	for i := range all {
		if bytes.Equal(all[i].Safe, safe) {
			return &all[i]
		}
	}
	return nil
}

// SafeStatements returns what each trusted safe (offline HSM) has last signed about itself. Trusted are the safe that
// operators have approved, and the safes that it has vouched for.
func (s State) SafeStatements() ([]SafeStatement, error) {
	all, errAll := readOrZero[[]SafeStatement](s, safesRecord)
	info, _, errInfo := s.Cluster()
	approved, errSafe := s.Safe()

	all = slices.DeleteFunc(all, func(q SafeStatement) bool { return !q.isTrustedBy(approved, info.ID) })
	return all, errors.Join(errAll, errInfo, errSafe)
}

// SafeHistory is what a safe (an offline HSM) needs to learn the cluster's changes since it was last used. The safe
// relies only on the parts that operators or safes have signed.
type SafeHistory struct {
	Changes    [][]byte        `cbor:"1,keyasint,omitempty"` // of the operators, for Roster.FollowChanges
	Statements []SafeStatement `cbor:"2,keyasint,omitempty"`
	Restore    *Proposal       `cbor:"3,keyasint,omitempty"` // the order of the present epoch; nil before any restore

	RecoveryKeys RecoveryKeys `cbor:"4,keyasint"` // only tells the safe whether there is work
}

// SafeHistory returns what a safe (an offline HSM) needs to learn the cluster's changes since it was last used.
func (s State) SafeHistory() (SafeHistory, error) {
	changes, errChanges := s.RosterChanges()
	statements, errStatements := s.SafeStatements()
	epoch, errEpoch := s.Epoch()
	order, isRestored, errOrder := s.readOrder((&BeginEpoch{Number: epoch.Number}).orderName(0))
	keys, errKeys := s.RecoveryKeys()

	history := SafeHistory{Changes: changes, Statements: statements, RecoveryKeys: keys}
	if isRestored {
		history.Restore = &order
	}
	return history, errors.Join(errChanges, errStatements, errEpoch, errOrder, errKeys)
}

func (q *SafeStatement) check(string) error {
	if len(q.Name) > MaxSafeName || len(Encode(q)) > maxSafeStatement {
		return errors.New("the signed self-description of a safe (an offline module), or the name in it, is too long")
	}
	return nil
}

// Outcome returns the outcome that committing this statement of a safe (an offline HSM) would have, such as Done if it
// would be stored. It is Exists if the statement is no newer than the stored one, or has the same facts.
func (q *SafeStatement) Outcome(state State) (account.Outcome, error) {
	isKnown, errLevel := state.AtLeast(LevelDrills)
	info, _, errInfo := state.Cluster()
	approved, errSafe := state.Safe()
	roster, _, errRoster := state.Roster()
	wrapping, errWrapping := state.Wrapping()
	all, errAll := state.SafeStatements()
	err := errors.Join(errLevel, errInfo, errSafe, errRoster, errWrapping, errAll)

	old := FindStatement(all, q.Safe)
	switch {
	case err != nil || !isKnown || q.check("") != nil:
		return account.RefusedByPolicy, err
	case !q.IsSigned(info.ID) || !q.isTrustedBy(approved, info.ID):
		return account.BadSignature, nil
	case q.Roster.Number > roster.Number || q.newestVersion() > wrapping.Newest(): // a restore has lost that history
		return account.Conflict, nil
	case old != nil && (!q.IsNewerThan(old) || q.hasSameFacts(old)):
		return account.Exists, nil
	}
	return account.Done, nil
}

func (q *SafeStatement) decide(tx Tx, _ account.Time) (result decision, err error) {
	result.operation = "report-safe"
	if result.outcome, err = q.Outcome(State{tx}); err != nil || result.outcome != account.Done {
		return result, err
	}

	all, err := State{tx}.SafeStatements()
	all = append(slices.DeleteFunc(all, func(old SafeStatement) bool { return bytes.Equal(old.Safe, q.Safe) }), *q)

	result.detail = fmt.Sprintf("key sha256 %x, versions %v, roster %d, epoch %d",
		sha256.Sum256(q.Safe), q.Versions(), q.Roster.Number, q.Epoch)
	result.write = func() { tx.Set([]byte(safesRecord), Encode(all[max(0, len(all)-MaxSafes):])) }
	return result, err
}
