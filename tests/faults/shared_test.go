//go:build e2e

package faults

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// All modules go, and two days later all nodes start with low disks. By then, entries are old enough to be pruned.
func TestSharedFaultsCauseNoStormOfElections(t *testing.T) {
	config := buildRackForSeveralDays(t, 3)

	t.Run("modules", func(t *testing.T) {
		rig.RunAt(t, "2027-03-01T12:00:00Z", func() { checkLeaderStaysWithoutModules(t, rig.Open(t, config)) })
	})
	t.Run("disks", func(t *testing.T) {
		rig.RunAt(t, "2027-03-03T12:00:00Z", func() { checkOperatorsPruneLowDisks(t, rig.Open(t, config)) })
	})
}

func checkLeaderStaysWithoutModules(t *testing.T, r *rig.Rack) {
	term := readTerm(t, r)
	for _, c := range r.Chassis {
		rig.Check(t, c.PullToken())
	}
	awaitLeaderThatStays(t, r, "the module is gone")
	if elections := readTerm(t, r) - term; elections > 3 {
		t.Errorf("%d elections without modules", elections)
	}
	r.Heal(t)
}

func checkOperatorsPruneLowDisks(t *testing.T, r *rig.Rack) {
	ctx := rig.Deadline(t, 3*rig.Patience)
	head := r.Signed(t, 0, r.Head(t))
	for _, c := range r.Chassis {
		rig.Check(t, c.Kill())
		editConfig(t, c, `\z`, "[limits]\nmin_free_mib = 1048576\n")
	}
	for _, c := range r.Chassis {
		rig.Check(t, c.PowerOn(ctx))
	}
	awaitLeaderThatStays(t, r, "min_free_mib")
	term := readTerm(t, r)

	archive := wire.LogArchive{Tree: head.Tree(), Size: head.Size, Root: head.Root[:], Where: "vault"}
	rig.Check(t, r.Operator.RecordLogArchive(ctx, archive))
	rig.Check(t, r.Approved(ctx)(r.Operator.PutLogRetention(ctx, wire.LogRetention{KeepDays: 1})))
	rig.Check(t, r.Approved(ctx)(r.Operator.PruneLog(ctx, wire.LogPruning{Tree: head.Tree(), Position: 1})))
	if elections := readTerm(t, r) - term; elections > 3 {
		t.Errorf("%d elections with low disks", elections)
	}
}

// awaitLeaderThatStays waits until a leader with a fault has looked for a successor, and found none.
func awaitLeaderThatStays(t *testing.T, r *rig.Rack, fault string) {
	t.Helper()
	line := regexp.MustCompile(`(?s)leads until another one can take over.{0,300}` + fault + `.*no other voter is ready`)
	rig.Eventually(t, func(context.Context) error {
		for _, c := range r.Chassis {
			if logged, err := c.Logs(); err != nil || line.MatchString(logged) {
				return err
			}
		}
		return fmt.Errorf("no leader stays, and the term is %d", readTerm(t, r))
	})
}

// readTerm reads Raft's term from the metrics, which need no module.
func readTerm(t *testing.T, r *rig.Rack) (term int) {
	t.Helper()
	rig.Eventually(t, func(ctx context.Context) error {
		metrics, err := rig.Get(ctx, "http://"+r.Chassis[0].MetricsAddr()+"/metrics")
		if err != nil {
			return err
		}
		_, rest, _ := strings.Cut(metrics, "\nstrongroom_raft_term ")
		value, _, _ := strings.Cut(rest, "\n")
		term, err = strconv.Atoi(value)
		return err
	})
	return term
}

// editConfig replaces what a regular expression matches in the configuration of a node.
func editConfig(t *testing.T, c *firmwaresim.Chassis, pattern, replacement string) {
	t.Helper()
	text, err := os.ReadFile(c.ConfigFile())
	rig.Check(t, err)
	rig.Write(t, c.ConfigFile(), regexp.MustCompile(pattern).ReplaceAllString(string(text), replacement))
}
