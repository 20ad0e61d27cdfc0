package machine

import (
	"fmt"
	"testing"

	"strongroom.internal/cluster/account"
)

// outboxWithBacklog is outboxOf with a count of pending notices.
func outboxWithBacklog(t *testing.T, waiting uint32) memory {
	m := outboxOf(t)
	m.Set([]byte(policyPrefix+"acme"), Encode(account.Policy{Recovery: account.RecoveryPolicy{Allow: true}}))
	m.Set([]byte(headPrefix+"acme"), Encode(Outbox{Indexed: true, Waiting: [3]uint32{ToFrontend: waiting}}))
	return m
}

func TestSignInNoticesLeaveRoomForWarnings(t *testing.T) {
	for waiting, wantRecovery := range map[uint32]account.Outcome{
		maxPendingForSignIns: account.Done, maxPending: account.Full, 2 * maxPending: account.Full,
	} {
		m := outboxWithBacklog(t, waiting)
		got := m.run(t, beginningOf("s1")).Outcome
		head := m.head(t)
		if got != account.Done || head.Waiting[ToFrontend] != waiting || head.Lost != 0 || m.count(noticePrefix) != 1 {
			t.Errorf("with %d pending notices, beginning a sign-in: %v, and the outbox is %+v", waiting, got, head)
		}

		got = m.run(t, func(c *account.Command) {
			c.StartRecovery = &account.StartRecovery{ID: "r1", Nonce: []byte("0123456789abcdef")}
		}).Outcome
		if got != wantRecovery {
			t.Errorf("with %d pending notices, starting a recovery: %v, want %v", waiting, got, wantRecovery)
		}
	}
}

func TestSignInNoticesOfALoopLeaveRoomForOtherAccounts(t *testing.T) {
	m := outboxWithBacklog(t, longBacklog)
	for i := range 100 {
		m.run(t, beginningOf(fmt.Sprint("s", i)))
	}
	looped := m.count(pendingPrefix)

	m.run(t, func(c *account.Command) { c.Account, c.Create = "bob", &account.Create{} })
	m.run(t, func(c *account.Command) { c.Account = "bob"; beginningOf("s")(c) })
	if all := m.count(pendingPrefix); looped > maxPendingPerAccount+1 || all != looped+1 {
		t.Errorf("the loop has queued %d notices, and the other account %d", looped, all-looped)
	}
}
