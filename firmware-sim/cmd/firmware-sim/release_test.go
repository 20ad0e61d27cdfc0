//go:build e2e

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// recordedAt has the time at which each folder runs: shortly after it was written.
var recordedAt = map[string]string{
	"run-1.5.0.tar.gz":  "2026-12-26T16:55:00Z",
	"run-1.6.0.tar.gz":  "2026-12-26T16:55:00Z",
	"run-1.7.0.tar.gz":  "2026-12-27T09:05:00Z",
	"run-1.8.0.tar.gz":  "2026-12-29T06:39:00Z",
	"run-1.9.0.tar.gz":  "2026-12-31T11:59:00Z",
	"run-1.10.0.tar.gz": "2027-01-04T09:48:00Z",
	"run-1.11.0.tar.gz": "2027-01-05T16:37:00Z",
	"run-1.12.0.tar.gz": "2027-01-10T06:49:00Z",
}

// programsVariable names the folder of the programs for the processes of rig.RunAt, which would build them again.
const programsVariable = "STRONGROOM_DEMO_PROGRAMS"

// TestDemoStartsOnTheFolderOfEachRelease does what `make run` does after an upgrade. testdata/README.md describes the folders.
func TestDemoStartsOnTheFolderOfEachRelease(t *testing.T) {
	t.Setenv(firmwaresim.HardwareVariable, "") // the folders have SoftHSM
	archives, err := filepath.Glob("testdata/run-*.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("testdata has no folder of a release: %v", err)
	}

	programs := os.Getenv(programsVariable)
	if programs == "" {
		programs = filepath.Join(t.TempDir(), "bin")
		link(rig.Deadline(t, 4*time.Minute), t, programs)
		t.Setenv(programsVariable, programs)
	}

	start := func(t *testing.T, makeRack func(ctx context.Context, rack string)) {
		ctx, dir := rig.Deadline(t, 4*time.Minute), t.TempDir()
		rig.Check(t, os.Symlink(programs, filepath.Join(dir, "bin")))
		makeRack(ctx, filepath.Join(dir, "run"))
		powerUp(ctx, t, dir, func(lines []string, acme printedCompany) {
			out := bash(ctx, t, dir, lines[:6])
			if !strings.Contains(out, `"outcome":"accepted"`) || strings.Count(out, `"outcome":"spent"`) != 2 {
				t.Errorf("alice's code isn't accepted once, and then spent:\n%s", out)
			}
			acme.setUpApp(t)
			expectAgentsTextInOutput(t, dir, acme.output)
			expectNoAbandonedSite(t, dir)
		})
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			rig.RunAt(t, recordedAt[filepath.Base(archive)], func() {
				start(t, func(_ context.Context, rack string) { unpackRack(t, archive, rack) })
			})
		})
	}
	// One node often has the new level when it is ready. Three take longer, because the leader has to hear from the others.
	t.Run("three nodes at the last release's level", func(t *testing.T) {
		start(t, func(ctx context.Context, rack string) {
			makeRackAtFloor(ctx, t, rack, filepath.Join(programs, "strongroom"))
		})
	})
}

// expectNoAbandonedSite checks that the cluster no longer waits for the sign-in site that folders up to 1.11.0 have.
// Its webhook would become a problem in the status within seconds, and its key within a week.
func expectNoAbandonedSite(t *testing.T, dir string) {
	t.Helper()
	ask := func(command string, answer any) {
		t.Helper()
		out := rig.Shell(t, dir, "bin/strongroom "+command+" --client-config run/demo/alice.toml --output json")
		rig.Check(t, wire.Unmarshal([]byte(out), answer))
	}

	var tenant wire.Tenant
	ask("tenant get "+demoTenant, &tenant)
	if tenant.Name != demoTenant || tenant.Frontend != nil {
		t.Errorf("the tenant %q has the webhook %+v", tenant.Name, tenant.Frontend)
	}

	var all wire.Clients
	ask("client list", &all)
	if len(all.Clients) == 0 {
		t.Error("the cluster lists no clients")
	}
	for _, c := range all.Clients {
		if strings.HasSuffix(c.Identity, "/site") && !c.Suspended && !c.Replaced {
			t.Errorf("%s is still admitted, and nothing renews its key", c.Identity)
		}
	}
}

// unpackRack gives the rack in an archive a folder and free ports.
func unpackRack(t *testing.T, archive, rack string) {
	t.Helper()
	rig.Check(t, os.Mkdir(rack, 0o700))
	if out, err := exec.Command("tar", "-xzf", archive, "-C", rack).CombinedOutput(); err != nil {
		t.Fatalf("unpacking %s: %v\n%s", archive, err, out)
	}
	record, err := os.ReadFile(filepath.Join(rack, "rack.json"))
	rig.Check(t, err)
	replacements := []string{"@RACK@", rack}
	for _, port := range regexp.MustCompile(`\b\d{5}\b`).FindAllString(string(record), -1) {
		free, err := firmwaresim.ChoosePorts(1)
		rig.Check(t, err)
		replacements = append(replacements, port, strconv.Itoa(free[0]))
	}
	for _, pattern := range []string{"rack.json", "*/*.toml", "*/*.conf"} {
		paths, err := filepath.Glob(filepath.Join(rack, pattern))
		rig.Check(t, err)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			rig.Check(t, err)
			rig.Write(t, path, strings.NewReplacer(replacements...).Replace(string(text)))
		}
	}
	for _, formerPort := range []string{"acme/portal.port", "acme/desk.port"} { // other tests may have chosen it
		rig.Check(t, os.RemoveAll(filepath.Join(rack, formerPort)))
	}
}

// makeRackAtFloor leaves three nodes that are off, with the feature level of the last release and the keys of the demo's clients.
func makeRackAtFloor(ctx context.Context, t *testing.T, rack, program string) {
	t.Helper()
	earlier := filepath.Join(t.TempDir(), "strongroom")
	script := fmt.Sprintf("#!/bin/sh\nSTRONGROOM_KNOWN=%d exec '%s' \"$@\"\n", machine.Floor, program)
	rig.Check(t, os.WriteFile(earlier, []byte(script), 0o700))
	r, err := firmwaresim.Create(ctx, firmwaresim.Config{Dir: rack, Binary: earlier})
	rig.Check(t, err)
	defer func() { rig.Check(t, r.Close()) }()
	rig.Check(t, r.Up(ctx))
	_, errWeb := r.IssueClient(ctx, firmwaresim.Frontend, demoTenant, "web")
	_, errAuditor := r.IssueClient(ctx, firmwaresim.Auditor, "", "demo")
	seen, err := r.Cluster(ctx, r.Chassis[0])
	rig.Check(t, errors.Join(errWeb, errAuditor, err))
	if seen.FeatureLevel != machine.Floor {
		t.Fatalf("the rack has feature level %d, want %d; the program needs the build tag failpoints",
			seen.FeatureLevel, machine.Floor)
	}
}
