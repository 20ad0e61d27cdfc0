package backups

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/tests/rig"
)

func TestRevocationsBringABackupForwardAtABoundedPace(t *testing.T) {
	now := time.Date(2027, 3, 1, 9, 0, 0, 0, time.UTC)
	ago := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }

	for name, c := range map[string]struct {
		pace   revocationPace
		newest time.Time
		turn   int
		want   time.Duration
	}{
		"after a quiet hour":     {revocationPace{}, ago(60), 0, 0},
		"at the third node":      {revocationPace{}, ago(60), 2, time.Minute},
		"during a flood":         {revocationPace{}, ago(1), 0, 4 * time.Minute},
		"after a failed try":     {revocationPace{triedAt: ago(1)}, ago(60), 0, 4 * time.Minute},
		"if a backup takes long": {revocationPace{lastTook: 3 * time.Minute}, ago(10), 0, 50 * time.Minute},
	} {
		c.pace.every, c.pace.lackedSince = 24*time.Hour, now
		if got := c.pace.dueTime(c.newest, c.turn).Sub(now); got != c.want {
			t.Errorf("%s: it is due in %v, want %v", name, got, c.want)
		}
	}
}

func TestOnlyARevocationBringsTheNextBackupForward(t *testing.T) {
	c := config.Backup{To: t.TempDir(), Keep: 7, Every: 100_000 * time.Hour}
	n := nodetest.New(t)
	s := steppedSchedule{Schedule: NewSchedule(c, n.Node, hclog.NewNullLogger()), t: t}
	countBackupsAfter := func(describe func(*account.Command)) int {
		command, err := n.Command(node.Caller{Tenant: "acme"}, "", "ann")
		rig.Check(t, err)
		describe(command)
		_, _, err = n.Commit(t.Context(), command)
		rig.Check(t, err)

		s.pace = revocationPace{} // without pauses
		rig.Check(t, s.look())
		return len(s.known)
	}

	got := []int{
		countBackupsAfter(func(c *account.Command) { c.Create = &account.Create{} }),
		countBackupsAfter(func(c *account.Command) { c.Suspend = &account.Suspend{} }),
		countBackupsAfter(func(c *account.Command) { c.Suspend = &account.Suspend{Lift: true} }),
	}
	if !slices.Equal(got, []int{1, 2, 2}) {
		t.Errorf("after a creation, a suspension and its end, there are %v backups", got)
	}
}
