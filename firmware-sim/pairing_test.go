//go:build e2e

package firmwaresim

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/need"
)

// interrupter cancels a context when a rack reports a step.
type interrupter struct {
	step   string
	cancel context.CancelFunc
}

func (i interrupter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), i.step) {
		i.cancel()
	}
	return len(line), nil
}

func TestRackOfTPMsIsCreatedExtendedAndRestoredByPairing(t *testing.T) {
	t.Parallel()
	need.Installed(t, "softhsm2-util", "swtpm")
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	binary, err := TestBinary(ctx)
	check(err)
	interrupted, interrupt := context.WithCancel(ctx)
	defer interrupt()
	config := Config{Dir: t.TempDir(), Binary: binary, Nodes: 2, Spare: true, Hardware: TPM, Progress: interrupter{"powering", interrupt}}
	r, err := Create(ctx, config)
	check(err)
	defer func() {
		check(r.Close())
		noProcessLeft(t, config.Dir)
	}()
	if keys, _ := filepath.Glob(r.path("*", "approval*")); keys != nil {
		t.Errorf("before the cluster is created, there are %v", keys)
	}
	if err := r.Up(interrupted); err == nil {
		t.Fatal("the creation wasn't interrupted")
	}
	check(r.Close())
	r, err = Open(config)
	check(err)
	check(r.Up(ctx))
	status, err := r.RunAs(ctx, r.OperatorNamed("carol"), "", "cluster", "status", "--output", "json")
	if !strings.Contains(status, "no backup") || strings.Contains(status, `"no-pin"`) {
		t.Errorf("the status must ask for a backup, and for no PIN: %v\n%s", err, status)
	}

	check(r.Join(ctx, r.Spare))
	check(r.powerOnAndAwaitReady(ctx, []*Chassis{r.Spare}))
	backup := filepath.Join(t.TempDir(), "backup")
	_, err = r.RunAs(ctx, r.Operator(), "", "backup", "make", backup)
	check(err)

	last, next := r.Chassis[0], r.Chassis[1]
	check(errors.Join(last.PowerOff(), next.Kill(), r.Spare.Kill()))
	check(r.Restore(ctx, last))
	check(r.powerOnAndAwaitReady(ctx, []*Chassis{last}))

	check(errors.Join(last.Kill(), r.Renew(ctx, next)))
	check(r.Restore(ctx, next, backup))
	check(r.powerOnAndAwaitReady(ctx, []*Chassis{next}))
	seen, err := r.Cluster(ctx, next)
	check(err)
	if len(seen.Nodes) != 1 || seen.Nodes[0].ID != next.ID() {
		t.Errorf("the restored cluster has the nodes %+v", seen.Nodes)
	}

	check(r.Renew(ctx, last))
	check(r.joinByRequest(ctx, last)) // as a node does that operators can't reach
}

// A rack from before pairing has the approval key in each folder, and its nodes need it to join.
func TestRackOfTPMsFromBeforePairingGoesOnWithoutIt(t *testing.T) {
	t.Parallel()
	need.Installed(t, "softhsm2-util", "swtpm")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	binary, err := TestBinary(ctx)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Create(ctx, Config{Dir: t.TempDir(), Binary: binary, Nodes: 2, Hardware: TPM})
	if err != nil {
		t.Fatal(err)
	}

	r.usesPairing = false // as Open reads it from such a folder
	if err := r.makeSafe(ctx); err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Chassis {
		if err := c.provision(ctx); err != nil {
			t.Fatal(err)
		}
	}

	if err := errors.Join(r.Up(ctx), r.Close()); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(r.Chassis[0].pairingCodeFile()); err == nil {
		t.Error("the rack has used a pairing code")
	}
}
