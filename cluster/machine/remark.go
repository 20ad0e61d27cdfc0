package machine

import "strongroom.internal/cluster/account"

// Remark is a text that an operator writes into the log for auditors.
type Remark struct {
	Text string `cbor:"1,keyasint"`
}

func (r *Remark) decide(Tx, account.Time) (decision, error) {
	return decision{entryDraft: entryDraft{operation: "write-remark", detail: r.Text}, outcome: account.Done}, nil
}
