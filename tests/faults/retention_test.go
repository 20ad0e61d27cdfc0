//go:build e2e

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// Three nodes keep their entries for one day.
func TestRetentionOutlivesNewYearNewNodesAndARestore(t *testing.T) {
	runKeptDays(t, 3, []keptDay{
		{"2027-12-28", keptRack.beginLog},
		{"2027-12-30", keptRack.pruneByHand},
		{"2028-01-01", keptRack.expireWhileNodesChange},
		{"2028-01-03", keptRack.expireAfterRestore},
	})
}

// keptDay is what a test does on one day.
type keptDay struct {
	day string
	run func(keptRack)
}

// runKeptDays starts the same rack anew on each of the days.
func runKeptDays(t *testing.T, nodes int, days []keptDay) {
	config := buildRackForSeveralDays(t, nodes)
	dir := filepath.Dir(config.Dir)

	for _, step := range days {
		hasPassed := t.Run(step.day, func(t *testing.T) {
			rig.RunAt(t, step.day+"T12:00:00Z", func() {
				step.run(keptRack{rig.Open(t, config), t, dir})
			})
		})
		if !hasPassed {
			return
		}
	}
}

// buildRackForSeveralDays builds a rack that the processes of rig.RunAt open in turn. Their parent builds it, because
// ports are kept from other tests only while the process that chose them runs.
func buildRackForSeveralDays(t *testing.T, nodes int) firmwaresim.Config {
	const dirVariable = "STRONGROOM_TEST_RACK"
	config := firmwaresim.Config{
		Dir: os.Getenv(dirVariable), Binary: rig.Binary(t), Nodes: nodes, Hardware: firmwaresim.SoftHSM,
	}
	if config.Dir != "" {
		return config
	}

	config.Dir = filepath.Join(t.TempDir(), "rack")
	t.Setenv(dirVariable, config.Dir)
	_, err := firmwaresim.Create(t.Context(), config)
	rig.Check(t, err)
	return config
}

// keptRack is a rack with the keepers a and b, whose files are in dir.
type keptRack struct {
	*rig.Rack
	t   *testing.T
	dir string
}

func (r keptRack) beginLog() {
	r.savePolicy()
	r.run("audit export --out DIR/short.tar")
	r.expectRefusal("log prune 2027-12-29", "nothing would be freed")

	r.fillBundle()
	r.expectRefusal("log prune 2027-12-29", "the log has no retention")
	r.approve("log set-retention 1")
	r.expectRefusal("log prune 2027-12-29", "keep_days is 1")
}

func (r keptRack) pruneByHand() {
	r.expectRefusal("log prune 2027-12-29", "no recorded copy")
	r.expectRefusal("log prune 2027-12-29 --copy DIR/short.tar --policy DIR/policy", "has no verified copy of entry")
	r.run("audit export --out DIR/whole")
	r.approve("log prune 2027-12-29 --copy DIR/whole --policy DIR/policy")
	r.awaitDeletion("2027/tile/entries/000", r.Chassis...)

	r.fillBundle()
	r.startDeleting()
	r.runKeepers()
}

func (r keptRack) expireWhileNodesChange() {
	ctx, lagging, replaced := r.t.Context(), r.Chassis[1], r.Chassis[2]
	rig.Check(r.t, lagging.Kill())
	r.runKeepers()
	r.awaitDeletion("2027/tile/entries/001", r.Chassis[0], replaced)
	r.Heal(r.t)
	r.awaitDeletion("2027/tile/entries/001", lagging)

	rig.Check(r.t, replaced.Kill())
	rig.Check(r.t, r.Replace(ctx, replaced))
	rig.Check(r.t, r.Join(ctx, replaced))
	r.Heal(r.t)
	rig.Check(r.t, r.AwaitVoters(rig.Deadline(r.t, rig.Patience))) // a new node is ready before it votes
	rig.Eventually(r.t, func(ctx context.Context) error {
		answer, err := r.Operator.GetLogEntries(ctx, wire.LogQuery{Export: wire.ExportBegin})
		if err == nil && len(answer.Export.SignerChanges) < 2 {
			err = errors.New("the old nodes haven't signed both the removal and the join")
		}
		return err
	})

	rig.Check(r.t, lagging.Kill()) // now checkpoints need the new node's key, which nobody has given to the keepers
	r.fillBundle()
	r.runKeepers()
	r.Heal(r.t)
	r.run("backup make DIR/backup")
}

func (r keptRack) expireAfterRestore() {
	r.approve("log stop-deleting") // the restore loses this, and the entries that the keepers copy next
	r.runKeepers()

	node := r.restoreBackup()
	r.expectRefusal("audit keep --dir DIR/a --key DIR/a.key --policy DIR/policy", "If the cluster was restored")
	r.savePolicy()
	r.runKeepers()
	_, err := os.Stat(onDisk(node, "key-usage-log/2028/tile/entries/000"))
	if log := r.run("log get"); err != nil || !strings.Contains(log, "stopped-by-restore") {
		r.t.Errorf("the deletion goes on after a restore: %v\n%s", err, log)
	}

	r.startDeleting()
	r.awaitDeletion("2028/tile/entries/000", node)
	r.runKeepers()
	report := r.split("audit report DIR/whole DIR/a --policy DIR/policy --to 2027-12-31 --out DIR/2027.html")
	_, err = r.Run(r.t.Context(), "", report...)
	rig.Check(r.t, err)
}

// restoreBackup destroys the cluster, and returns the one node of the restored one.
func (r keptRack) restoreBackup() *firmwaresim.Chassis {
	ctx, node := r.t.Context(), r.Chassis[0]
	for _, c := range r.Chassis {
		rig.Check(r.t, c.Kill())
	}
	rig.Check(r.t, r.Renew(ctx, node))
	rig.Check(r.t, r.Restore(ctx, node, filepath.Join(r.dir, "backup")))
	rig.Check(r.t, node.PowerOn(ctx))
	rig.Check(r.t, node.AwaitReady(ctx))
	return node
}

func (r keptRack) split(command string) []string {
	args := strings.Fields(command)
	for i, arg := range args {
		args[i] = strings.NewReplacer("DIR", r.dir, "DATABASE", os.Getenv(databaseVariable)).Replace(arg)
	}
	return args
}

func (r keptRack) run(command string) string {
	r.t.Helper()
	printed, err := r.RunAs(r.t.Context(), r.Rack.Rack.Operator(), "", r.split(command)...)
	rig.Check(r.t, err)
	return printed
}

func (r keptRack) approve(command string) {
	r.t.Helper()
	rig.Check(r.t, r.ApproveCommand(r.t, r.split(command)...))
}

func (r keptRack) expectRefusal(command, reason string) {
	r.t.Helper()
	_, err := r.RunAs(r.t.Context(), r.Rack.Rack.Operator(), "", r.split(command+" --yes")...)
	if err == nil || !strings.Contains(err.Error(), reason) {
		r.t.Fatalf("%s: %v, want a refusal with %q", command, err, reason)
	}
	r.t.Log(err)
}

func (r keptRack) savePolicy() { rig.Write(r.t, filepath.Join(r.dir, "policy"), r.run("audit policy")) }

func (r keptRack) startDeleting() {
	command := "log start-deleting 1"
	for _, name := range []string{"a", "b"} {
		rig.Check(r.t, os.MkdirAll(filepath.Join(r.dir, name), 0o700))
		key, err := r.Run(r.t.Context(), "", "audit", "keeper-key", filepath.Join(r.dir, name+".key"))
		rig.Check(r.t, err)
		command += " --keeper " + name + "=" + key
	}
	r.approve(command)
}

func (r keptRack) runKeepers() {
	r.t.Helper()
	r.run("audit keep --dir DIR/a --key DIR/a.key --policy DIR/policy")
	r.run("audit keep --dir DIR/b --key DIR/b.key --policy DIR/policy")
}

func (r keptRack) fillBundle() {
	r.Leader(r.t)
	group, ctx := errgroup.WithContext(r.t.Context())
	group.SetLimit(8)
	for range 256 {
		group.Go(func() error {
			_, err := r.Operator.WriteLogRemark(ctx, wire.LogRemark{Text: "work"})
			return err
		})
	}
	rig.Check(r.t, group.Wait())
}

// awaitDeletion waits until nodes no longer have one of the log's files.
func (r keptRack) awaitDeletion(file string, nodes ...*firmwaresim.Chassis) {
	r.t.Helper()
	tree, resource, _ := strings.Cut(file, "/")
	for _, c := range nodes {
		operator, err := r.Client(r.Rack.Rack.Operator(), c)
		rig.Check(r.t, err)
		r.t.Cleanup(operator.Close)

		rig.Eventually(r.t, func(ctx context.Context) error {
			_, errFile := os.Stat(onDisk(c, "key-usage-log", file))
			if _, err := operator.LogResource(ctx, tree, resource); rig.Problem(err) != "pruned" || errFile == nil {
				return fmt.Errorf("%s hasn't deleted %s: %v", c.ID(), file, err)
			}
			return nil
		})
	}
}
