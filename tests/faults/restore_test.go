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
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// All nodes are lost, and with them what happened since the last backup. The cluster goes on with new ones. No code works twice.
func TestTheClusterComesBackFromABackup(t *testing.T) {
	r := rig.Power(t)
	ctx := rig.Deadline(t, 6*rig.Patience)
	p := r.Tenant(t).Person()
	policy, err := r.Auditor(t).GetLog(ctx) // the cluster forgets clients that come after the backup
	rig.Check(t, err)
	phone, tablet := p.Device(), p.Device()
	accepted := func(what string, v *wire.Answer) {
		t.Helper()
		if v.Outcome != wire.Accepted {
			t.Fatalf("%s: %+v", what, v)
		}
	}
	rig.SteadyStep()
	used := []string{phone.Code(), phone.Code(1), tablet.Code(1)}
	accepted("before the backup", p.Enter(0, used[0]))
	open := p.Begin(0, rig.NewMac)

	// Another backup follows the first one.
	dir := t.TempDir()
	backups := []string{filepath.Join(dir, "monday"), filepath.Join(dir, "tuesday")}
	for i, file := range backups {
		args := []string{"backup", "make", file}
		if i > 0 {
			args = append(args, "--after", backups[i-1])
		}
		_, err := r.RunAs(ctx, r.Rack.Operator(), "", args...)
		rig.Check(t, err)
	}
	for _, c := range r.Chassis {
		_, err = r.Run(ctx, "", "backup", "verify", "--config", c.ConfigFile(), backups[1], backups[0])
		rig.Check(t, err)
	}

	// The gap.
	accepted("after the backup", p.Enter(1, used[1]))
	accepted("after the backup", p.Enter(2, used[2]))
	sent := phone.Allowed(0, open)
	accepted("a code of a sign-in", p.Enter(1, sent, open))
	old := r.Signed(t, 0, r.Head(t))
	note, err := r.Public(ctx, 0, old.Tree()+"/checkpoint")
	rig.Check(t, err)
	known := filepath.Join(dir, "checkpoint")
	rig.Check(t, os.WriteFile(known, note, 0o600))
	for _, c := range r.Chassis {
		rig.Check(t, c.Kill())
	}

	began := time.Now()
	rig.Check(t, r.Renew(ctx, r.Chassis[0]))
	rig.Check(t, r.Restore(ctx, r.Chassis[0], backups[0], backups[1], "--checkpoint", known))
	rig.Check(t, r.Chassis[0].PowerOn(ctx))
	rig.Check(t, r.Chassis[0].AwaitReady(ctx))
	t.Logf("the first node is ready after %v", time.Since(began).Round(time.Second/10))

	stranded(t, r, r.Chassis[2])
	for _, c := range r.Chassis[1:] {
		// An earlier test may have left a retired key in the safe. Until each member has destroyed its copy, a ceremony
		// waits, also for a node that it has just let in and that is still off.
		rig.Check(t, r.Ceremony(ctx))

		rig.Check(t, r.Renew(ctx, c))
		rig.Check(t, r.Join(ctx, c))
		rig.Check(t, c.PowerOn(ctx))
		rig.Check(t, c.AwaitReady(ctx))
	}
	rig.Check(t, r.Up(ctx))
	t.Logf("three nodes are ready after %v", time.Since(began).Round(time.Second/10))

	x := p.Begin(1, rig.NewMac)
	accepted("the next code", p.Enter(2, phone.Allowed(0, x), x))
	for _, a := range []*wire.Answer{p.Enter(1, tablet.Code()), p.Enter(2, tablet.Code(), p.Begin(0, rig.NewMac))} {
		if a.Outcome != wire.TooSoon || time.Until(a.RetryAt) > 7*time.Minute {
			t.Errorf("a right code of a device in the first minutes: %+v", a)
		}
	}
	twice := 0
	for i, code := range used {
		if p.Enter(i, code).Outcome == wire.Accepted {
			twice++
		}
	}
	if p.Enter(0, sent, open).Outcome == wire.Accepted {
		twice++
	}
	if twice > 0 {
		t.Errorf("%d codes were accepted twice", twice)
	}
	t.Logf("%d codes were accepted twice", twice)
	joined(t, r, policy.Policy, old, known)
}

// stranded starts a node of the old epoch. It stops by itself.
func stranded(t *testing.T, r *rig.Rack, c *firmwaresim.Chassis) {
	t.Helper()
	before, err := os.ReadFile(c.LogFile())
	rig.Check(t, err)
	rig.Check(t, c.PowerOn(t.Context()))
	rig.Eventually(t, func(context.Context) error {
		said, err := os.ReadFile(c.LogFile())
		if err == nil && !strings.Contains(string(said[len(before):]), "a restore has stopped this node") {
			err = errors.New("it hasn't stopped yet")
		}
		return err
	})
	if err := c.Ready(t.Context()); err == nil {
		t.Error("a node of the old epoch is ready")
	}
	seen, err := r.Cluster(t.Context(), r.Chassis[0])
	rig.Check(t, err)
	if len(seen.Nodes) != 1 {
		t.Errorf("the cluster has the nodes %+v", seen.Nodes)
	}
	rig.Check(t, c.Kill())
}

// joined has the auditor's program verify the whole log, from before and after the disaster, with a checkpoint of which the last
// entries are lost. It gives both policies, as the manual for auditors says.
func joined(t *testing.T, r *rig.Rack, before string, old audit.SignedHead, checkpoint string) {
	t.Helper()
	l, err := r.Auditor(t).GetLog(t.Context())
	rig.Check(t, err)
	dir := t.TempDir()
	oldPolicy, newPolicy := rig.Write(t, dir+"/old.policy", before), rig.Write(t, dir+"/new.policy", l.Policy)
	out := filepath.Join(dir, "log")
	auditor, err := r.IssueClient(t.Context(), "auditor", "", "test")
	rig.Check(t, err)
	_, err = r.RunAs(t.Context(), auditor, "", "audit", "export", "--out", out, "--since", checkpoint)
	rig.Check(t, err)
	report, err := r.Run(t.Context(), "", "audit", "verify", out,
		"--policy", oldPolicy, "--policy", newPolicy, "--since", checkpoint)
	if err == nil || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("verifying a log with lost entries: %v", err)
	}
	last := l.Trees[len(l.Trees)-2]
	lost := fmt.Sprintf("%d entries or more after the end of tree %s", old.Size-last.Size, last.Name)
	if last.Origin != old.Origin || old.Size-last.Size < 3 || !strings.Contains(report, lost) {
		t.Errorf("the report doesn't say that there were %s:\n%s", lost, report)
	}
	if !strings.Contains(report, "restored from a backup at") || strings.Contains(report, "all of it is here") {
		t.Errorf("the report doesn't call the log incomplete:\n%s", report)
	}
	t.Logf("the log goes on as tree %s; there were %s", l.Trees[len(l.Trees)-1].Name, lost)
}

// joinPolicies returns a policy that trusts the nodes from before a restore, and those from after it.
func joinPolicies(before, now string) string {
	before = strings.ReplaceAll(before, "\ngroup nodes ", "\ngroup before ")
	now = strings.ReplaceAll(now, "\ngroup nodes ", "\ngroup now ")
	return strings.ReplaceAll(before+now, "\nquorum nodes\n", "\n") + "group either any before now\nquorum either\n"
}
