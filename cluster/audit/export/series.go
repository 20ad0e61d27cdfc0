package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"strongroom.internal/cluster/audit"
)

// maxSeriesExports bounds a series: more than fifty years of daily exports.
const maxSeriesExports = 20_000

// Series is one or more exports of the same log, read as one. They may overlap, and leave gaps. It is verified once,
// and then closed.
type Series struct {
	members  []*seriesMember // by their checkpoints, the newest first
	trees    map[string]Tree // of the newest export's history, by name; Size leaves out what a restore has lost
	unpacked []*unpacker
	policies []*audit.Policy // the auditor's, and each that it was followed to
	prover   *prover         // nil for one export, and before ReadTrust
	sinceEnd int64           // the index after the earlier checkpoint; noIndex without one, and before ReadTrust
}

// OpenSeries opens exports in any order. Each path is something that Open takes, or a folder or container with several
// such exports. say is told the progress, and can be nil.
func OpenSeries(ctx context.Context, paths []string, say func(format string, args ...any)) (_ *Series, err error) {
	s := &Series{sinceEnd: noIndex}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()

	if len(paths) == 0 {
		return nil, errors.New("opening exports: none is named")
	}
	for _, path := range paths {
		if err := s.addExports(newUnpacker(ctx, say), path, 0); err != nil {
			return nil, err
		}
	}

	slices.SortStableFunc(s.members, func(a, b *seriesMember) int {
		x, y := a.newestTree(), b.newestTree()
		return cmp.Or(CompareTreeNames(y.Name, x.Name), cmp.Compare(y.Size, x.Size))
	})
	newest := s.members[0]
	for _, m := range s.members {
		if m.manifest.TrustDomain != newest.manifest.TrustDomain {
			return nil, fileFault("", m.name, "it is an export of %s, and %s is one of %s: give exports of one log",
				m.manifest.TrustDomain, newest.name, newest.manifest.TrustDomain)
		}
	}
	for _, m := range s.members[1:] {
		m.proposed = nil // only the newest is needed
	}
	s.traceHistory()
	return s, nil
}

// addExports adds the export at a path, or each export in it. depth counts the collections that the path is in.
func (s *Series) addExports(u *unpacker, path string, depth int) error {
	if err := u.ctx.Err(); err != nil {
		return err
	}
	if len(s.members) == maxSeriesExports {
		return fmt.Errorf("there are more than %d exports: name only those of the period", maxSeriesExports)
	}

	s.unpacked = append(s.unpacked, u)
	l := &locator{unpacker: u}
	e, err := l.open(path)
	if several, is := errors.AsType[*severalExportsError](err); is && depth < maxNesting {
		for _, name := range several.found {
			inner := *u // its counts go on, so that the limits hold for the whole collection
			inner.folders = nil
			if err := s.addExports(&inner, filepath.Join(several.folder, filepath.FromSlash(name)), depth+1); err != nil {
				return err
			}
			u.bytes, u.files = inner.bytes, inner.files
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("opening the export %s: %w", path, err)
	}

	e.notes = l.notes
	m := &seriesMember{name: filepath.Base(path), path: e.path, opened: e}
	if len(s.members) > 0 { // a single export stays open, because it may come from a pipe
		s.members[len(s.members)-1].close()
		defer m.close()
	}
	s.members = append(s.members, m)
	if err := e.readDescription(); err != nil {
		return m.nameError(err)
	}
	m.manifest, m.proposed, m.deletedBefore = e.manifest, e.proposed, findDeletion(e.proposed)
	m.corrections = audit.FindClockCorrections(e.proposed)
	return nil
}

// traceHistory finds the trees that lead to the newest export, and the part of each export that no restore has lost.
// It goes by the manifests. If one of them lies, verification ends with a fault or a gap.
func (s *Series) traceHistory() {
	s.trees = map[string]Tree{}
	oldest := Tree{First: maxIndex}
	for _, m := range s.members {
		for _, t := range slices.Backward(m.manifest.Trees) {
			_, isKnown := s.trees[t.Name]
			isOlder := oldest.Name == "" || t.First < oldest.First && CompareTreeNames(t.Name, oldest.Name) < 0
			if !isKnown && isOlder {
				oldest = Tree{Name: t.Name, First: t.First, Size: min(t.Size, oldest.First-t.First)}
				s.trees[t.Name] = oldest
			}
		}
	}

	for _, m := range s.members {
		m.from, m.to = m.manifest.neededRange()
		m.lostFrom = maxIndex
		for _, t := range m.manifest.Trees {
			if kept := s.trees[t.Name].Size; kept < t.Size {
				m.lostFrom = min(m.lostFrom, t.First+kept)
			}
		}
		m.to = min(m.to, m.lostFrom)
	}
}

// Len returns the number of exports.
func (s *Series) Len() int { return len(s.members) }

// ResolvePeriod fills the open ends of a period. It begins with the log's first entry or, after ReadTrust, with the end
// of the earlier checkpoint. It ends with the newest export's checkpoint.
func (s *Series) ResolvePeriod(asked Asked) Asked {
	return demand{period: asked}.resolvePeriod(s.members[0].manifest, s.sinceEnd)
}

// ReadTrust reads the auditor's files, checks the newest checkpoint, and compares the other exports' with it.
// It follows changes of signers through all exports, because a later export lacks the changes that were deleted.
func (s *Series) ReadTrust(files TrustFiles) (*Trust, error) {
	t, err := readTrust(files, s.followChanges)
	if err != nil {
		return nil, err
	}
	return t, s.adoptTrust(t)
}

// followChanges moves a policy along the changes of signers in all exports.
func (s *Series) followChanges(t *Trust) error {
	if s.Len() == 1 {
		return t.followChanges(s.members[0].opened)
	}
	for _, m := range slices.Backward(s.members) {
		if err := m.use(t.followChanges); err != nil {
			return err
		}
	}
	return nil
}

// adoptTrust checks the newest checkpoint, and compares the other exports' with it.
func (s *Series) adoptTrust(t *Trust) (err error) {
	s.policies = t.policies
	if s.Len() > 1 {
		err = t.followed.explainRefusal(s.linkMembers())
	}
	if err == nil {
		s.sinceEnd = t.findEndOfLastAudit(s.findSinceEnd(t.Since))
	}
	return err
}

// ErrLostReceipt says that a receipt can't be proved, because a restore has lost the entry that it names.
var ErrLostReceipt = errors.New("the receipt can't be verified: its signers aren't among the trusted log keys, " +
	"and the log entry that it names was lost in a restore")

// VerifyReceipt returns the entry of a receipt from this log. Its signers may have been replaced since: then one of the
// exports must have the entry. A majority of the nodes is enough, whatever the policy demands of exports. Call
// ReadTrust first.
func (s *Series) VerifyReceipt(receipt []byte) (_ *audit.Entry, err error) {
	for _, policy := range s.policies {
		var r *audit.Receipt
		if r, err = audit.VerifyReceipt(policy.WithMajorityAsQuorum(), receipt); err != nil {
			continue
		}
		if r.Head.Origin != audit.Origin(s.members[0].manifest.TrustDomain, r.Head.Tree()) {
			return nil, fmt.Errorf("%w: it and the export come from different clusters", audit.ErrReceipt)
		}
		return r.Entry, nil
	}

	if e := s.findEntryOfReceipt(receipt); e != nil {
		return e, nil
	}
	if s.isReceiptLost(receipt) {
		return nil, ErrLostReceipt
	}
	return nil, err
}

// Close closes the exports, and removes what was unpacked.
func (s *Series) Close() (err error) {
	for _, m := range s.members {
		m.close()
	}
	for _, u := range s.unpacked {
		err = errors.Join(err, u.removeFolders())
	}
	return err
}
