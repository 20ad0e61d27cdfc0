package machine

import (
	"errors"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// ReadLog records that a node has handed out entries of the log, or names. It needs levelAuditDetails.
type ReadLog struct {
	Pseudonym string `cbor:"1,keyasint,omitempty"` // that was searched for
	Detail    string `cbor:"2,keyasint"`
}

func (q *ReadLog) check(string) error {
	if len(q.Pseudonym) > audit.MaxField || len(q.Detail) > audit.MaxDetail {
		return errors.New("the description of who read what in the log is too long for one log entry")
	}
	return nil
}

func (q *ReadLog) decide(Tx, account.Time) (decision, error) {
	return decision{entryDraft: entryDraft{operation: audit.OpReadLog, subject: q.Pseudonym, detail: q.Detail}, outcome: account.Done}, nil
}
