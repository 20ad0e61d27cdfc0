package machine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// A restore forgets what was revoked after its backup. So a revocation makes the next backup due, and a restore
// repeats those that an export of the log has.

// LastRevocation returns the index in the log of the last command with an urgent revocation, or 0 if there was none.
func (s State) LastRevocation() (int64, error) { return readOrZero[int64](s, revocationRecord) }

// noteRevocation has a command record its index for LastRevocation, if one of its entries is an urgent revocation.
func noteRevocation(tx Tx, applied *Applied) error {
	if !slices.ContainsFunc(applied.Entries, (*audit.Entry).IsUrgentRevocation) {
		return nil
	}
	if isRecorded, err := (State{tx}).AtLeast(account.LevelSafeDefaults); err != nil || !isRecorded {
		return err
	}

	finish := applied.Finish
	applied.Finish = func(index int64) []byte {
		tx.Set([]byte(revocationRecord), Encode(index))
		return finish(index)
	}
	return nil
}

// Revocations are what a restore suspends again. Operators read the whole list, and sign its hash. The act has no
// names of accounts, because anybody who reaches a node's cluster port can read it. The restoring node suspends those
// with ordinary commands.
type Revocations struct {
	List    [sha256.Size]byte `cbor:"1,keyasint"` // of the list's text
	Count   int               `cbor:"2,keyasint"` // of its items
	Tenants []string          `cbor:"3,keyasint,omitempty"`
	Clients []string          `cbor:"4,keyasint,omitempty"` // SPIFFE IDs
}

// MaxRevokedClients bounds the clients and tenants in Revocations, so that the restore fits into a command.
const MaxRevokedClients = 200

func (r *Revocations) check() error {
	if r != nil && len(r.Tenants)+len(r.Clients) > MaxRevokedClients {
		return fmt.Errorf("a restore can suspend at most %d clients and tenants", MaxRevokedClients)
	}
	return nil
}

// textLines describes the revocations, which may be nil, for operators to sign.
func (r *Revocations) textLines() []string {
	if r == nil {
		return nil
	}

	lines := []string{fmt.Sprintf("revocations to repeat: %d, in a list with the SHA-256 %x", r.Count, r.List)}
	for _, tenant := range r.Tenants {
		lines = append(lines, "suspends the tenant: "+quoteASCII(tenant))
	}
	for _, identity := range r.Clients {
		lines = append(lines, "suspends the client: "+quoteASCII(identity))
	}
	return lines
}

// addSuspensions adds the suspensions of the tenants and the clients to a restore's decision. r may be nil.
func (r *Revocations) addSuspensions(tx Tx, now account.Time, restore *decision) error {
	if r == nil {
		return nil
	}

	var acts []kind
	for _, tenant := range r.Tenants {
		acts = append(acts, &SuspendTenant{Tenant: tenant})
	}
	for _, identity := range r.Clients {
		acts = append(acts, &SuspendClient{Identity: identity})
	}

	var failures error
	for _, act := range acts {
		suspension, err := act.decide(tx, now)
		failures = errors.Join(failures, err)
		if suspension.outcome != account.Done {
			continue
		}

		writeEarlier := restore.write
		restore.moreEntries = append(restore.moreEntries, suspension.entryDraft)
		restore.write = func() {
			writeEarlier()
			suspension.write()
		}
	}
	return failures
}
