//go:build e2e && interop

package faults

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// earlierTenant was made with the last release, whose connectors keep running.
type earlierTenant struct {
	connectors
	signIns []signIn

	suspended, leaver, laterLeaver fobUser
	mailUser                       rig.Person
	mailPassword                   wire.Secret
}

func newEarlierTenant(t *testing.T, m *manual, directory *rig.Directory, policy wire.Policy) *earlierTenant {
	x := m.r.Tenant(t, func(p *wire.Policy) {
		*p = policy
		p.AllowImport, p.AllowAppPasswords = true, true
	})
	e := &earlierTenant{connectors: connectors{x, directory, filepath.Join(m.programs, oldProgram)}}
	e.signIns = []signIn{e.answerChallenge(), e.answerPAM(), e.signInToApplication(false)}

	e.suspended, e.leaver, e.laterLeaver = newFobUser(x), newFobUser(x), newFobUser(x)
	e.suspended.setSuspension(m.r.Operator, wire.AccountSuspension{Suspended: true})
	directory.Add(e.leaver.Account, e.laterLeaver.Account)
	directory.Disable(e.leaver.Account)

	mailUser := newFobUser(x)
	password := mailUser.ProvedWithCode(mailUser.code(0)).Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}})
	e.mailUser, e.mailPassword = mailUser.Person, password.Issued.Password
	return e
}

func (e *earlierTenant) expectHonestUsersIn(t *testing.T, turn int) {
	t.Helper()
	for _, signIn := range e.signIns {
		signIn(t, turn)
	}
	for _, service := range []string{"imap", "smtp"} {
		expectAccepted(t, service, e.mailUser.Verify(0, wire.Verification{AppPassword: e.mailPassword, Service: service}))
	}
}

func (e *earlierTenant) expectKeysToDoOnlyTheirJobs(t *testing.T) {
	t.Helper()
	x := e.tenant
	if _, err := x.At(0).PutSuspension(t.Context(), e.suspended.Account, wire.AccountSuspension{}); rig.Problem(err) != "forbidden" {
		t.Errorf("a front-end lifts an operator's suspension from before the upgrade: %v", err)
	}

	key, err := device.NewKey()
	rig.Check(t, err)
	machine, user := x.Rack.As(t, "verifier", x.Name), e.laterLeaver
	begun, err := machine.BeginSignIn(t.Context(), user.Account, rig.NewMac)
	rig.Check(t, err)
	_, err = machine.Verify(t.Context(), user.Account, wire.Verification{
		SignIn: begun.ID, Code: secret(user.code(0)), Trust: &wire.NewCredential{Device: &wire.Device{PublicKey: key.Public()}},
	})
	if rig.Problem(err) != "forbidden" {
		t.Errorf("a verifier adds a device: %v", err)
	}
}

// expectLeaversOut runs today's directory sync. An unlinked account may be a service's, so an earlier match is confirmed.
func (e *earlierTenant) expectLeaversOut(t *testing.T) {
	t.Helper()
	x := e.tenant
	sync := fmt.Sprintf("%q connect directory run --config %q", rig.Binary(t), x.Rack.ClientConfig(t, issueDeskKey(x, "enroller"), e.directory.Table()))
	isSuspended := func(u fobUser) bool { return !u.Read(0).SuspendedAt.IsZero() }

	said := rig.Shell(t, "", sync+" 2>&1 || echo exit $?")
	if isSuspended(e.leaver) || !strings.Contains(said, "--allow-matches") || !strings.Contains(said, "exit 4") {
		t.Errorf("the match from before the upgrade isn't listed for confirmation:\n%s", said)
	}

	rig.Shell(t, "", sync+" --allow-matches 1")
	if !isSuspended(e.leaver) || isSuspended(e.laterLeaver) {
		t.Error("the confirmation doesn't suspend exactly the leaver")
	}
}

// TestInteropUpgradeClosesTheHolesOfEachKindOfTenant has the policies that each way of the last release has made.
func TestInteropUpgradeClosesTheHolesOfEachKindOfTenant(t *testing.T) {
	m, directory := openEarlierRack(t, buildLastRelease), rig.StartCompany(t)
	officer := func(name string) string {
		return name + " " + rig.Shell(t, t.TempDir(), "ssh-keygen -q -t ed25519 -N '' -C '' -f key && cat key.pub")
	}
	tenants := map[string]*earlierTenant{}
	for way, policy := range map[string]wire.Policy{
		"policy set":           {},
		"dev and the lab":      {AllowReveal: true},
		"a short company.toml": {Managed: true, FoldNames: true, AllowReveal: true},
		"the officers' recipe": {Managed: true, FoldNames: true, Officers: []string{officer("olga"), officer("otto")}},
		"the example company":  {Managed: true, FoldNames: true, AllowReveal: true, EnforceStepUps: true, ResetWaitMinutes: 15},
	} {
		tenants[way] = newEarlierTenant(t, m, directory, policy)
		tenants[way].expectHonestUsersIn(t, 0)
	}

	for _, c := range m.r.Chassis {
		m.follow(t, "block:upgrade-node", c)
		rig.Check(t, c.AwaitReady(rig.Deadline(t, rig.Patience)))
	}
	m.awaitNewLevel(t)

	for way, e := range tenants {
		t.Log(way)
		e.expectHonestUsersIn(t, 1)
		e.expectKeysToDoOnlyTheirJobs(t)
		e.expectLeaversOut(t)

		facts, err := e.tenant.At(0).GetEligibility(client.WithTenant(t.Context(), e.tenant.Name), wire.EligibilityQuery{Platform: "none"})
		rig.Check(t, err)
		if facts.IsNewTenant || (facts.Officers != nil && facts.Officers.WaitMinutes != 15) {
			t.Errorf("after the upgrade: %+v, with the officers %+v", facts, facts.Officers)
		}
	}

	status := rig.Shell(t, "", fmt.Sprintf("%q cluster status --client-config %q 2>&1 || true",
		rig.Binary(t), m.r.ClientConfig(t, m.r.Rack.Operator(), "")))
	if !strings.Contains(status, tenants["the officers' recipe"].tenant.Name+"/olga") {
		t.Errorf("the status doesn't name the officers without an account:\n%s", status)
	}
}
