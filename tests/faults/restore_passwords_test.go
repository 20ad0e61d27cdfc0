//go:build e2e

package faults

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// A directory shows only the newest password change. It may hide one that had ended an intruder's app password.
func TestPasswordChangeAfterARestoreIsRoutineOnlyIfTheOldPasswordWasSeen(t *testing.T) {
	t.Parallel()
	r := keptRack{Rack: openOwnRack(t, firmwaresim.Config{Nodes: 1}), t: t, dir: t.TempDir()}
	tenant := r.Tenant(t)
	seen, undated, unseen := tenant.Person(), tenant.Person(), tenant.Person()
	for _, p := range []rig.Person{seen, undated, unseen} {
		p.Proved(p.Device()).Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}})
	}
	r.run("backup make DIR/backup")
	r.restoreBackup()

	lastYear := time.Now().AddDate(-1, 0, 0)
	if watch := fetchAccount(t, seen).PasswordWatch; !watch.AtRisk || !lastYear.After(watch.ChangedAfter) {
		t.Fatalf("connectors wouldn't report an old password: %+v", watch)
	}
	reportPasswordChange(t, seen, lastYear)
	if watch := fetchAccount(t, seen).PasswordWatch; watch.AtRisk || lastYear.After(watch.ChangedAfter) {
		t.Fatalf("connectors would keep reporting the old password: %+v", watch)
	}
	reportPasswordChange(t, undated, time.Unix(1, 0))

	afterTheGap := time.Now().Add(4 * time.Minute) // a directory's clock may be this far ahead
	for _, p := range []rig.Person{seen, undated} {
		reportPasswordChange(t, p, afterTheGap)
		if left := fetchAccount(t, p).Credentials; len(left) != 2 {
			t.Errorf("a routine change leaves %+v, want the device and the app password", left)
		}
	}

	reportPasswordChange(t, unseen, afterTheGap)
	if left := fetchAccount(t, unseen).Credentials; len(left) != 1 || left[0].Device == nil {
		t.Errorf("a change that may hide another leaves %+v, want only the device", left)
	}
}

func fetchAccount(t *testing.T, p rig.Person) *wire.Account {
	t.Helper()
	account, err := p.At(0).GetAccount(t.Context(), p.Account)
	rig.Check(t, err)
	return account
}

func reportPasswordChange(t *testing.T, p rig.Person, at time.Time) {
	t.Helper()
	_, err := p.At(0).ReportDirectory(t.Context(), p.Account, wire.DirectoryReport{PasswordChangedAt: at})
	rig.Check(t, err)
}
