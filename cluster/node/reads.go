package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"strongroom.internal/cluster/machine"
)

// LogRead is one request that has read the log.
type LogRead struct {
	Actor     string
	Kind      string // one word, such as "search"
	Pseudonym string // that was searched for
	// First is the lowest index that was handed out, and End is above the highest. They are equal if none was.
	First, End int64
}

// maxReadGroups bounds how many searched pseudonyms a node tells apart at once, so that no client can fill the log.
const maxReadGroups = 1024

// readCounter gathers the reads that have no entry yet. A read doesn't wait for its entry, because auditors read most during an outage.
// The first read of a group has an entry, and those within coalesceFor of it have one together. The counts are lost when a node ends.
type readCounter struct {
	mu     sync.Mutex // guards groups
	groups map[readGroup]*readTotal
}

type readGroup struct{ actor, kind, pseudonym string }

// readTotal is what a group has read since its last entry.
type readTotal struct {
	requests   int64
	first, end int64
	since      time.Time // of the first request
	written    time.Time // of the last entry
}

func (t *readTotal) add(more readTotal) {
	if t.requests == 0 || more.since.Before(t.since) {
		t.since = more.since
	}
	t.requests += more.requests
	switch {
	case t.first == t.end:
		t.first, t.end = more.first, more.end
	case more.first != more.end:
		t.first, t.end = min(t.first, more.first), max(t.end, more.end)
	}
}

func (t *readTotal) describe(kind string) string {
	detail := fmt.Sprintf("%s, requests %d, first at %s", kind, t.requests, t.since.UTC().Format(time.RFC3339))
	if t.first == t.end {
		return detail
	}
	return fmt.Sprintf("%s, entries between %d and %d", detail, t.first, t.end-1)
}

// NoteLogRead notes a read for the log. It doesn't wait. Readers without an identity, as on the public listener, aren't logged.
func (n *Node) NoteLogRead(r LogRead) {
	if r.Actor != "" {
		n.reads.count(readGroup{r.Actor, r.Kind, r.Pseudonym}, readTotal{requests: 1, first: r.First, end: r.End, since: n.Now()})
	}
}

func (c *readCounter) count(g readGroup, reads readTotal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.groups == nil {
		c.groups = map[readGroup]*readTotal{}
	}
	if c.groups[g] == nil && g.pseudonym != "" && len(c.groups) >= maxReadGroups {
		g.pseudonym = subjectOthers
	}
	if c.groups[g] == nil {
		c.groups[g] = &readTotal{}
	}
	c.groups[g].add(reads)
}

// takeDue returns a group whose entry is due, and resets its total. It forgets groups that haven't read for a while.
func (c *readCounter) takeDue(now time.Time) (_ readGroup, _ readTotal, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for g, total := range c.groups {
		switch {
		case now.Sub(total.written) < coalesceFor:
		case total.requests == 0:
			delete(c.groups, g)
		default:
			c.groups[g] = &readTotal{written: now}
			return g, *total, true
		}
	}
	return readGroup{}, readTotal{}, false
}

// putBack undoes the last takeDue.
func (c *readCounter) putBack(g readGroup, total readTotal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.groups[g].add(total)
	c.groups[g].written = total.written
}

func (n *Node) logDueReads(ctx context.Context) error {
	for {
		g, total, found := n.reads.takeDue(n.Now())
		if !found {
			return nil
		}
		read := &machine.ReadLog{Pseudonym: g.pseudonym, Detail: total.describe(g.kind)}
		if _, _, err := n.ProposeCluster(ctx, machine.Command{Actor: g.actor, ReadLog: read}); err != nil {
			n.reads.putBack(g, total)
			return fmt.Errorf("logging reads of the log: %w", err)
		}
	}
}
