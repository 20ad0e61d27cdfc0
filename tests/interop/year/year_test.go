//go:build interop

// Package year runs a cluster and its clients for a year with nobody there, under a shifted clock.
package year

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// year is a site, and the alerts that it has had.
type year struct {
	*site
	expected []string       // alerts that may fire now
	firing   []string       // at the last look
	since    map[string]int // the day on which each alert first fired
}

func TestAYearWithNobodyThere(t *testing.T) {
	y := &year{site: newSite(t), since: map[string]int{}}
	y.look()
	y.until(12)
	y.powerCut(10*time.Minute, -2*time.Second, -3*time.Second, -2*time.Second)
	y.until(45)
	y.reboots(-4 * time.Second)
	y.until(90)
	y.powerCut(4*day, -25*time.Second, 12*time.Second, -9*time.Second) // a long weekend
	y.verifyBackup()
	y.until(130)
	y.closeBranch(21)
	y.until(200)
	y.reboots(20 * time.Second)
	y.until(270)
	y.powerCut(time.Hour, 40*time.Second, 40*time.Second, 40*time.Second)
	y.until(340)
	y.extendAdmissions()
	y.until(370)
	y.longPause(21 * day)
	y.verifyBackup()
	y.logf("%d sign-ins, each with its first code; the newest backup verifies; first days of all alerts: %v", y.signIns, y.since)
}

// verifyBackup asks one node after the other: only those can confirm the newest backup that have signed its state.
func (y *year) verifyBackup() {
	y.t.Helper()
	var err error
	for _, c := range y.rack.Chassis {
		if _, err = y.rack.Run(rig.Deadline(y.t, rig.Patience), "", "backup", "verify", y.backups, "--config", c.ConfigFile()); err == nil {
			return
		}
	}
	y.must("backup verify", err)
}

// until lets the days pass, and stops at New Year.
func (y *year) until(last int) {
	y.t.Helper()
	for end := y.began.Add(time.Duration(last) * day); y.now().Before(end); y.look() {
		newYear := time.Date(y.now().Year()+1, 1, 1, 0, 0, 0, 0, time.UTC)
		jump := min(stride, end.Sub(y.now())+time.Hour)
		if left := newYear.Sub(y.now()); left > jump+time.Minute {
			y.jumpBy(jump)
			continue
		}
		y.jumpBy(newYear.Sub(y.now()) - 3*time.Second)
		y.awaitNodes()
		y.signIn()
		time.Sleep(newYear.Sub(y.now())) // midnight comes by itself
		y.signIn()
		y.logf("New Year")
	}
}

// look is one moment of the year: timers run, people sign in, and no alert fires that shouldn't.
func (y *year) look() {
	y.t.Helper()
	for tries := 1; ; tries++ {
		y.awaitNodes()
		y.signIn()
		y.runTimers()
		y.wake()
		err := y.settles()
		if err == nil {
			break
		}
		if tries == 3 {
			y.must(y.operator(0, "cluster", "status"), err)
		}
		y.logf("%v; two more hours pass", err) // a jump ends the deadline of a backup that is under way; it is tried again by then
		y.jumpBy(2 * time.Hour)
	}
	for _, name := range y.firing {
		if _, known := y.since[name]; !known {
			y.since[name] = y.day()
			y.logf("alert %s", name)
		}
	}
}

// settles waits for the work that was due in the last jump, and until only expected alerts fire. It counts its tries, and not
// the time: on a busy machine, promtool takes seconds for each.
func (y *year) settles() (err error) {
	const tries = 32
	for try, tick := 0, time.Tick(250*time.Millisecond); try < tries; try++ {
		<-tick
		nodes, connectors := y.scrape(rig.Deadline(y.t, rig.Patience))
		if err = caughtUp(nodes, connectors); err != nil {
			continue
		}
		y.firing = firing(y.t, append(nodes, connectors...))
		// The disk is that of the machine that runs the test.
		if !slices.ContainsFunc(y.firing, func(a string) bool { return !strings.HasPrefix(a, "Disk") && !slices.Contains(y.expected, a) }) {
			return nil
		}
		err = fmt.Errorf("the alerts are %v, and only %v may fire", y.firing, y.expected)
		if slices.Contains(y.firing, "BackupFailed") {
			break // until the next try
		}
	}
	return err
}

// caughtUp says whether there is a backup of the last day, and each connector has renewed its key in it.
func caughtUp(nodes, connectors []target) error {
	fresh := func(g target, metric string) bool {
		seconds, err := g.value(metric)
		return err == nil && seconds < (day+2*time.Hour).Seconds()
	}
	if !slices.ContainsFunc(nodes, func(g target) bool { return fresh(g, "strongroom_backup_age_seconds") }) {
		return errors.New("there is no backup of the last day")
	}
	for _, g := range connectors {
		if g.page != "" && !fresh(g, "strongroom_connector_key_age_seconds") {
			return fmt.Errorf("the connector in the %s hasn't renewed its key", g.instance)
		}
	}
	return nil
}

// powerCut stops all nodes for a while. They start with wrong clocks, and then NTP steps each clock to the right time.
func (y *year) powerCut(lasts time.Duration, wrong ...time.Duration) {
	y.t.Helper()
	y.restartAll(lasts, wrong...)
	y.awaitOneNode()
	for i := range y.rack.Chassis {
		y.step(i, 0)
	}
	y.look()
	y.logf("all nodes were off for %v, and started with clocks that were off by %v", lasts, wrong)
}

func (y *year) restartAll(pause time.Duration, wrong ...time.Duration) {
	y.t.Helper()
	for _, c := range y.rack.Chassis {
		y.must("power cut", c.Kill())
	}
	for i, by := range wrong {
		y.step(i, by)
	}
	y.jumpBy(pause)
	for _, c := range y.rack.Chassis {
		y.must("power on", c.PowerOn(y.t.Context()))
	}
}

// awaitOneNode waits until the nodes have taken their wrong clocks for the time. The one in the middle is then ready.
func (y *year) awaitOneNode() {
	rig.Eventually(y.t, func(ctx context.Context) (err error) {
		for _, c := range y.rack.Chassis {
			if err = c.Ready(ctx); err == nil {
				break
			}
		}
		return err
	})
}

// reboots restarts one node after the other, as after an update of the kernel. People sign in while it is off, and while its
// clock is wrong.
func (y *year) reboots(wrong time.Duration) {
	y.t.Helper()
	for i, c := range y.rack.Chassis {
		y.must("power off", c.PowerOff())
		y.signIn()
		y.step(i, wrong)
		y.must("power on", c.PowerOn(y.t.Context()))
		y.signIn()
		y.step(i, 0)
		y.awaitNodes()
		y.jumpBy(10 * time.Minute)
		y.look()
	}
	y.logf("each node has rebooted with a clock that was off by %v", wrong)
}

// closeBranch turns a machine off for longer than its keys last. Alerts say so, and end by themselves when it is back.
func (y *year) closeBranch(days int) {
	y.t.Helper()
	m := y.branch
	m.off, y.expected = true, []string{"ConnectorDown", "ClientKeyEnds", "ClientExpired"}
	m.radius.Stop()
	y.until(y.day() + days)
	if !slices.Contains(y.firing, "ClientExpired") {
		y.t.Errorf("two keys have expired, and the alerts are %v", y.firing)
	}
	m.off, y.expected = false, nil
	y.wake()
	m.radius.Program = rig.Start(y.t, "strongroom", "connect", "radius", "--config", m.radius.Config)
	m.timer.boot(y.now())
	m.radius.Shows("/readyz", "ready")
	y.jumpBy(time.Hour)
	if !slices.ContainsFunc(m.timer.due, y.now().After) {
		y.t.Errorf("%v doesn't run within an hour after a boot", m.timer.command)
	}
	y.awaitNodes()
	y.runTimers() // before a sign-in, which would renew the key too
	y.look()
	y.logf("a client and a connector were off for %d days", days)
}

// longPause stops all nodes for longer than they believe their clocks. Nobody can foresee it, so the alert comes with the stop.
func (y *year) longPause(lasts time.Duration) {
	y.t.Helper()
	y.restartAll(lasts)
	rig.Eventually(y.t, func(ctx context.Context) error {
		if nodes, _ := y.scrape(ctx); !slices.Contains(firing(y.t, nodes), "NoNodeReady") {
			return errors.New("no alert says that the nodes have stopped")
		}
		return nil
	})
	y.run("", "clock", "--yes", "--config", y.rack.Chassis[0].ConfigFile())
	y.look()
	y.logf("all nodes were off for %v; NoNodeReady fired, and `strongroom clock` on one node has ended it", lasts)
}

// extendAdmissions needs people, because the branch was admitted for only a year. They take a week to react.
func (y *year) extendAdmissions() {
	y.t.Helper()
	const alert, ends = "ClientAdmissionEnds", 365
	y.expected = []string{alert}
	y.until(ends - 15)
	if !slices.Contains(y.firing, alert) {
		y.t.Fatalf("an admission ends in two weeks, and the alerts are %v", y.firing)
	}
	y.until(ends - 8)
	var proposal struct{ ID string }
	out := y.operator(0, "client", "extend", "--ending", "--yes", "--output", "json")
	y.must(out, json.NewDecoder(strings.NewReader(out)).Decode(&proposal))
	y.operator(1, "proposal", "approve", proposal.ID, "--yes")
	y.expected = nil
	y.look()
	y.logf("`client extend --ending` and a second signature have ended %s, which began %d days ahead", alert, ends-y.since[alert])
}
