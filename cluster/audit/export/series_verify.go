package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"
)

// Verify verifies the newest export and those that a period needs, and reports on that period. Its open ends are those
// of ResolvePeriod. Options.Each gets each entry once, in order, and none that a restore has lost. The options must come
// from the series' ReadTrust. Errors are those of the function Verify.
func (s *Series) Verify(ctx context.Context, asked Asked, o Options) (_ *Report, err error) {
	if s.policies == nil {
		return nil, errors.New("internal error: ReadTrust must be called before exports are verified")
	}
	began, newest := time.Now(), s.members[0]
	p, err := newPeriodReader(newest.manifest, s.ResolvePeriod(asked), o)
	if err != nil {
		return nil, err
	}
	p.own, p.sinceEnd = demand{asked, o.MaxAge}, s.sinceEnd
	if s.Len() == 1 {
		p.claimed = newest.manifest.Asked
	}
	defer func() {
		if err != nil {
			p.Close()
		}
	}()

	for _, t := range s.trees {
		p.coverage.AddTree(t.Name, t.First, t.Size)
	}
	for _, m := range s.members {
		p.coverage.deletions = append(p.coverage.deletions, m.deletedBefore)
		p.coverage.addClockCorrections(m.corrections...)
	}
	if s.Len() > 1 && o.Since != nil {
		if err := s.checkSince(o.Since); err != nil {
			return nil, err
		}
	}

	earlier, needed, err := s.chooseMembers(p.from, p.to)
	if err != nil {
		return nil, err
	}
	if !o.ReadEarlier {
		earlier = nil
	}
	c, err := s.readMembers(ctx, slices.Concat(earlier, needed), p)
	if err != nil {
		return nil, err
	}
	if s.Len() > 1 {
		p.Notes = append(p.Notes, s.describeChoice(len(earlier), len(needed)))
	}
	if err := p.finishPeriod(c, time.Since(began)); err != nil {
		return nil, err
	}
	s.nameHoldersOfLostEntries(p.Gaps)
	return p.Report, nil
}

// leadIn is how much is read before a period, if it is there. The period's first ID tokens have their sessions in it.
const leadIn = 25 * time.Hour

// chooseMembers returns the fewest exports that have all there is of a period, and the entry on either side, in order.
// earlier are the proved exports that lead up to those without a gap.
func (s *Series) chooseMembers(from, to rangeBound) (earlier, chosen []*seriesMember, err error) {
	if s.Len() == 1 {
		return nil, s.members, nil
	}

	rest := slices.DeleteFunc(slices.Clone(s.members), func(m *seriesMember) bool { return m.from >= m.to })
	slices.SortStableFunc(rest, func(a, b *seriesMember) int { return cmp.Compare(a.from, b.from) })
	for next := int64(0); len(rest) > 0; {
		next = max(next, rest[0].from)
		begun := sort.Search(len(rest), func(i int) bool { return rest[i].from > next })
		longest := slices.MaxFunc(rest[:begun], func(a, b *seriesMember) int { return cmp.Compare(a.to, b.to) })
		if longest.to > next {
			chosen, next = append(chosen, longest), longest.to
		}
		rest = rest[begun:]
	}

	// These times aren't verified yet. A false one can only make the verdict miss an export, and report a gap.
	peekEntry := func(m *seriesMember, index int64) (_, milli int64) {
		t := m.treeAt(index)
		n := (index - t.First) / tileWidth
		bundle := newTileFile(0, t.Name, bundleLevel, n, widthOfTile(t.Size, bundleLevel, n))
		l, errRead := s.prover.files.readEntry(m, bundle, index-t.First)
		if err = cmp.Or(err, errRead); err != nil {
			return index, 0
		}
		return index, l.entry.Time
	}
	first := sort.Search(len(chosen), func(i int) bool { return !from.isEntryBefore(peekEntry(chosen[i], chosen[i].from)) })
	first = max(first-1, 0)
	for from.kind == boundTime && first > 0 && chosen[first-1].unproved == nil {
		if _, last := peekEntry(chosen[first-1], chosen[first-1].to-1); last < from.milli-leadIn.Milliseconds() {
			break
		}
		first--
	}
	earlier, chosen = chosen[findUnbrokenStart(chosen, first):first], chosen[first:]
	last := sort.Search(len(chosen), func(i int) bool { return to.isEntryAfter(peekEntry(chosen[i], chosen[i].to-1)) })

	s.prover.files = fileFinder{} // the report needs the memory
	return earlier, chosen[:min(last+1, len(chosen))], err
}

// findUnbrokenStart returns the position from which proved exports lead up to ordered[first] without a gap.
func findUnbrokenStart(ordered []*seriesMember, first int) int {
	for first > 0 && ordered[first-1].unproved == nil && ordered[first-1].to >= ordered[first].from {
		first--
	}
	return first
}

func (s *Series) describeChoice(earlier, needed int) string {
	note := fmt.Sprintf("the period needs %d of the %d exports", needed, s.Len())
	if earlier > 0 {
		note += fmt.Sprintf(", and the settings at its start need %d more", earlier)
	}
	return note
}

// readMembers verifies the needed exports, and passes their entries on. It returns the checker of the newest export,
// which it verifies in any case, because the report names that export's trees and signers.
func (s *Series) readMembers(ctx context.Context, needed []*seriesMember, p *periodReader) (ofNewest *checker, _ error) {
	all, newest := needed, s.members[0]
	if !slices.Contains(needed, newest) {
		all = append(slices.Clip(needed), newest)
	}
	var total int64
	for _, m := range all {
		total += newChecker(m.manifest, nil).total
	}

	for k, m := range all {
		if m.unproved != nil {
			return nil, m.unproved
		}
		if m.isUnlinked {
			p.Notes = append(p.Notes, m.name+" is signed by the policy's keys, but couldn't be compared with the later exports")
		}

		o := p.options
		if s.Len() > 1 {
			o.Since, o.isProvedBySeries = m.anchor, m != newest
		}
		if o.Progress != nil {
			o.Progress = func(done, _ int64) { p.options.Progress(p.Verified+done, total) }
		}
		if p.end = m.to; k == len(needed) {
			p.end = 0
		}

		err := m.use(func(e *Export) error {
			c, err := p.readExport(ctx, e, o)
			if m == newest {
				ofNewest = c
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return ofNewest, nil
}

// nameHoldersOfLostEntries adds to each restore's text which exports were made between its backup and the restore.
func (s *Series) nameHoldersOfLostEntries(gaps []Gap) {
	for i, gap := range gaps {
		if gap.Kind != GapRestore {
			continue
		}

		var holders []string
		for _, m := range slices.Backward(s.members) {
			if m.lostFrom == gap.Before.Index && m.manifest.To > m.lostFrom {
				holders = append(holders, quoteForTerminal(m.name))
			}
		}
		if len(holders) > 2 {
			holders = []string{holders[0] + " to " + holders[len(holders)-1]}
		}
		if len(holders) > 0 {
			gaps[i].Text += fmt.Sprintf(" Lost entries are left out here, but some are in %s. To see them, make a report "+
				"of only the exports from before the restore, with the policy file of that time.", strings.Join(holders, " and "))
		}
	}
}
