package node

import (
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// Nodes that sleep together keep their term, and their monotonic clocks stand still.
func TestSleepOfTheMachineIsAnOutage(t *testing.T) {
	const term, began, hour = 7, account.Time(1_800_000_000_000), account.Time(3_600_000)
	recorded, restore := machine.Uptime{Last: began, Term: term}, &machine.BeginEpoch{Off: began + hour/2}

	for slept, mayStop := range map[time.Duration]bool{time.Hour: true, 0: false} { // without sleep, the wall clock has jumped
		var contact leaderContact
		contact.markHeard(began, time.Minute)
		contact.isRecorded = true
		contact.markHeard(began+hour, time.Minute+slept)

		err := contact.extendUptime(recorded, term, began+hour).CheckRestore(restore, began+hour)
		if mayStop != (err == nil) || contact.isRecorded == mayStop {
			t.Errorf("after a sleep of %v, a restore gets %v, and the next timestamp follows an outage: %v",
				slept, err, !contact.isRecorded)
		}
	}
}
