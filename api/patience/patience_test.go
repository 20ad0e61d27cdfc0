package patience

import (
	"os"
	"regexp"
	"testing"
	"time"
)

func TestEachWaitEndsWithinTwoThirdsOfItsCallersLimit(t *testing.T) {
	for _, c := range []struct {
		name         string
		wait, caller time.Duration
	}{
		{"the RADIUS connector, for a gateway", RADIUS, Gateway},
		{"one node, for the RADIUS connector", Try, RADIUS},
		{"one node, for a call", Try, Call},
		{"a connection, for a try", Connection, Try},
		{"a handshake's turn, for a connection", HandshakeWait, Connection},
		{"a request's turn, for a try", Wait, Try},
		{"a delayed guess, for a try", GuessPause, Try},
		{"a delayed guess, for a try of the TypeScript client", GuessPause, readTypeScriptTime(t, "attemptTime")},
		{"a seed's turn, for its try", SeedWait, SeedTry},
		{
			"a seed's turn, for its try of the TypeScript client", SeedWait,
			readTypeScriptTime(t, "attemptTime") + readTypeScriptTime(t, "enrolmentTime"),
		},
		{"a backlog, for a request's turn", Backlog, Wait},
		{"a backlog, for a guess's turn", GuessBacklog, Wait},
		{"a backlog, for a handshake's turn", HandshakeBacklog, HandshakeWait},
	} {
		if 3*c.wait > 2*c.caller {
			t.Errorf("%s: %v of %v", c.name, c.wait, c.caller)
		}
	}
}

func TestRADIUSLeavesTimeForTheCluster(t *testing.T) {
	if RADIUS < 2*Try {
		t.Errorf("%v leave no time for a second node after one that hangs", RADIUS)
	}
	if RADIUS-Directory < Backlog {
		t.Errorf("after a slow directory, %v are left for a backlog of %v", RADIUS-Directory, Backlog)
	}
}

func readTypeScriptTime(t *testing.T, name string) time.Duration {
	t.Helper()
	source, err := os.ReadFile("../typescript/src/nodes.ts")
	if err != nil {
		t.Fatal(err)
	}

	found := regexp.MustCompile(`const ` + name + ` = (\d+);`).FindSubmatch(source)
	if found == nil {
		t.Fatalf("nodes.ts has no constant %s", name)
	}
	value, err := time.ParseDuration(string(found[1]) + "ms")
	if err != nil {
		t.Fatal(err)
	}
	return value
}
