package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Overload counts the requests of one origin that a TPM had no time for.
type Overload struct {
	Class   WorkClass
	Client  string // empty for strangers
	Source  string
	Refused uint64
}

// Origin names the client and the source, for people.
func (o Overload) Origin() string {
	narrowest := o.Source[strings.LastIndex(o.Source, " ")+1:]
	switch {
	case o.Client == "":
		return cmp.Or(narrowest, "strangers")
	case narrowest == "":
		return o.Client
	}
	return fmt.Sprintf("%s (source %q)", o.Client, narrowest)
}

const (
	// overloadPeriod is the time between two log lines. Refusals count as recent for one to two periods.
	overloadPeriod = time.Minute
	// maxOverloadSources bounds the sources that are counted separately in a period. Strangers can have any number.
	maxOverloadSources = 256
)

// overloadCounts has numbers of refusals. Refused is 0 in its keys.
type overloadCounts map[Overload]uint64

func (c overloadCounts) add(origin Overload) overloadCounts {
	if c == nil {
		c = overloadCounts{}
	}
	if c[origin] == 0 && len(c) >= maxOverloadSources {
		origin.Source = ""
	}
	c[origin]++
	return c
}

// list returns the counts, the highest first.
func (c overloadCounts) list() (all []Overload) {
	for origin, refused := range c {
		origin.Refused = refused
		all = append(all, origin)
	}
	slices.SortFunc(all, func(a, b Overload) int {
		return cmp.Or(cmp.Compare(b.Refused, a.Refused), cmp.Compare(a.Origin(), b.Origin()))
	})
	return all
}

// overloadCounter remembers a queue's refusals for the status, the metrics and the log.
type overloadCounter struct {
	mu                sync.Mutex     // guards what follows
	total             overloadCounts // without sources
	current, previous overloadCounts // of two periods
	periodBegan       time.Time
	unlogged          overloadCounts
	loggedAt          time.Time
}

func (c *overloadCounter) count(w *Work, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advancePeriod(now)

	origin := Overload{Class: w.Class, Client: w.Client}
	c.total = c.total.add(origin)
	origin.Source = w.Source
	c.current = c.current.add(origin)
	c.unlogged = c.unlogged.add(origin)
}

// advancePeriod forgets old refusals. The caller holds mu.
func (c *overloadCounter) advancePeriod(now time.Time) {
	switch age := now.Sub(c.periodBegan); {
	case age >= 2*overloadPeriod:
		c.previous, c.current, c.periodBegan = nil, nil, now
	case age >= overloadPeriod:
		c.previous, c.current, c.periodBegan = c.current, nil, c.periodBegan.Add(overloadPeriod)
	}
}

// takeUnlogged returns the refusals since the last log line, if the next line is due.
func (c *overloadCounter) takeUnlogged(now time.Time) []Overload {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unlogged == nil || now.Sub(c.loggedAt) < overloadPeriod {
		return nil
	}

	due := c.unlogged.list()
	c.unlogged, c.loggedAt = nil, now
	return due
}

// RecentOverload lists the refusals of the last one to two minutes, the most frequent first. A nil queue has none.
func (q *ModuleQueue) RecentOverload() []Overload {
	if q == nil {
		return nil
	}
	c := &q.refusals
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advancePeriod(time.Now())

	recent := overloadCounts{}
	maps.Copy(recent, c.previous)
	for origin, refused := range c.current {
		recent[origin] += refused
	}
	return recent.list()
}

// TotalOverload lists all refusals since the start, by class and client. A nil queue has none.
func (q *ModuleQueue) TotalOverload() []Overload {
	if q == nil {
		return nil
	}
	q.refusals.mu.Lock()
	defer q.refusals.mu.Unlock()
	return q.refusals.total.list()
}

// logOverload writes one line a minute while the TPM refuses requests.
func (n *Node) logOverload(context.Context) error {
	if n.Queue == nil {
		return nil
	}
	due := n.Queue.refusals.takeUnlogged(time.Now())
	if len(due) == 0 {
		return nil
	}

	byClass := map[string]uint64{}
	for _, o := range due {
		byClass[o.Class.String()] += o.Refused
	}
	n.Log.Warn("the TPM is overloaded, and has refused requests", "refused", byClass, "mostly_from", due[0].Origin())
	return nil
}
