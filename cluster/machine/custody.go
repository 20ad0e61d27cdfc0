package machine

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// LevelCustody is the feature level from which the cluster records who has each safe.
const LevelCustody = account.LevelSafeDefaults

// Custodians are the operators who have a safe. Both are empty if nobody was named, and the same if one person has all.
type Custodians struct {
	Keeper string `cbor:"1,keyasint,omitempty"` // has the folder and the hardware
	Holder string `cbor:"2,keyasint,omitempty"` // knows the secrets
}

// IsSingle reports whether one person has both the safe and its secrets.
func (c Custodians) IsSingle() bool { return c.Keeper != "" && c.Keeper == c.Holder }

// ListLeavers returns the custodians who aren't operators any more.
func (c Custodians) ListLeavers(roster *Roster) []string {
	return slices.DeleteFunc(slices.Compact([]string{c.Keeper, c.Holder}), func(name string) bool {
		return name == "" || roster.Operator(name) != nil
	})
}

// Custody says who has a safe, and which secrets open it. That safe signs it, or the approved one from which it was copied.
type Custody struct {
	Safe       []byte       `cbor:"1,keyasint"` // its key, PKIX DER
	Time       account.Time `cbor:"2,keyasint"` // later than that of the record before
	Custodians Custodians   `cbor:"3,keyasint"`
	// Renewals counts how often the secrets were replaced. A copy takes the number of its source.
	Renewals uint32 `cbor:"4,keyasint,omitempty"`
	// Passphrase is the SHA-256 of the encrypted approval key, which changes with the passphrase. An HSM has none.
	Passphrase []byte `cbor:"5,keyasint,omitempty"`

	Signature []byte `cbor:"6,keyasint"` // over Text
}

// maxCustody bounds an encoded Custody, in bytes.
const maxCustody = 2048

// Text returns what a safe signs.
func (q *Custody) Text(cluster string) string {
	return fmt.Sprintf("strongroom safe custody v1\ncluster: %s\nsafe: %x\ntime: %d\nkeeper: %s\nholder: %s\n"+
		"renewals: %d\napproval key: %x\n",
		cluster, q.Safe, q.Time, quoteASCII(q.Custodians.Keeper), quoteASCII(q.Custodians.Holder), q.Renewals, q.Passphrase)
}

// HasSecretsOf reports whether a copy has the present secrets of its source. Either may be nil, if nothing is known of it.
func (q *Custody) HasSecretsOf(source *Custody) bool {
	if source == nil {
		return true
	}
	if q == nil {
		return source.Renewals == 0
	}
	return q.Renewals == source.Renewals && bytes.Equal(q.Passphrase, source.Passphrase)
}

// FindCustody returns the record of the safe with this key, or nil if there is none.
func FindCustody(all []Custody, safe []byte) *Custody {
	for i := range all {
		if bytes.Equal(all[i].Safe, safe) {
			return &all[i]
		}
	}
	return nil
}

// CustodyRecord is what the cluster knows about who has its safes.
type CustodyRecord struct {
	Safes []Custody `cbor:"1,keyasint,omitempty"`
	// SingleCustodians has the newest version of the wrapping key that each former single custodian could have copied.
	// New secrets don't take that back.
	SingleCustodians []SingleCustodian `cbor:"2,keyasint,omitempty"`
}

// SingleCustodian is somebody who has had both a safe and its secrets.
type SingleCustodian struct {
	Name    string `cbor:"1,keyasint"`
	Version uint32 `cbor:"2,keyasint"`
}

// CustodyRecord returns the zero value for a cluster whose safes are older than LevelCustody.
func (s State) CustodyRecord() (CustodyRecord, error) {
	return readOrZero[CustodyRecord](s, custodyRecord)
}

func (q *Custody) check(string) error {
	isName := func(name string) bool { return name == "" || isValidOperatorName(name) }
	if !isName(q.Custodians.Keeper) || !isName(q.Custodians.Holder) || len(Encode(q)) > maxCustody {
		return errors.New("the record of who has a safe is too long, or names no operator")
	}
	return nil
}

// Outcome is Done if the record would be stored, and Exists if it is no newer than the stored one.
func (q *Custody) Outcome(state State) (account.Outcome, error) {
	isKnown, errLevel := state.AtLeast(LevelCustody)
	info, _, errInfo := state.Cluster()
	approved, errSafe := state.Safe()
	safes, errSafes := state.SafeStatements()
	record, errRecord := state.CustodyRecord()
	if err := errors.Join(errLevel, errInfo, errSafe, errSafes, errRecord); err != nil || !isKnown || q.check("") != nil {
		return account.RefusedByPolicy, err
	}

	text, old := q.Text(info.ID), FindCustody(record.Safes, q.Safe)
	isOfKnownSafe := FindStatement(safes, q.Safe) != nil && Signed(q.Safe, text, q.Signature)
	switch {
	case !isOfKnownSafe && !Signed(approved, text, q.Signature):
		return account.BadSignature, nil
	case old != nil && q.Time <= old.Time:
		return account.Exists, nil
	}
	return account.Done, nil
}

func (q *Custody) decide(tx Tx, _ account.Time) (result decision, err error) {
	state := State{tx}
	result.operation = "report-safe"
	if result.outcome, err = q.Outcome(state); err != nil || result.outcome != account.Done {
		return result, err
	}
	record, errRecord := state.CustodyRecord()
	wrapping, errWrapping := state.Wrapping()

	if old := FindCustody(record.Safes, q.Safe); old != nil && old.Custodians.IsSingle() && old.Custodians != q.Custodians {
		name := old.Custodians.Keeper
		others := slices.DeleteFunc(record.SingleCustodians, func(c SingleCustodian) bool { return c.Name == name })
		record.SingleCustodians = append(others[max(0, len(others)+1-MaxSafes):], SingleCustodian{name, wrapping.Newest()})
	}
	others := slices.DeleteFunc(record.Safes, func(old Custody) bool { return bytes.Equal(old.Safe, q.Safe) })
	record.Safes = append(others[max(0, len(others)+1-MaxSafes):], *q)

	result.detail = fmt.Sprintf("key sha256 %x, kept by %q, secrets held by %q, renewed %d times",
		sha256.Sum256(q.Safe), q.Custodians.Keeper, q.Custodians.Holder, q.Renewals)
	result.write = func() { tx.Set([]byte(custodyRecord), Encode(record)) }
	return result, errors.Join(errRecord, errWrapping)
}
