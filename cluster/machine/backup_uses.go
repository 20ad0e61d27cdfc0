package machine

import (
	"crypto/sha256"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// levelBackupEntries is the feature level from which the log has an entry for each backup that a node makes or opens.
const levelBackupEntries = 7

// BackupUse logs that a node's module derives a backup's encryption key, to make the backup or to check it. It changes
// no state.
type BackupUse struct {
	Made       account.Time      `cbor:"1,keyasint"`
	State      [sha256.Size]byte `cbor:"2,keyasint"`           // of what the members have signed
	KeyVersion uint32            `cbor:"3,keyasint,omitempty"` // of the wrapping key; 0: the binding key alone opens it

	IsOpened    bool `cbor:"4,keyasint,omitempty"` // the backup is decrypted for a check, and not made
	IsScheduled bool `cbor:"5,keyasint,omitempty"`
	// UsedAt is the time of the use by the node's clock, if the entry couldn't be written then. Otherwise, it is 0.
	UsedAt account.Time `cbor:"6,keyasint,omitempty"`
}

func (q *BackupUse) decide(tx Tx, _ account.Time) (decision, error) {
	entry := entryDraft{operation: "make-backup", key: hsm.KeyWrapping, version: q.KeyVersion, detail: q.describe()}
	if q.IsOpened {
		entry.operation = "open-backup"
	}
	if q.KeyVersion == 0 {
		entry.key = hsm.KeyBinding
	}

	if isKnown, err := (State{tx}).AtLeast(levelBackupEntries); err != nil || !isKnown {
		return decision{entryDraft: entry, outcome: account.RefusedByPolicy}, err
	}
	return decision{entryDraft: entry, outcome: account.Done}, nil
}

func (q *BackupUse) describe() string {
	cause := "on request"
	if q.IsScheduled {
		cause = "on schedule"
	}

	detail := fmt.Sprintf("%s, made %s, state sha256 %x", cause, rfc3339(q.Made), q.State)
	if q.UsedAt != 0 {
		detail = joinDetails(detail, "logged afterwards", "key used at "+rfc3339(q.UsedAt))
	}
	return detail
}
