package machine

import (
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
)

// Retention is the policy that says when log entries may be pruned (C2SP tlog-tiles, "Retention Policies"). The zero
// value forbids all pruning.
type Retention struct {
	// KeepDays is for how many days an entry must be kept on the nodes; 0: for ever.
	KeepDays int `cbor:"1,keyasint,omitempty" json:"keep_days"`
}

// maxKeepDays bounds Retention.KeepDays: a hundred years.
const maxKeepDays = 36_525

// Validate reports what is wrong with the policy.
func (r Retention) Validate() error {
	if r.KeepDays < 0 || r.KeepDays > maxKeepDays {
		return fmt.Errorf("keep_days: must be 0 (keep the log for ever), or a number of days up to %d", maxKeepDays)
	}
	return nil
}

// Retention returns the policy that says how long log entries must be kept.
func (s State) Retention() (Retention, error) { return readOrZero[Retention](s, retentionRecord) }

// SetRetention replaces the log's retention policy. Automatic deletion follows the new number of days.
type SetRetention struct {
	Retention Retention `cbor:"1,keyasint"`
}

// endsDeletion reports whether the act turns automatic deletion off, and so forgets the keepers and any stop.
func (r *SetRetention) endsDeletion(state State) (bool, error) {
	keepsDeletion, err := state.AtLeast(levelRetentionKeepsDeletion)
	return !keepsDeletion || r.Retention.KeepDays == 0, err
}

func (r *SetRetention) textLines(state State) ([]string, error) {
	old, errRetention := state.Retention()
	_, deletionState, errDeletion := state.Deletion()
	endsDeletion, errLevel := r.endsDeletion(state)
	hold, errHold := state.describeHold()

	lines := append([]string{"act: set-retention"}, Changes(old, r.Retention)...)
	switch {
	case deletionState == DeletionOff:
	case endsDeletion:
		lines = append(lines, fmt.Sprintf("automatic deletion: %s -> %s", deletionState, DeletionOff))
	case deletionState == DeletionOn:
		lines = append(lines, "automatic deletion: stays on", deletionEffectLine)
	default:
		lines = append(lines, fmt.Sprintf("automatic deletion: stays %s", deletionState))
	}
	return append(lines, hold...), errors.Join(errRetention, errDeletion, errLevel, errHold)
}

func (r *SetRetention) check(string) error { return r.Retention.Validate() }

func (r *SetRetention) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: "set-log-retention", detail: jsonString(r.Retention)}, outcome: account.Done,
	}
	deletion, state, errDeletion := State{tx}.Deletion()
	endsDeletion, errLevel := r.endsDeletion(State{tx})

	result.write = func() {
		tx.Set([]byte(retentionRecord), Encode(r.Retention))
		if endsDeletion && (state != DeletionOff || deletion.IsStopped) {
			tx.Delete([]byte(deletionRecord))
		}
	}
	return result, errors.Join(errDeletion, errLevel)
}

// Archive is an operator's statement that the entries of one of the log's Merkle trees are in an archive.
type Archive struct {
	Tree  string   `cbor:"1,keyasint"`
	Size  int64    `cbor:"2,keyasint"` // all entries below it
	Root  [32]byte `cbor:"3,keyasint"` // of the tree at that size
	Where string   `cbor:"4,keyasint"` // for people
	// Run, if set, turns the command into an auditor's report that its archiver has run. That needs level 4, and
	// doesn't allow any pruning.
	Run *ArchiveRun `cbor:"5,keyasint,omitempty"`
}

// decide records that log entries were archived. It takes the operator's word that the archive exists. It doesn't take
// their word that the archive matches this log: the log must have a checkpoint of at least the archive's size, and the
// proposing node has compared the root hash.
func (a *Archive) decide(tx Tx, now account.Time) (decision, error) {
	if a.Run != nil {
		return a.decideArchiveRun(tx, now)
	}
	result := decision{entryDraft: entryDraft{
		operation: "record-archive", subject: a.Tree, detail: fmt.Sprintf("size %d, root %x, in %s", a.Size, a.Root, a.Where),
	}, outcome: account.NotFound}
	checkpoint, known, err := readRecord[Checkpoint](tx, checkpointPrefix+a.Tree)
	if err != nil || !known || a.Size > checkpoint.Size {
		return result, err
	}
	old, err := readOrZero[Archive](tx, archivePrefix+a.Tree)
	if err != nil {
		return result, err
	}
	corrects, err := State{tx}.AtLeast(levelArchiveCanBeCorrected)
	if err != nil {
		return result, err
	}
	result.outcome = account.Done
	if a.Size > old.Size || corrects && a.Size == old.Size {
		result.write = func() { tx.Set([]byte(archivePrefix+a.Tree), Encode(*a)) }
	}
	return result, nil
}

// Prune is the act that deletes the entries of one of the log's Merkle trees below a position. Last is the time of the
// last of them.
type Prune struct {
	Tree     string       `cbor:"1,keyasint"`
	Position int64        `cbor:"2,keyasint"`
	Last     account.Time `cbor:"3,keyasint"`

	// Proof has the last entry. From levelKeepers on, no proposal is opened without it.
	Proof *EntryProof `cbor:"4,keyasint,omitempty"`
	// Keeper names a keeper that has signed for the entries. If it is empty, an Archive must have them.
	Keeper string `cbor:"5,keyasint,omitempty"`
}

// lacksProof reports whether a proposal to delete log entries lacks the required proof of their age, so that operators
// would have to trust the proposing node. p may be nil.
func (p *Prune) lacksProof(state State) (bool, error) {
	if p == nil {
		return false, nil
	}
	needsProof, errLevel := state.AtLeast(levelKeepers)
	retention, errTree := state.TreeRetention(p.Tree)
	return needsProof && !retention.isAgeProved(p), errors.Join(errLevel, errTree)
}

func (p *Prune) draftEntry() entryDraft {
	return entryDraft{operation: "prune-log", subject: p.Tree, detail: fmt.Sprintf("below position %d", p.Position)}
}

func (p *Prune) textLines(state State) ([]string, error) {
	hold, err := state.describeHold()
	if err != nil {
		return nil, err
	}

	lines := append([]string{
		"act: prune-log", "tree: " + quoteASCII(p.Tree), fmt.Sprintf("below: %d", p.Position), "last entry: " + rfc3339(p.Last),
	}, hold...)
	if p.Keeper != "" {
		return append(lines, "copy: kept by "+quoteASCII(p.Keeper)+", whose signature each node checks",
			"copy proof: only this keeper's word. Check that it has these entries before you sign"), nil
	}

	strict, err := state.AtLeast(levelPruneNamesArchive)
	if err != nil || !strict {
		return lines, err
	}
	archived, err := readOrZero[Archive](state, archivePrefix+p.Tree)
	return append(lines, "archive: "+quoteASCII(archived.Where),
		"archive proof: none: a node may have made it up. Check that it has these entries before you sign"), err
}

func (p *Prune) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: p.draftEntry(), outcome: account.RefusedByPolicy}
	retention, err := State{tx}.TreeRetention(p.Tree)
	if err != nil || retention.CheckPrune(p, now) != nil {
		return result, err
	}

	result.outcome = account.Done
	if p.Position > retention.pruned {
		result.write = func() { tx.Set([]byte(prunedPrefix+p.Tree), Encode(p.Position)) }
	}
	return result, nil
}

// Pruned reads, for each tree that was pruned, the position below which its entries are no longer kept.
func (s State) Pruned() (map[string]int64, error) {
	positions := map[string]int64{}
	err := scanRecords(s, prunedPrefix, func(tree string, position int64) { positions[tree] = position })
	return positions, err
}
