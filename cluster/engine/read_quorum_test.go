package engine

import (
	"context"
	"testing"

	"github.com/hashicorp/raft"
)

func TestAcksConfirmAReadOnlyIfTheyAreNew(t *testing.T) {
	c := raft.Configuration{Servers: []raft.Server{{ID: "leader"}, {ID: "a"}, {ID: "b"}, {ID: "joiner", Suffrage: raft.Nonvoter}}}
	since := ack{term: 5, request: 10}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for name, tc := range map[string]struct {
		from      raft.ServerID
		got       []ack
		confirmed bool
	}{
		"a later request":              {"a", []ack{{5, 11}}, true},
		"a later, then an earlier one": {"a", []ack{{5, 11}, {5, 9}}, true},
		"an earlier request":           {"a", []ack{{5, 9}}, false},
		"another term":                 {"a", []ack{{4, 11}}, false},
		"a node without a vote":        {"joiner", []ack{{5, 11}}, false},
		"no member":                    {"stranger", []ack{{5, 11}}, false},
	} {
		var a ackTracker
		for _, got := range tc.got {
			a.add(tc.from, got)
		}
		if err := a.awaitMajority(over, "leader", c, since); (err == nil) != tc.confirmed {
			t.Errorf("%s: got %v, want confirmed = %v", name, err, tc.confirmed)
		}
	}
}
