package siem

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/durable"
)

// Forwarder sends the log to a sink. All fields but Report are required.
type Forwarder struct {
	Cluster      *client.Client // as an auditor
	Sink         Sink
	PositionFile string // says what the sink has got; without it, the forwarder begins with the oldest entry
	Log          hclog.Logger
	Report       func(sent int, err error) // is told how each attempt went, also if there was nothing to send

	batch int // the most events for the next call of the sink
}

// position is the next entry to send.
type position struct {
	Origin string `json:"origin"`
	Index  int64  `json:"index"`
}

const (
	pollEvery = time.Second
	pageSize  = 1000   // the most that a node gives
	maxBatch  = 10_000 // events for one call of the sink
)

// Run sends until ctx ends. It waits while the cluster or the sink is away: the log itself is the queue.
func (f *Forwarder) Run(ctx context.Context) error {
	var at position
	raw, err := os.ReadFile(f.PositionFile)
	if err == nil {
		err = wire.UnmarshalStrict(raw, &at)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading %s: %w; remove it to send all entries again", f.PositionFile, err)
	}
	if err := f.savePosition(at); err != nil { // fail now: without this file, each start would send the same events
		return err
	}
	f.Log.Info("sending", "index", at.Index)
	var complained time.Time
	for f.batch = maxBatch; ; {
		full := f.batch
		sent, err := f.sendBatch(ctx, &at)
		if ctx.Err() != nil {
			return nil
		}
		if f.Report != nil {
			f.Report(sent, err)
		}
		switch {
		case err != nil && time.Since(complained) > time.Minute:
			complained = time.Now()
			f.Log.Error("events wait; will try again", "index", at.Index, "error", err)
		case err == nil && !complained.IsZero():
			complained = time.Time{}
			f.Log.Info("sending again", "index", at.Index)
		}
		if sent < full {
			select {
			case <-ctx.Done():
			case <-time.After(pollEvery):
			}
		}
	}
}

func (f *Forwarder) savePosition(at position) error {
	raw, err := wire.Marshal(at)
	if err == nil {
		err = durable.WriteFile(f.PositionFile, raw, 0o600)
	}
	if err != nil {
		return fmt.Errorf("saving the position of the last entry that was sent: %w", err)
	}
	return nil
}

// sendBatch sends one batch, and moves the position past it.
func (f *Forwarder) sendBatch(ctx context.Context, at *position) (sent int, err error) {
	log, err := f.Cluster.GetLog(ctx)
	if err != nil {
		return 0, err
	}
	if at.isPastEnd(log.Trees) {
		return 0, fmt.Errorf("the node's log ends before index %d of %q. If this lasts, a node has lied: remove %s, and restart "+
			"the connector to send all entries again", at.Index, at.Origin, f.PositionFile)
	}
	from, end := at.nextUnsentRange(log.Trees)
	events, err := f.fetchEvents(ctx, from, min(end, from.Index+int64(f.batch)))
	if err != nil || len(events) == 0 {
		return 0, err
	}
	began := time.Now()
	err = f.Sink(ctx, events)
	if f.batch = nextBatchSize(f.batch, len(events), time.Since(began), err); err != nil {
		return 0, err
	}
	if from.Index != at.Index {
		f.Log.Warn("the log goes on at another index: it was pruned, or restored from a backup", "expected", at.Index, "index", from.Index)
	}
	*at = position{from.Origin, from.Index + int64(len(events))}
	return len(events), f.savePosition(*at)
}

// nextBatchSize halves the batch after a failure: otherwise a slow receiver would never get past a backlog. It doubles the batch when
// twice as many events would fit well into the time, too.
func nextBatchSize(batch, tried int, took time.Duration, err error) int {
	switch {
	case err != nil:
		return max(tried/2, 1)
	case took < syslogTimeout/3:
		return min(max(batch, 2*tried), maxBatch)
	}
	return batch
}

// isPastEnd reports whether more was sent than the log has: this node is behind, or a node has made entries up.
func (p position) isPastEnd(trees []wire.LogTree) bool {
	if from, end := p.nextUnsentRange(trees); from.Index < end {
		return false
	}
	return !slices.ContainsFunc(trees, func(t wire.LogTree) bool { return t.Origin >= p.Origin && p.Index <= t.First+t.Size })
}

// nextUnsentRange returns the entries to send next: those of one tree, up to the index end.
func (p position) nextUnsentRange(trees []wire.LogTree) (from position, end int64) {
	i := slices.IndexFunc(trees, func(t wire.LogTree) bool { return t.Origin == p.Origin })
	if i < 0 && p.Origin != "" { // this node is behind, or a restore has lost the whole tree; names sort by age
		if i = slices.IndexFunc(trees, func(t wire.LogTree) bool { return t.Origin > p.Origin }); i < 0 {
			return p, p.Index
		}
	}
	for _, t := range trees[max(i, 0):] {
		from, end = position{t.Origin, t.First + t.Minimum}, t.First+t.Size
		if t.Origin == p.Origin {
			from.Index = max(from.Index, p.Index)
		}
		if from.Index < end {
			return from, end
		}
	}
	return p, p.Index
}

// fetchEvents may return fewer events than it was asked for, but never skips one.
func (f *Forwarder) fetchEvents(ctx context.Context, from position, end int64) (events []Event, err error) {
	for next := from.Index; next < end; {
		page, err := f.Cluster.GetLogEntries(ctx, wire.LogQuery{
			From: strconv.FormatInt(next, 10), Order: "oldest", Limit: int(min(pageSize, end-next)),
		})
		if err != nil || len(page.Entries) == 0 {
			return events, err
		}
		for _, text := range page.Entries {
			e, err := audit.ParseEntry([]byte(text))
			if err != nil || e.Index != next {
				return nil, fmt.Errorf("the node answered with something other than entry %d", next)
			}
			events = append(events, NewEvent(from.Origin, e))
			next++
		}
	}
	return events, nil
}
