//go:build e2e && !race

package models

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// countedSite is a company as `connect apply` sets it up, on three nodes whose TPMs' commands are recorded.
type countedSite struct {
	*deployment
	*userPool
	agent rig.AgentSocket
	hired int

	mu       sync.Mutex
	commands [][]tpm2.TPMCC // by node
}

// startCountedSite creates the cluster. Call startConnectors next.
func startCountedSite(t testing.TB) *countedSite {
	s := &countedSite{deployment: &deployment{Site: site.New(t, site.Config{}), dir: t.TempDir()}, userPool: &userPool{}}
	s.Directory = rig.StartCompany(t, "admin")

	var chips []*rig.SlowTPM
	s.rack, chips = rig.CreateOnSlowTPMs(t, swtpm.Speed{})
	s.node, s.commands = s.rack.Chassis[0], make([][]tpm2.TPMCC, len(chips))
	for node, chip := range chips {
		chip.BeforeEachCommand(func(command tpm2.TPMCC) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.commands[node] = append(s.commands[node], command)
		})
	}
	return s
}

func (s *countedSite) startConnectors() {
	portal := rig.FreeAddress(s.T)
	s.PortalURL = "http://" + strings.Replace(portal, "127.0.0.1", site.RelyingParty, 1)
	s.RADIUSAddress, s.agent = rig.FreeAddress(s.T), rig.NewAgentSocket(s.T)
	s.applyCompanyFile("testdata/costs.toml", map[string]any{
		"Folder": s.dir, "Directory": s.Directory, "MailServer": rig.StartMailServer(s.T).Clear,
		"Portal": portal, "PortalURL": s.PortalURL, "RADIUS": s.RADIUSAddress,
		"SMS": rig.FreeAddress(s.T), "SMSProvider": s.startPhones(s.T),
	})

	s.Frontend = s.admitClient("frontend", "application", "--until-suspended")
	rig.Write(s.T, s.path("agent.toml"),
		fmt.Sprintf("nodes = [%q]\ncredentials = 'application'\nsocket = %q\n", s.node.APIAddr(), s.agent))
	for _, name := range []string{"portal", "radius", "sms", "agent"} {
		s.startConnector(name).Await("listening")
	}
}

// hireUser returns a new user with an authenticator app. They enrol with the code of the last period, so that the present
// one is left: it is the usual one, and each other takes one more command.
func (s *countedSite) hireUser() *poolUser {
	s.hired++
	u := &poolUser{login: fmt.Sprint("user", s.hired), number: fmt.Sprintf("+41445550%03d", s.hired)}
	s.Directory.Add(u.login)

	qrCode := s.NewBrowser().OpenLink(s.InviteWithID(u.login))
	u.app = qrCode.ScanSeed()
	rig.Eventually(s.T, func(context.Context) error {
		if time.Until(time.Now().Truncate(site.TOTPPeriod).Add(site.TOTPPeriod)) < 3*time.Second {
			return errors.New("the period is about to end")
		}
		return nil
	})

	u.app.LastStep = u.app.CurrentStep() - 1
	u.backupCode = qrCode.Submit("/enrol", site.Fields{"code": u.app.ComputeCode(u.app.LastStep)}).ReadBackupCodes()[0]
	return u
}

// openAccountPage signs in with a backup code, so that the app's codes are left for the sign-in that is counted.
func (s *countedSite) openAccountPage(u *poolUser) *site.Browser {
	return s.SignInWithCode(u.login, u.backupCode)
}

// hireUserWithDevice returns a new user, and a function that allows their open sign-in and reads its code.
func (s *countedSite) hireUserWithDevice() (u *poolUser, allow func() (code string)) {
	u = s.hireUser()
	phone := s.openAccountPage(u).ChangeAccount(site.Fields{"do": "add-device"}).ScanDeviceCode()
	return u, func() string { return phone.Allow(s.FindNewestSignIn(u.login, time.Time{})) }
}

// hireUserWithPhone returns a new user who may be sent an SMS at once.
func (s *countedSite) hireUserWithPhone() *poolUser {
	u := s.hireUser()
	browser := s.openAccountPage(u)
	browser.ChangeAccount(site.Fields{"do": "add-phone", "number": u.number, "channel": wire.ChannelText})
	browser.ChangeAccount(site.Fields{"do": "confirm", "code": s.awaitSMS(s.T, u.number)})
	s.awaitEndOfCooldown()
	return u
}

func (s *countedSite) awaitEndOfCooldown() { site.AwaitNextSecond(s.T, time.Now().Add(time.Second)) }

func (s *countedSite) signInWithSMS(u *poolUser) {
	requestSMS(s.NewBrowser().EnterPassword(u.login)).PostCode(s.awaitSMS(s.T, u.number)).RequireName("account")
}

func (s *countedSite) requireAccept(reply site.RADIUSReply) {
	if !reply.IsAccept() {
		s.T.Fatal(reply)
	}
}

// awaitNotices waits until the leader has delivered all notices, which are a part of a sign-in's cost.
func (s *countedSite) awaitNotices() {
	rig.Eventually(s.T, func(ctx context.Context) error {
		for _, node := range s.rack.Chassis {
			page, err := rig.Get(ctx, "http://"+node.MetricsAddr()+"/metrics")
			if err != nil {
				return err
			}
			if !strings.Contains(page, "\nstrongroom_notices_waiting 0\n") {
				return errors.New("notices wait")
			}
		}
		return nil
	})
}

// takeCommands returns what the TPMs have got since the last call, without the nodes' own work.
func (s *countedSite) takeCommands() (all []tpm2.TPMCC) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, commands := range s.commands {
		all = append(all, dropOwnWork(commands)...)
		s.commands[node] = nil
	}
	return all
}

// dropOwnWork leaves out health checks, and the signatures for the log and for new connections. A node's own keys are
// persistent, so no command loads them.
func dropOwnWork(commands []tpm2.TPMCC) (left []tpm2.TPMCC) {
	healthCheck := []tpm2.TPMCC{tpm2.TPMCCGetCapability, tpm2.TPMCCLoad, tpm2.TPMCCHMAC, tpm2.TPMCCFlushContext}
	for i := 0; i < len(commands); i++ {
		next := commands[i:min(i+len(healthCheck), len(commands))]
		followsLoad := i > 0 && commands[i-1] == tpm2.TPMCCLoad

		switch {
		case slices.Equal(next, healthCheck[:len(next)]):
			i += len(next) - 1
		case commands[i] != tpm2.TPMCCSign, followsLoad:
			left = append(left, commands[i])
		}
	}
	return left
}

// countedSignIn is one way to sign in.
type countedSignIn struct {
	name string
	cost string // a key of swtpm.SignInCommands; empty: it takes no command
	// prepare gives a user all that they need, and returns their whole sign-in.
	prepare func(*countedSite) (signIn func())
}

var countedSignIns = []countedSignIn{
	{"push and code at the portal", "push", func(s *countedSite) func() {
		u, allow := s.hireUserWithDevice()
		return func() { s.NewBrowser().EnterPassword(u.login).PostCode(allow()).RequireName("account") }
	}},
	{"push and code by RADIUS", "push", func(s *countedSite) func() {
		u, allow := s.hireUserWithDevice()
		return func() { s.requireAccept(s.BeginVPN(u.login).EnterCode(allow())) }
	}},
	{"typed code at the portal", "code", func(s *countedSite) func() {
		u := s.hireUser()
		return func() { s.SignInWithCode(u.login, u.takeCode()) }
	}},
	{"typed code by RADIUS", "code", func(s *countedSite) func() {
		u := s.hireUser()
		return func() { s.requireAccept(s.BeginVPN(u.login).EnterCode(u.takeCode())) }
	}},
	{"typed code at the agent", "code", func(s *countedSite) func() {
		u := s.hireUser()
		return func() {
			if answer, err := s.agent.Verify(rig.Attempt{Account: u.login, Code: u.takeCode()}); answer.Outcome != wire.Accepted {
				s.T.Fatal(answer.Outcome, err)
			}
		}
	}},
	{"trusted browser", "trusted_browser", func(s *countedSite) func() {
		u, browser := s.hireUser(), s.NewBrowser()
		browser.EnterPassword(u.login).Submit("/step/code", site.Fields{"code": u.takeCode(), "trust": "yes"}).RequireName("account")
		browser.Restart()
		return func() { browser.EnterPassword(u.login).RequireName("account") }
	}},
	{"SMS", "sms", func(s *countedSite) func() {
		u := s.hireUserWithPhone()
		return func() { s.signInWithSMS(u) }
	}},
	{"passkey", "", func(s *countedSite) func() {
		u := s.hireUser()
		key := s.openAccountPage(u).AddPasskey()
		return func() { s.SignInWithPasskey(u.login, key) }
	}},
}

// recordSignIn returns the commands of one sign-in. The first use of a key, or its periodic test, can add some.
func (s *countedSite) recordSignIn(way countedSignIn) []tpm2.TPMCC {
	signIn := way.prepare(s)
	s.awaitNotices()
	s.takeCommands()

	signIn()
	s.awaitNotices()
	return s.takeCommands()
}

// expectCost repeats a sign-in until nothing has added to its commands.
func (s *countedSite) expectCost(way countedSignIn) {
	const maxTries = site.SendsPerPhone - 1
	want := slices.Sorted(slices.Values(swtpm.SignInCommands[way.cost]))

	var tries [][]tpm2.TPMCC
	for range maxTries {
		got := s.recordSignIn(way)
		if slices.Equal(slices.Sorted(slices.Values(got)), want) {
			s.T.Logf("%s: %d commands, in try %d", way.name, len(got), len(tries)+1)
			return
		}
		tries = append(tries, got)
	}
	s.T.Errorf("%s takes the commands %x, want %x", way.name, tries, swtpm.SignInCommands[way.cost])
}

// recordUsualSignIn returns the commands of the second cheapest of six sign-ins. A key's test can add to any of them,
// and dropOwnWork can take too much from one.
func (s *countedSite) recordUsualSignIn(way countedSignIn) []tpm2.TPMCC {
	var tries [6][]tpm2.TPMCC
	for i := range tries {
		tries[i] = s.recordSignIn(way)
	}

	slices.SortFunc(tries[:], func(a, b []tpm2.TPMCC) int { return len(a) - len(b) })
	return tries[1]
}

func TestSignInsCostWhatTheManualCounts(t *testing.T) {
	t.Parallel()
	s := startCountedSite(t)
	s.startConnectors()

	for _, way := range countedSignIns {
		s.expectCost(way)
	}
}

func TestSMSCostsTheSameAfterAllKeysWereRotated(t *testing.T) {
	t.Parallel()
	s := startCountedSite(t)
	s.startConnectors()

	before := s.hireUserWithPhone()
	rig.Check(t, s.rack.ApproveCommand(t, "key", "rotate", "--all", "--safe", s.rack.Safe.ConfigFile()))
	rig.Check(t, s.rack.Ceremony(rig.Deadline(t, rig.Patience)))
	after := s.hireUserWithPhone()

	for name, u := range map[string]*poolUser{"a number from before": before, "a number from after": after} {
		s.expectCost(countedSignIn{name, "sms", func(s *countedSite) func() {
			s.awaitEndOfCooldown()
			return func() { s.signInWithSMS(u) }
		}})
	}
}

// BenchmarkSignInCosts prints a table. "Whole sign-ins" in tests/bench/README.md describes it.
func BenchmarkSignInCosts(b *testing.B) {
	type costs struct {
		commands  [][]tpm2.TPMCC // as in countedSignIns
		isManaged bool
	}
	var versions []costs
	for _, program := range []string{rig.BinaryToCompareWith(b), rig.Binary(b)} {
		b.Run("count", func(b *testing.B) {
			restore := rig.UseBinary(b, program)
			s, counted := startCountedSite(b), costs{isManaged: !rig.BorrowsDirectDevice(b, program)}
			restore() // the rig knows only the pages of today's portal
			s.startConnectors()

			for _, way := range countedSignIns {
				counted.commands = append(counted.commands, s.recordUsualSignIn(way))
			}
			versions = append(versions, counted)
		})
	}
	if b.Failed() {
		return
	}

	chips := []string{"Intel", "Nuvoton", "Infineon"}
	fmt.Printf("\nThe chip's time for a whole sign-in, in ms: before, now, and the ratio\n  %-28s %9s", "sign-in", "commands")
	for _, chip := range chips {
		fmt.Printf(" %19s", chip)
	}

	before, now := versions[0], versions[1]
	for i, way := range countedSignIns {
		fmt.Printf("\n  %-28s %4d %4d", way.name, len(before.commands[i]), len(now.commands[i]))
		for _, chip := range chips {
			speed := rig.FindSpeed(b, chip)
			took := speed.Takes(before.commands[i], before.isManaged).Seconds() * 1000
			takes := speed.Takes(now.commands[i], now.isManaged).Seconds() * 1000
			fmt.Printf(" %7.0f %5.0f %5.2f", took, takes, takes/took)
		}
	}
	fmt.Println()
}
