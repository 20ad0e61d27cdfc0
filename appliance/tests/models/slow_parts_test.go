//go:build e2e && !race

package models

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

const (
	// healingTime is how long after the start of a fault the promise begins: 95% of users get in within five seconds.
	healingTime = 15 * time.Second
	// measuredSignIns is how many of them are counted.
	measuredSignIns = 20
	// namingPatience is for the verdicts that need a stall limit of a minute.
	namingPatience = 3 * time.Minute
	scrapeTimeout  = 5 * time.Second
)

// slowPart is a fault that leaves a part alive.
type slowPart struct {
	name  string
	begin func(*slowSite) fault

	// Each of these is the reason for an exception.
	whyUsersSuffer string
	whyUnnamed     string
}

// fault is a slowPart that has begun.
type fault struct {
	// hasActed reports whether the product has worked round it. Nil: nothing has to change.
	hasActed func() bool
	// keepsLeader demands that there is no handover, and stillHolds that something is true when the users were measured.
	keepsLeader bool
	stillHolds  func() bool

	read  func() string // the status, a check, or metrics
	named string        // a pattern that this text has while the fault lasts, and not afterwards
	end   func()

	restarts *slowNode // after the row; may be nil
}

// TestSlowPartsAreAvoidedAndNamed slows down one part after the other while users sign in. It asserts that the product acts,
// that users get in, and that it names the part. It only reports the times, which depend on the machine. The packages' own
// tests assert them under virtual time.
//
// STRONGROOM_EVENT chooses rows by a pattern for their names.
func TestSlowPartsAreAvoidedAndNamed(t *testing.T) {
	t.Parallel()
	for group, parts := range slowParts {
		parts = slices.DeleteFunc(slices.Clone(parts), func(p slowPart) bool {
			return !regexp.MustCompile(os.Getenv(eventVariable)).MatchString(p.name)
		})
		if len(parts) == 0 {
			continue
		}

		t.Run(group, func(t *testing.T) {
			t.Parallel()
			rig.RunInOwnNetwork(t, nameServers, func() {
				s := startSlowSite(t)
				for _, part := range parts {
					s.checkSlowPart(part)
					s.healNodes()
					s.restartConnectors()
				}
			})
		})
	}
}

func (s *slowSite) checkSlowPart(part slowPart) {
	t := s.T
	t.Logf("%s:", part.name)
	f, began := part.begin(s), time.Now()
	handovers, users := s.countHandovers(), s.startTraffic()
	defer users.stop()

	if f.hasActed != nil {
		s.await(part.name+": the product acts", rig.Patience, f.hasActed)
		t.Logf("  acted after %v", time.Since(began).Round(100*time.Millisecond))
	}

	promised, settled := began.Add(healingTime), time.Now()
	if settled.Before(promised) {
		settled = promised
	}
	s.awaitUsers(part, users, settled)
	if f.stillHolds != nil {
		s.await(part.name+": the connectors stay ready", rig.Patience, f.stillHolds)
	}
	if f.keepsLeader && s.countHandovers() != handovers {
		t.Errorf("%s: the leader has handed over, although no node is better", part.name)
	}
	users.stop()
	t.Logf("  from %v on, %s", healingTime, summariseAttempts(users.listSince(promised)))

	if part.whyUnnamed != "" {
		f.end()
		return
	}
	t.Logf("  named: %s", s.awaitNaming(f, true))
	f.end()
	ended := time.Now()
	s.awaitNaming(f, false)
	t.Logf("  no longer named after %v", time.Since(ended).Round(100*time.Millisecond))

	if f.restarts != nil {
		s.restartNode(f.restarts)
	}
}

// awaitUsers waits until 95% of the latest sign-ins have succeeded, while the fault lasts. Earlier ones may fail without the
// product's fault: on a starved machine, nodes lose their leader.
func (s *slowSite) awaitUsers(part slowPart, users *traffic, from time.Time) {
	var failures []error
	defer func() {
		if s.T.Failed() {
			s.T.Logf("the latest failures:\n%v", errors.Join(failures...))
		}
	}()

	s.await(part.name+": users get in", 2*rig.Patience, func() bool {
		attempts := users.listSince(from)
		if len(attempts) < measuredSignIns {
			return false
		}

		failures = nil
		for _, a := range attempts[len(attempts)-measuredSignIns:] {
			if a.err != nil {
				failures = append(failures, fmt.Errorf("%s, after %v: %.400w", a.way, a.took.Round(time.Millisecond), a.err))
			}
		}
		return part.whyUsersSuffer != "" || 20*len(failures) <= measuredSignIns
	})
}

// awaitNaming waits until a fault is named, or no longer is. It returns the line that names it.
func (s *slowSite) awaitNaming(f fault, isWanted bool) (line string) {
	var text string
	pattern := regexp.MustCompile(`(?m)^.*(?:` + f.named + `).*$`)
	defer func() {
		if (line != "") != isWanted {
			s.T.Logf("the last text was:\n%s", regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(text, ""))
		}
	}()

	s.await(fmt.Sprintf("naming %q is %v", f.named, isWanted), namingPatience, func() bool {
		text = f.read()
		line = pattern.FindString(text)
		return (line != "") == isWanted
	})
	return line
}

func (s *slowSite) await(what string, patience time.Duration, holds func() bool) {
	s.T.Helper()
	for deadline, tick := time.Now().Add(patience), time.Tick(250*time.Millisecond); !holds(); <-tick {
		if time.Now().After(deadline) {
			s.T.Fatalf("not within %v: %s", patience, what)
		}
	}
}

func (s *slowSite) countHandovers() (count int) {
	for _, n := range s.nodes {
		log, _ := n.Logs() // one row gives a node a pipe instead
		count += strings.Count(log, "handed leadership over")
	}
	return count
}

func (s *slowSite) readTerm() string {
	return regexp.MustCompile(`strongroom_raft_term \d+`).FindString(s.readPage(s.findLeader().MetricsAddr(), "/metrics"))
}

// newWarnings matches what the status and the connectors' metrics say about slow parts.
var newWarnings = regexp.MustCompile(`.*(takes \S+ for a|can't reach|for each answer|can't deliver|cluster stops if|gets no answer|hung for|blocked for|` +
	`out of date|_task_failing.* 1\n|_stale_nodes.* [1-9]|_clock_offset_seconds.* -?\d\d|_directory_server_up.* 0\n).*`)

// TestHealthySiteKeepsItsLeaderAndWarnsOfNothing watches a busy site for ten minutes in a long run.
func TestHealthySiteKeepsItsLeaderAndWarnsOfNothing(t *testing.T) {
	t.Parallel()
	rig.RunInOwnNetwork(t, nameServers, func() {
		s := startSlowSite(t)
		term, users := s.readTerm(), s.startTraffic()
		defer users.stop()

		watching := rig.Deadline(t, time.Duration(long.Times(15, 600))*time.Second)
		for tick := time.Tick(time.Second); !errors.Is(watching.Err(), context.DeadlineExceeded); <-tick {
			texts := []string{s.readStatus(), s.readPage(s.machines[0].portal.metrics, "/metrics"), s.readPage(s.agentMetrics, "/metrics")}
			if warning := newWarnings.FindString(strings.Join(texts, "\n")); warning != "" {
				t.Fatalf("without a fault: %s", warning)
			}
		}

		if s.countHandovers() > 0 {
			t.Error("a leader has handed over")
		}
		if now := s.readTerm(); long.Run() && now != term { // beside all other tests, the nodes may starve
			t.Errorf("it began with %s, and ends with %s", term, now)
		}
		users.stop()
		t.Log(summariseAttempts(users.listSince(time.Time{})))
	})
}
