package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/cluster/audit"
)

// periodReader makes the report on a period from one export, or from several in their order.
type periodReader struct {
	*Report
	options  Options
	own      demand // the auditor's
	sinceEnd int64  // the index after the last audit's entries, or noIndex
	claimed  Asked  // the exporter's period, if there is only one export
	from, to rangeBound
	end      int64 // the index from which the current export's entries are ignored

	// These describe the entry that was taken last.
	next     int64 // the index after it
	origin   string
	lastTime int64
}

func newPeriodReader(newest *Manifest, period Asked, o Options) (*periodReader, error) {
	from, to, err := parseRange(period.From, period.To)
	if err != nil {
		return nil, err
	}

	r := newReport(newest, o.MaxDistinct)
	r.Asked, r.Followed, r.Tokens = period, o.followed, o.tokens
	if o.FollowTokens && r.Tokens == nil {
		r.Tokens = &TokenReport{Findings: []TokenFinding{}}
	}
	if o.SignIns != "" {
		r.SignIns = &SignInReport{Tenant: o.SignIns, Exceptions: []Exception{}}
	}
	return &periodReader{Report: r, options: o, from: from, to: to, end: maxIndex}, nil
}

// readExport verifies an export, and takes those of its entries that follow the ones taken so far.
func (p *periodReader) readExport(ctx context.Context, e *Export, o Options) (*checker, error) {
	m, heads, err := e.readHeads(o.Policy, !o.isProvedBySeries)
	if err != nil {
		return nil, o.followed.explainRefusal(err)
	}

	c := newChecker(m, heads)
	c.diagnose, c.since, c.progress, c.deletedBefore = true, o.Since, o.Progress, findDeletion(e.proposed)
	c.onEntry = p.takeEntry
	if err := c.checkSinceTreeIsExported(); err != nil {
		return nil, err
	}
	if err := e.verifyTiles(ctx, c); err != nil {
		return nil, err
	}

	p.Verified += c.done
	if len(p.Notes) < maxNotes {
		p.Notes = append(p.Notes, e.notes...)
	}
	return c, nil
}

func (p *periodReader) takeEntry(origin string, e *audit.Entry) error {
	if e.Index < p.next || e.Index >= p.end {
		return nil
	}
	if !p.isContinuedBy(origin, e) {
		return fileFault("", manifestName, "its entry %d doesn't continue the export before it", e.Index)
	}
	if p.origin == "" {
		p.From, p.To = e.Index, e.Index
	}
	p.next, p.origin, p.lastTime = e.Index+1, origin, e.Time
	p.coverage.AddEntry(e)
	if p.Tokens != nil {
		p.Tokens.addEntry(e, &p.coverage, !p.from.isEntryBefore(e.Index, e.Time) && !p.to.isEntryAfter(e.Index, e.Time))
	}

	var err error
	tell := p.options.Around
	switch {
	case p.from.isEntryBefore(e.Index, e.Time):
		p.From, p.To = p.next, p.next
	case !p.to.isEntryAfter(e.Index, e.Time):
		if p.Entries == 0 {
			p.From = e.Index
		}
		p.To, tell, err = p.next, p.options.Each, p.countEntry(e)
	}
	if tell == nil {
		return err
	}
	return errors.Join(tell(origin, e), err)
}

// isContinuedBy checks between two exports what the checker does within one. Otherwise, entries that a restore has lost
// could stand in for the restore's own entry.
func (p *periodReader) isContinuedBy(origin string, e *audit.Entry) bool {
	if e.Time < p.lastTime {
		return false
	}
	if origin == p.origin || p.origin == "" || e.Index > p.next {
		return true
	}
	before, err := e.Before()
	return e.Begins() && err == nil && before.Origin == p.origin
}

// finishPeriod completes the report, and gives the verdict.
func (p *periodReader) finishPeriod(ofNewest *checker, took time.Duration) error {
	p.Verdict = p.coverage.judge(p.from, p.to)
	if err := p.explainEntriesAfterSince(); err != nil {
		return err
	}
	p.coverage.finishVerdict(&p.Verdict, p.own.findStaleGaps(p.coverage.LastEntry(), p.sinceEnd), p.claimed)

	hasUnsignedEnd := slices.ContainsFunc(p.Gaps, func(g Gap) bool { return g.Kind == GapUnsignedEnd })
	if p.LogEnds = hasUnsignedEnd && p.to.kind != boundOpen; hasUnsignedEnd {
		p.ReachesTo = formatTime(p.lastTime)
	}
	if since := p.options.Since; since != nil {
		lost := max(since.Size-p.coverage.trees[since.Tree()].Size, 0)
		p.Since = &SinceReport{since.Origin, since.Size, fmt.Sprintf("%x", since.Root), lost}
	}
	if gap := p.Followed.DescribeGap(); gap != "" {
		p.Notes = append(p.Notes, gap)
	}
	return p.finish(ofNewest, took)
}
