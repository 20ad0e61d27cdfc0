package machine

import "strongroom.internal/cluster/account"

// Remark is a text that an operator writes into the log for auditors.
type Remark struct {
	Text string `cbor:"1,keyasint"`
	// Acknowledges has the names of modules in software (SoftwareModule.Name) of which the status shall not warn any more.
	Acknowledges []string `cbor:"2,keyasint,omitempty"`
}

func (r *Remark) check(string) error { return checkModuleNames(r.Acknowledges) }

func (r *Remark) decide(tx Tx, _ account.Time) (result decision, err error) {
	result = decision{entryDraft: entryDraft{operation: "write-remark", detail: r.Text}, outcome: account.Done}
	if len(r.Acknowledges) > 0 {
		err = result.addAcknowledgements(tx, r.Acknowledges)
	}
	return result, err
}
