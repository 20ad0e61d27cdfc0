//go:build e2e

package provision_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

const oneDay = 24 * time.Hour

// TestClusterSurvivesItsLifeInProduction draws the events that need three nodes, scheduled backups and a calendar. Each
// life meets every kind of mishap, in random order, and ends with a real restore. It demands:
//
//   - A practice restore or an abandoned one never stops production, and production reports it.
//   - Old nodes stop after a real restore, even if they have served as a majority first.
//   - The verdict is "proved" only with a recent drill, and with backups that exist and restore.
//   - It isn't "proved" if the nodes have stopped writing to a bucket since the last drill.
//   - A rollback of disks is a critical problem, and costs no backup file.
//   - After each mishap, the team gets "proved" back.
//
// With an even seed, production is idle: between the events, nobody signs in and operators approve nothing.
// To repeat a life, set STRONGROOM_LONG=1, and name its subtest with -run.
func TestClusterSurvivesItsLifeInProduction(t *testing.T) {
	t.Parallel()
	skipWithoutNetworkNamespaces(t)

	for seed := range long.Times(1, 24) {
		h := []hardware{tpmSafe, tokens, softwareSafe}[seed%3]
		t.Run(fmt.Sprint(seed, "-", h), func(t *testing.T) {
			t.Parallel()
			rig.RunAt(t, "2027-09-01T03:00:00Z", func() {
				p := beginProduction(newTeam(t, h), seed)
				events := p.drawEvents(seed % 4)
				p.enrolAfterFirstDrill()

				for _, e := range events {
					t.Log(time.Now().Format(time.DateTime), e.name)
					e.happen()
					p.workUnlessIdle()
					p.checkVerdictAndDrill()
				}
			})
		})
	}
}

// production is a life with three nodes that make daily backups in one folder. The team's servers are those nodes.
type production struct {
	*life
	isIdle bool
	folder string

	frontEnd   string // the folder of its credentials
	admittedAt time.Time
	users      []string
	savedUsers []string // those that the newest backup is sure to have

	drilledAt time.Time

	strays []*strayNode
}

type productionEvent struct {
	name   string
	happen func()
}

func beginProduction(x *team, seed int) *production {
	p := &production{
		life:   &life{team: x, random: rand.New(rand.NewPCG(uint64(seed), 2))},
		isIdle: seed%2 == 0, folder: newHome(x.t, "backups"),
	}
	p.pairThreeServers()
	p.createCluster()
	p.approve(p.bob, "policy", "set", "acme", "allow_import=true", "--new-tenant")
	p.admitFrontEnd()
	p.awaitTodaysBackup()
	return p
}

// drawEvents returns each mishap once, mixed with a number of extra events, and then the end of every life.
func (p *production) drawEvents(extra int) []productionEvent {
	events := []productionEvent{
		{"practise a restore", p.practiseRestore},
		{"abandon a restore", p.abandonRestore},
		{"roll all disks back", p.rollAllDisksBack},
		{"roll two disks back", p.rollTwoDisksBack},
		{"delete all backups", p.deleteAllBackups},
		{"give up a bucket", p.giveUpBucket},
	}
	ending := []productionEvent{
		{"150 days pass", func() { p.passDaysAndStartStrays(150) }},
		{"restore after a disaster", p.restoreAfterDisaster},
	}
	all := slices.Concat(events, ending, []productionEvent{
		{"60 days pass", func() { p.passDaysAndStartStrays(60) }},
		{"rotate the wrapping key", p.rotateWrappingKey},
	})

	for range extra {
		events = append(events, pick(p.life, all))
	}
	p.random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	return append(events, ending...)
}

// drawWhether tosses a coin for a variant of an event, and logs the result.
func (p *production) drawWhether(variant string) bool {
	isDrawn := p.random.IntN(2) == 0
	p.t.Logf("  %s: %t", variant, isDrawn)
	return isDrawn
}

func (p *production) newServerWithSchedule() *server {
	s := newServer(p.t, p.hardware, p.newName("n"))
	s.writeConfig(fmt.Sprintf("[backup]\nto = %q", p.folder))
	return s
}

func (p *production) pairThreeServers() {
	p.servers = []*server{p.newServerWithSchedule(), p.newServerWithSchedule(), p.newServerWithSchedule()}
	p.pairServers()
}

// takeOutRandomServer returns a server that no longer counts as part of production.
func (p *production) takeOutRandomServer() *server {
	out := pick(p.life, p.servers)
	p.servers = slices.DeleteFunc(slices.Clone(p.servers), func(s *server) bool { return s == out })
	return out
}

// replaceServer removes the node of a server that was taken out, and adds a new one.
func (p *production) replaceServer(old *server) {
	next := p.newServerWithSchedule()
	p.approve(p.bob, "node", "remove", old.id)
	p.approve(p.bob, "node", "admit", next.pair())
	p.holdCeremony()

	p.servers = append(p.servers, next)
	for _, operator := range []*person{p.alice, p.bob} {
		rig.Shell(p.t, operator.home, fmt.Sprintf("sed -i s/%s/%s/ .config/strongroom/client.toml", old.api, next.api))
	}
	p.awaitServing()
}

func (p *production) rotateWrappingKey() {
	if len(p.readStatus().WrappingKey.Old) > 0 { // a TPM has little room, and TestClusterSurvivesItsLife retires keys
		return
	}

	p.approve(p.bob, "key", "rotate", "--safe", "safe")
	p.holdCeremony()
	p.awaitNextDaysBackup()
}

func (p *production) admitFrontEnd() {
	p.frontEnd, p.admittedAt = p.newName("web"), time.Now().Round(0)
	p.approve(p.bob, "client", "admit", "--role", "frontend", "--tenant", "acme", "--name", p.frontEnd,
		"--out", p.frontEnd, "--key-lifetime", "366d", "--until-suspended")
}

// replaceAgedFrontEnd stands in for the daily renewal of a client's key.
func (p *production) replaceAgedFrontEnd() {
	if time.Since(p.admittedAt) > 100*oneDay {
		p.admitFrontEnd()
	}
}

func seedOfUser(user string) string { return rig.Base32(fmt.Appendf(nil, "%20s", user)) }

func (p *production) enrolUser() string {
	user := p.newName("user")
	rig.Write(p.t, p.alice.home+"/"+user+".csv",
		"account,secret,encoding,mode\n"+user+","+seedOfUser(user)+",base32,totp\n")
	p.alice.run("", "account", "import", user+".csv", "--create-accounts", "--credentials", p.frontEnd).succeeds()
	p.users = append(p.users, user)
	return user
}

func (p *production) signIn(user string, at *server) {
	code := rig.TOTP(p.t, seedOfUser(user), time.Now())
	p.alice.run(code, "account", "verify", user, "--credentials", p.frontEnd, "--nodes", at.api).succeeds()
}

func (p *production) workUnlessIdle() {
	if p.isIdle {
		return
	}

	p.replaceAgedFrontEnd()
	p.signIn(p.enrolUser(), pick(p.life, p.servers))
}

// stepClocks lets time pass while some nodes run, and has an administrator confirm the new time.
func (p *production) stepClocks(by time.Duration, running []*server) {
	rig.AdvanceClock(p.t, by)
	running[0].run("", "clock", "--yes").succeeds()
}

func (p *production) shutDown() {
	for _, s := range p.servers {
		s.halt()
	}
}

// startNextDay starts the nodes a day later, and waits for that day's backup.
func (p *production) startNextDay() productionStatus {
	rig.AdvanceClock(p.t, oneDay)
	powerOn(p.servers...)
	return p.awaitTodaysBackup()
}

// awaitNextDaysBackup restarts the nodes, because a step of the clock doesn't fire the timer of their schedule.
func (p *production) awaitNextDaysBackup() {
	p.shutDown()
	p.startNextDay()
}

func (p *production) passDaysAndStartStrays(days time.Duration) {
	p.stepClocks(days*oneDay, p.servers)
	p.awaitServing()
	p.workUnlessIdle()

	for _, stray := range p.strays {
		p.startStray(stray)
	}
	p.awaitNextDaysBackup()
}

// productionStatus is the part of `cluster status` that the model reads.
type productionStatus struct {
	Nodes    []productionNode
	Recovery wire.DisasterRecovery
	Troubles []wire.Trouble
}

type productionNode struct {
	ID, Role  string
	Ready     bool
	BackupAge string `json:"backup_age"`
}

// findCritical returns the text and the fix of the critical problems with a cause, or nothing if there is none.
func (s productionStatus) findCritical(cause string) (said string) {
	for _, trouble := range s.Troubles {
		if trouble.Cause == cause && trouble.Severity == "critical" {
			said += trouble.Text + " " + trouble.Fix + "\n"
		}
	}
	return said
}

func (s productionStatus) areServing(servers []*server) bool {
	for _, wanted := range servers {
		isServing := func(n productionNode) bool { return n.ID == wanted.id && n.Ready && n.Role != "learner" }
		if !slices.ContainsFunc(s.Nodes, isServing) {
			return false
		}
	}
	return true
}

// awaitStatusOf waits until some nodes serve, and their status meets a condition. None of them may stop meanwhile.
func (p *production) awaitStatusOf(servers []*server, what string, isMet func(productionStatus) bool) productionStatus {
	p.t.Helper()
	var status productionStatus
	rig.Eventually(p.t, func(context.Context) error {
		for _, s := range servers {
			if strings.Contains(s.current().said(), saysStopped) {
				p.t.Fatalf("%s has stopped, and no operator has asked for that", s.id)
			}
		}

		command := p.alice.run("", "cluster", "status", "--output", "json", "--nodes", servers[0].api)
		command.exitCode() // it also prints the status of a cluster with problems
		said := command.said()
		rig.Check(p.t, os.Truncate(command.log, 0)) // otherwise, a failed test prints hundreds of them

		status = productionStatus{}
		err := json.NewDecoder(strings.NewReader(said[max(0, strings.Index(said, "{")):])).Decode(&status)
		if err != nil || !status.areServing(servers) || !isMet(status) {
			return fmt.Errorf("waiting for %s: %s", what, said)
		}
		return nil
	})
	return status
}

func isAnyStatus(productionStatus) bool { return true }

func (p *production) awaitServing() productionStatus {
	p.t.Helper()
	return p.awaitStatusOf(p.servers, "production to serve", isAnyStatus)
}
