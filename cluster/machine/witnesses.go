package machine

import (
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// MaxWitnessLine bounds a witness's signature line, in bytes.
const MaxWitnessLine = 1024

// Witnesses reads the external witnesses that cosign checkpoints.
func (s State) Witnesses() ([]audit.Witness, error) {
	return readOrZero[[]audit.Witness](s, witnessesRecord)
}

// SetWitnesses is the act that replaces the list of witnesses.
type SetWitnesses struct {
	Witnesses []audit.Witness `cbor:"1,keyasint"`
}

func (w *SetWitnesses) textLines(state State) ([]string, error) {
	old, err := state.Witnesses()
	return append([]string{"act: set-witnesses"},
		Changes(map[string]any{"witnesses": old}, map[string]any{"witnesses": w.Witnesses})...), err
}

func (w *SetWitnesses) decide(tx Tx, _ account.Time) (decision, error) {
	return decision{
		entryDraft: entryDraft{operation: "set-log-witnesses", detail: jsonString(w.Witnesses)}, outcome: account.Done,
		write: func() { tx.Set([]byte(witnessesRecord), Encode(w.Witnesses)) },
	}, nil
}

// Cosign adds a witness's cosignature to a checkpoint.
type Cosign struct {
	Tree string `cbor:"1,keyasint"`
	Size int64  `cbor:"2,keyasint"`
	VKey string `cbor:"3,keyasint"`
	Line string `cbor:"4,keyasint"`
}

func (w *Cosign) apply(tx Tx, _ *LogCommand, info Cluster) (Applied, error) {
	checkpoint, known, err := readRecord[Checkpoint](tx, checkpointPrefix+w.Tree)
	if err != nil || !known || checkpoint.Size != w.Size {
		return Applied{}, err
	}
	witnesses, err := State{tx}.Witnesses()
	if err != nil || !slices.ContainsFunc(witnesses, func(a audit.Witness) bool { return a.VKey == w.VKey }) {
		return Applied{}, err
	}
	if len(w.Line) > MaxWitnessLine || audit.CheckLine(checkpoint.Text(info.TrustDomain), w.Line, w.VKey) != nil {
		return Applied{}, nil
	}
	checkpoint.Witnesses = slices.DeleteFunc(checkpoint.Witnesses, func(x Cosignature) bool { return x.VKey == w.VKey })
	checkpoint.Witnesses = append(checkpoint.Witnesses, Cosignature{VKey: w.VKey, Line: w.Line})
	tx.Set([]byte(checkpointPrefix+w.Tree), Encode(checkpoint))
	return Applied{}, nil
}
