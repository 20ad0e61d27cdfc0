package helpdesk

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestMailLeaseExcludesOtherDesksForOnePeriod(t *testing.T) {
	first, second := &Desk{outbox: newOutbox(":7311")}, &Desk{outbox: newOutbox(":7312")}
	m := mailing{name: "owner x", due: time.Date(2027, 1, 4, 9, 59, 59, 0, time.UTC)}
	held := first.makeLease(m, m.due)

	for after, want := range map[time.Duration]bool{-maxClockSkew: true, mailLease - time.Second: true, mailLease: false} {
		lease := second.makeLease(m, m.due.Add(after))
		isExcluded := lease.ID.Reveal() == held.ID.Reveal() && lease.Holder.Reveal() != held.Holder.Reveal()
		if isExcluded != want {
			t.Errorf("after %v, the second desk is excluded: %v", after, isExcluded)
		}
	}
}

func TestOutboxKeepsTryingWhileAnotherDeskHasTheLease(t *testing.T) {
	o, tries := newOutbox(""), 0
	for _, result := range []error{errLeaseTaken, nil, nil} {
		if err := o.runUnlessFinished("owner x", &wire.Proposal{}, func() error { tries++; return result }); err != nil {
			t.Error(err)
		}
	}
	if tries != 2 {
		t.Errorf("the outbox has tried %d times, want 2", tries)
	}
}
