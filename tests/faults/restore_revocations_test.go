//go:build e2e

package faults

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// fobUser is a person with an HOTP token.
type fobUser struct {
	rig.Person
	code func(counter int) string
}

func newFobUser(x *rig.Tenant) fobUser {
	p, code := hotp(x)
	return fobUser{p, code}
}

// isLetIn presses the button as often as any restore demands.
func (u fobUser) isLetIn() bool {
	return u.Enter(0, u.code(account.GapCounters)).Outcome == wire.Accepted
}

func (u fobUser) setSuspension(c *client.Client, change wire.AccountSuspension) int64 {
	answer, err := c.PutSuspension(client.WithTenant(u.Context(), u.Name), u.Account, change)
	rig.Check(u.T(), err)
	return answer.Entry
}

// lostPeriod is a tenant in which users and a key were shut out after the state that is restored.
type lostPeriod struct {
	keptRack
	x *rig.Tenant

	dismissed, robbed, returned, framed, busy, bystander fobUser
	stolenKey                                            *client.Client
	framedAt                                             int64 // the entry in which an intruder has suspended a user
}

const busyUses = 55

func newLostPeriod(t *testing.T, nodes int) *lostPeriod {
	l := &lostPeriod{keptRack: keptRack{Rack: openOwnRack(t, firmwaresim.Config{Nodes: nodes}), t: t, dir: t.TempDir()}}
	l.x = l.Tenant(t)
	for _, user := range []*fobUser{&l.dismissed, &l.robbed, &l.returned, &l.framed, &l.busy, &l.bystander} {
		*user = newFobUser(l.x)
	}
	l.stolenKey = l.As(t, firmwaresim.Frontend, l.x.Name, l.Chassis[0])
	return l
}

// closeDoors acts at one node, and exports the log.
func (l *lostPeriod) closeDoors(node int) {
	frontEnd := l.x.At(node)
	l.dismissed.setSuspension(l.Operator, wire.AccountSuspension{Suspended: true})
	l.robbed.setSuspension(frontEnd, wire.AccountSuspension{Suspended: true, Credential: l.robbed.Read(node).Credentials[0].ID})
	l.returned.setSuspension(frontEnd, wire.AccountSuspension{Suspended: true})
	l.returned.setSuspension(frontEnd, wire.AccountSuspension{})
	l.framedAt = l.framed.setSuspension(frontEnd, wire.AccountSuspension{Suspended: true})
	for counter := range busyUses {
		expectAccepted(l.t, "the busy token", l.busy.Enter(node, l.busy.code(counter)))
	}

	all, err := l.Operator.GetClients(l.t.Context())
	rig.Check(l.t, err)
	for _, c := range all.Clients {
		if strings.HasSuffix(c.Identity, "/frontend/test") {
			l.run("client suspend --yes " + c.Identity)
		}
	}
	l.Signed(l.t, node, l.Head(l.t))
	l.run("audit export --out DIR/log.tar")
}

// restore brings the first node back, with the export.
func (l *lostPeriod) restore(backups ...string) {
	ctx, node := rig.Deadline(l.t, 3*rig.Patience), l.Chassis[0]
	rig.Check(l.t, l.Restore(ctx, node, append(backups, l.split(fmt.Sprint("--export DIR/log.tar --strike ", l.framedAt))...)...))
	rig.Check(l.t, node.PowerOn(ctx))
	rig.Check(l.t, node.AwaitReady(ctx))
}

func (l *lostPeriod) expectDoorsClosed() {
	t := l.t
	if _, err := l.stolenKey.GetAccount(t.Context(), l.bystander.Account); err == nil {
		t.Error("the suspended key reads accounts")
	}
	if l.dismissed.isLetIn() || l.robbed.isLetIn() {
		t.Error("the suspended account or the suspended token signs in")
	}
	if _, err := l.x.At(0).PutSuspension(t.Context(), l.dismissed.Account, wire.AccountSuspension{}); rig.Problem(err) != "forbidden" {
		t.Errorf("the front-end lifts the operator's suspension: %v", err)
	}

	firstUnused := busyUses * (account.LookAhead + 1)
	expectAccepted(t, "the busy token's next code", l.busy.Enter(0, l.busy.code(firstUnused)))
	for name, user := range map[string]fobUser{"resumed": l.returned, "struck": l.framed, "untouched": l.bystander} {
		if !user.isLetIn() {
			t.Errorf("the %s user is locked out", name)
		}
	}
}

func TestRestoreFromABackupClosesWhatTheExportHasClosed(t *testing.T) {
	t.Parallel()
	l := newLostPeriod(t, 1)
	l.run("backup make DIR/backup")
	l.closeDoors(0)

	rig.Check(t, l.Chassis[0].Kill())
	rig.Check(t, l.Renew(t.Context(), l.Chassis[0]))
	l.restore(filepath.Join(l.dir, "backup"))

	l.expectDoorsClosed()
}

func TestRestoreFromANodeThatWasBehindClosesWhatTheExportHasClosed(t *testing.T) {
	t.Parallel()
	l := newLostPeriod(t, 3)
	_, err := l.stolenKey.GetAccount(t.Context(), l.bystander.Account) // the first node has caught up
	rig.Check(t, err)
	rig.Check(t, l.Chassis[0].PowerOff())
	l.Leader(t)
	l.closeDoors(1)

	for _, c := range l.Chassis[1:] {
		rig.Check(t, c.Kill())
	}
	l.restore()

	l.expectDoorsClosed()
}
