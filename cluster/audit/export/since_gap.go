package export

import (
	"fmt"
	"slices"

	"strongroom.internal/cluster/audit"
)

// An earlier export or checkpoint says where the last audit has ended. Unless the auditor chooses a start, the period
// includes all entries after it, wherever the export begins.

// noIndex stands for the end of an earlier checkpoint if there is none.
const noIndex = -1

// readEndOfEntries returns the index after an export's range, or nil if the file is only a checkpoint.
func readEndOfEntries(path string) *int64 {
	e, err := Open(path)
	if err != nil {
		return nil
	}
	defer e.Close()

	m, err := e.Manifest()
	if err != nil {
		return nil
	}
	return &m.To
}

// findEndOfLastAudit returns the index of the first entry that the last audit hasn't seen, or noIndex. An export of a
// quarter is made some days later, so its entries end before its checkpoint does.
func (o *Options) findEndOfLastAudit(afterCheckpoint int64) int64 {
	if afterCheckpoint == noIndex || o.sinceEntriesEnd == nil {
		return afterCheckpoint
	}
	return max(min(afterCheckpoint, *o.sinceEntriesEnd), 0)
}

// findIndexAfter returns the index of the first entry that an earlier checkpoint doesn't cover, or noIndex. trees has
// the names and sizes of the log's newest trees, and logEnd is the index after them. If a restore has lost the end of
// the checkpoint, the result is the index of the restore's own entry.
func findIndexAfter(earlier *audit.SignedHead, trees []Tree, logEnd int64) int64 {
	if earlier == nil || !slices.ContainsFunc(trees, func(t Tree) bool { return t.Name == earlier.Tree() }) {
		return noIndex
	}

	index := logEnd
	for _, t := range trees {
		switch order := CompareTreeNames(t.Name, earlier.Tree()); {
		case order > 0:
			index -= t.Size
		case order == 0:
			index -= max(t.Size-earlier.Size, 0)
		}
	}
	return index
}

// findSinceEnd is findIndexAfter for one export, whose verification proves the sizes in its manifest.
func (m *Manifest) findSinceEnd(earlier *audit.SignedHead) int64 {
	var trees []Tree
	for _, t := range m.Trees {
		trees = append(trees, Tree{Name: t.Name, Size: t.Size})
	}
	return findIndexAfter(earlier, trees, m.endIndex())
}

// findSinceEnd is findIndexAfter for a series. It takes the sizes that the newest checkpoint proves, because an older
// export may never be verified.
func (s *Series) findSinceEnd(earlier *audit.SignedHead) int64 {
	newest := s.members[0]
	if s.Len() == 1 {
		return newest.manifest.findSinceEnd(earlier)
	}

	var trees []Tree
	for name, heads := range s.prover.heads {
		for _, head := range heads {
			if head.signedIn == newest {
				trees = append(trees, Tree{Name: name, Size: head.Size})
			}
		}
	}
	return findIndexAfter(earlier, trees, newest.manifest.endIndex())
}

// explainEntriesAfterSince says so if the period's entries begin later than the earlier checkpoint ends.
func (p *periodReader) explainEntriesAfterSince() error {
	if p.sinceEnd == noIndex || p.From <= p.sinceEnd {
		return nil
	}

	p.AfterSince = p.From - p.sinceEnd
	switch {
	case p.own.period.From != "":
		p.Notes = append(p.Notes, fmt.Sprintf("the entries %d to %d follow the earlier copy, "+
			"and aren't covered here", p.sinceEnd, p.From-1))
	case p.Complete: // only the manifest of an export that wasn't needed, and so wasn't verified, can do that
		return fileFault("", manifestName, "an export claims to continue the earlier copy, which ends with "+
			"entry %d, but its period begins with entry %d", p.sinceEnd-1, p.From)
	case p.Gaps[0].After == nil && p.Gaps[0].Before != nil:
		p.Gaps[0].Text = fmt.Sprintf("This copy begins after the earlier one, which ends with entry %d. %s",
			p.sinceEnd-1, p.Gaps[0].Text)
	}
	return nil
}
