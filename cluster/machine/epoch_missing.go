package machine

import (
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/audit"
)

// levelSelfContainedBackups is the feature level from which each backup file can be restored without earlier ones.
const levelSelfContainedBackups = 8

// HasSelfContainedBackups tells the engine whether a backup may have hashes in place of earlier backups' log entries.
func (*Machine) HasSelfContainedBackups(reader Reader) (bool, error) {
	return State{reader}.AtLeast(levelSelfContainedBackups)
}

// MissingEntries are the first entries of one of the log's trees, of which a restore has only the hashes. The restored
// cluster treats them as pruned, which verifiers of all releases understand.
type MissingEntries struct {
	Tree  string `cbor:"1,keyasint"`
	Count int64  `cbor:"2,keyasint"`
}

func checkMissingEntries(missing []MissingEntries) error {
	const maxTrees, maxTreeName = 1024, 64

	isMalformed := func(m MissingEntries) bool {
		return m.Count <= 0 || m.Count%bundleSize != 0 || len(m.Tree) > maxTreeName
	}
	if len(missing) > maxTrees || slices.ContainsFunc(missing, isMalformed) {
		return errors.New("the restore's list of missing log entries is malformed")
	}
	return nil
}

// describeMissingEntries returns the lines that name the loss in the text that operators sign.
func (q *BeginEpoch) describeMissingEntries() (lines []string) {
	for _, m := range q.Missing {
		lines = append(lines, fmt.Sprintf("missing from the backup: the first %d entries of tree %s, "+
			"which the restored log will lack", m.Count, quoteASCII(m.Tree)))
	}
	return lines
}

// dropAlreadyPruned leaves out the trees whose missing entries the cluster had deleted anyway.
func (s State) dropAlreadyPruned(missing []MissingEntries) ([]MissingEntries, error) {
	pruned, err := s.Pruned()
	return slices.DeleteFunc(slices.Clone(missing), func(m MissingEntries) bool { return m.Count <= pruned[m.Tree] }), err
}

func draftMissingEntries(missing []MissingEntries) (drafts []entryDraft) {
	for _, m := range missing {
		draft := (&Prune{Tree: m.Tree, Position: m.Count}).draftEntry()
		draft.detail = joinDetails(draft.detail, audit.DetailNotRestored)
		drafts = append(drafts, draft)
	}
	return drafts
}
