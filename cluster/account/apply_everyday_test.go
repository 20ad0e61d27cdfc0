package account

import (
	"bytes"
	"testing"
)

// The phone was two minutes behind, and its clock is corrected.
func TestARightClockCountsAfterADriftAndCostsItsChance(t *testing.T) {
	w := ann(t, "phone")
	w.want(Accepted, w.resync("phone", w.step()-5))
	w.now += minute
	w.want(Accepted, w.verify(w.current("phone")))

	for range Budget / 400 {
		w.want(Wrong, w.verify())
	}
	w.want(Locked, w.verify())
}

func TestAModuleThatRefusesIsALockThatCostsNothing(t *testing.T) {
	w := ann(t, "phone")
	c := w.verify()
	c.Verify.MACs, c.Throttled = 0, w.now+15*minute
	if r := w.want(Locked, c); r.RetryAt != c.Throttled || w.state.Throttled != c.Throttled || w.attempts() != (Attempts{}) {
		t.Errorf("%+v leaves %+v", r, w.state)
	}
	if w.want(Accepted, w.verify(w.current("phone"))); w.state.Throttled != 0 { // at another node
		t.Error("the help desk still sees it")
	}
}

// Any of them may have been used after the backup was made.
func TestBackupCodesEndWithARestoreAndLeaveTheAccountClosed(t *testing.T) {
	s := ann(t).state
	s.BackupCodes = BackupCodes{Left: [][]byte{bytes.Repeat([]byte{1}, MACSize)}, Added: start}
	s = s.Enter(newEpoch(2, start+hour))
	isClosed := s.lacksProofToAdd(Policy{Level: NewestLevel}, &Command{Time: start + day, Strict: true}, "")
	if len(s.BackupCodes.Left) > 0 || !isClosed {
		t.Errorf("%+v", s)
	}
}
