package node

import (
	"fmt"
	"testing"
	"time"
)

func TestReadsShareEntriesAndSurviveAnOutage(t *testing.T) {
	var c readCounter
	g, begin := readGroup{actor: "jo", kind: "search"}, time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	read := func(after time.Duration, first, end int64) {
		c.count(g, readTotal{requests: 1, first: first, end: end, since: begin.Add(after)})
	}
	expectDue := func(after time.Duration, want string) readTotal {
		t.Helper()
		_, total, found := c.takeDue(begin.Add(after))
		if found != (want != "") || found && total.describe(g.kind) != want {
			t.Errorf("after %v: %q, want %q", after, total.describe(g.kind), want)
		}
		return total
	}
	read(0, 0, 0)
	expectDue(0, "search, requests 1, first at 2026-03-01T00:00:00Z")
	read(time.Minute, 5, 8)
	read(2*time.Minute, 0, 0)
	expectDue(3*time.Minute, "")
	uncommitted := expectDue(coalesceFor, "search, requests 2, first at 2026-03-01T00:01:00Z, entries between 5 and 7")
	read(coalesceFor, 20, 21)
	c.putBack(g, uncommitted)
	expectDue(coalesceFor, "search, requests 3, first at 2026-03-01T00:01:00Z, entries between 5 and 20")
	if expectDue(2*coalesceFor, ""); len(c.groups) != 0 {
		t.Error("an idle reader is remembered")
	}
	for i := range 2 * maxReadGroups {
		c.count(readGroup{"jo", "search", fmt.Sprint(i)}, readTotal{requests: 1})
	}
	if others := c.groups[readGroup{"jo", "search", subjectOthers}]; len(c.groups) != maxReadGroups+1 || others.requests != maxReadGroups {
		t.Errorf("%d groups, and the others have %+v", len(c.groups), others)
	}
}
