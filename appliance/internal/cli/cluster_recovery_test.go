package cli

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestMergedVerdictIsProvedOnlyIfAllSchedulesWork(t *testing.T) {
	newNode := func(verdict string, schedule *wire.LastBackup, backupTime int64) nodeStatus {
		r := &wire.DisasterRecovery{Verdict: verdict, Backup: &wire.KnownBackup{MadeAt: time.Unix(backupTime, 0)}}
		return nodeStatus{ownView: wire.Cluster{Recovery: r, Backup: schedule}}
	}
	healthy := newNode(wire.VerdictProved, &wire.LastBackup{}, 2)

	for name, c := range map[string]struct {
		other nodeStatus
		want  string
	}{
		"fails":           {newNode(wire.VerdictNo, &wire.LastBackup{Problem: "full"}, 1), wire.VerdictNotProved},
		"has no schedule": {newNode(wire.VerdictNotProved, nil, 1), wire.VerdictProved},
		"is starting":     {newNode(wire.VerdictNotProved, &wire.LastBackup{Unknown: true}, 1), wire.VerdictProved},
	} {
		for _, nodes := range [][]nodeStatus{{healthy, c.other}, {c.other, healthy}} {
			if got := mergeVerdicts(nodes).Verdict; got != c.want {
				t.Errorf("another node %s: got %q, want %q", name, got, c.want)
			}
		}
	}
}
