//go:build e2e

package faults

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// TestARollingUpgrade follows the manual, line by line, while codes are verified. It goes back on one node, and tries
// that again when it is too late.
func TestARollingUpgrade(t *testing.T) {
	t.Parallel() // it has a rack of its own
	m := openEarlierRack(t, imitateReleaseBefore)
	x := m.r.Tenant(t)
	load := busy(t, x, careful(x), careful(x), owner(x))
	leader := m.r.Leader(t)
	m.follow(t, "block:upgrade-check", nil)
	for _, node := range []int{leader + 1, leader + 2, leader} {
		c := m.r.Chassis[node%3]
		m.follow(t, "block:upgrade-node", c)
		if node == leader+1 {
			m.follow(t, "block:downgrade-node", c)
			rig.Check(t, c.AwaitReady(rig.Deadline(t, rig.Patience)))
			m.follow(t, "block:upgrade-node", c)
		}
		if now := m.readLevel(t); node != leader && now >= machine.Known {
			t.Errorf("the feature level is %d, and a node doesn't know it", now)
		}
	}
	m.awaitNewLevel(t)
	load.await(20)
	t.Logf("%d codes were answered meanwhile", len(load.end()))

	m.drillWithReleaseBefore(t)
	m.goBackTooLate(t, m.r.Chassis[0])
}

// drillWithReleaseBefore forgets to upgrade the safe's machine. That must not count as a failed drill.
func (m *manual) drillWithReleaseBefore(t *testing.T) {
	t.Helper()
	config := m.r.ClientConfig(t, m.r.Rack.Operator(), "")
	said := rig.Shell(t, m.programs, fmt.Sprintf(`./%[1]s backup make new.backup --client-config %[2]q
		! ./%[1]s backup verify new.backup --client-config %[2]q --safe %[3]q <%[4]q`,
		oldProgram, config, m.r.Safe.ConfigFile(), m.r.Safe.SOPINFile()))
	if !strings.Contains(said, "Upgrade Strongroom on this machine") || !strings.Contains(said, "verdict stays as it is") {
		t.Errorf("the drill doesn't blame its own release:\n%s", said)
	}
}

// imitateReleaseBefore writes a script that runs this program with a lower level. TestInteropUpgradeFromTheLastRelease has the real one.
func imitateReleaseBefore(t *testing.T, path string) {
	t.Helper()
	script := fmt.Sprintf("#!/bin/sh\nSTRONGROOM_KNOWN=%d exec '%s' \"$@\"\n", machine.Known-1, rig.Binary(t))
	rig.Check(t, os.WriteFile(path, []byte(script), 0o700))
}

// careful is a guest whose codes are all right, and who sends each of the first ones twice.
func careful(x *rig.Tenant) guest {
	p, code := hotp(x)
	counter, again := -1, false
	return guest{p, func(last string) string {
		if counter >= 0 && (last == wire.Accepted) == again {
			x.T().Errorf("code %d of %s: %s, and it was sent before: %v", counter, p.Account, last, again)
		}
		if again = !again && counter >= 0 && counter < mistakes; !again {
			counter++
		}
		return code(counter)
	}}
}

// manual has the page about upgrades done on a rack.
type manual struct {
	r        *rig.Rack
	programs string // the folder with both releases
	program  string // that the nodes start
}

// The files of both releases in manual.programs, as the page names them.
const oldProgram, newProgram = "strongroom-old", "strongroom-new"

// openEarlierRack powers up a rack of the release before, whose program writeProgram makes.
func openEarlierRack(t *testing.T, writeProgram func(t *testing.T, path string)) *manual {
	t.Helper()
	m := &manual{programs: t.TempDir()}
	m.program = filepath.Join(m.programs, "strongroom")
	writeProgram(t, filepath.Join(m.programs, oldProgram))
	rig.Check(t, os.WriteFile(filepath.Join(m.programs, newProgram), fmt.Appendf(nil, "#!/bin/sh\nexec '%s' \"$@\"\n", rig.Binary(t)), 0o700))
	rig.Check(t, os.Symlink(oldProgram, m.program))
	m.r = rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Binary: m.program})
	return m
}

func (m *manual) readLevel(t *testing.T) uint32 {
	t.Helper()
	c, err := m.r.Operator.GetCluster(t.Context())
	rig.Check(t, err)
	return c.FeatureLevel
}

func (m *manual) awaitNewLevel(t *testing.T) {
	t.Helper()
	rig.Eventually(t, func(context.Context) error {
		if level := m.readLevel(t); level != machine.Known {
			return fmt.Errorf("the feature level is %d", level)
		}
		return nil
	})
}

// goBackTooLate starts the release before on a node that has the new level, and then the new release again.
func (m *manual) goBackTooLate(t *testing.T, c *firmwaresim.Chassis) {
	t.Helper()
	err := m.try(t, "block:downgrade-node", c)
	if err == nil { // it answers /livez before it reads its state
		err = c.AwaitEnd(rig.Deadline(t, rig.Patience))
	}
	if err == nil || !strings.Contains(err.Error(), "exit status 78") {
		t.Errorf("a node with the level %d was started with the release before: %v", machine.Known, err)
	}
	m.follow(t, "block:upgrade-node", c)
}

func (m *manual) follow(t *testing.T, block string, c *firmwaresim.Chassis) {
	t.Helper()
	if err := m.try(t, block, c); err != nil {
		t.Fatal(err)
	}
}

// try runs the commands of a block on a node, up to the first one that fails.
func (m *manual) try(t *testing.T, block string, c *firmwaresim.Chassis) error {
	t.Helper()
	for line := range strings.Lines(codeblock.Text(t, block)) {
		line, comment, _ := strings.Cut(strings.TrimSpace(line), " #")
		ctx := rig.Deadline(t, rig.Patience)
		run := func(ctx context.Context) error { return m.run(ctx, strings.Fields(line), c) }
		if strings.Contains(comment, "repeat it") {
			rig.Eventually(t, run)
		} else if err := run(ctx); err != nil {
			return fmt.Errorf("%s: %w", line, err)
		}
	}
	return nil
}

func (m *manual) run(ctx context.Context, words []string, c *firmwaresim.Chassis) (err error) {
	switch strings.Join(words[:2], " ") {
	case "systemctl stop":
		return c.PowerOff()
	case "systemctl start":
		return c.PowerOn(ctx)
	case "strongroom cluster":
		_, err = m.r.RunAs(ctx, m.r.Rack.Operator(), "", words[1:]...)
	case "strongroom backup": // make FILE
		_, err = m.r.RunAs(ctx, m.r.Rack.Operator(), "", "backup", words[2], filepath.Join(m.programs, words[3]))
	case "strongroom health":
		_, err = m.r.Run(ctx, "", append(words[1:len(words)-1], c.ConfigFile())...)
	default: // install FILE /usr/bin/strongroom
		err = exec.CommandContext(ctx, words[0], filepath.Join(m.programs, words[1]), m.program).Run()
	}
	return err
}
