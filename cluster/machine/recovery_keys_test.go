package machine

import (
	"bytes"
	"crypto/ecdsa"
	"testing"

	"strongroom.internal/cluster/account"
)

func TestRecoveryRecipientNeedsTheApprovedSafeAndNeverGoesBack(t *testing.T) {
	m, _ := founded(t)
	approved, _ := m.storeFirstSafe(t)
	other, _ := newSafe(t)
	expect := func(safe *ecdsa.PrivateKey, version, number uint32, want account.Outcome) {
		t.Helper()
		q := &RecoveryRecipient{Key: bytes.Repeat([]byte{1}, recipientKeySize), Version: version, Number: number}
		q.Signature = signWith(t, safe, q.Text("one"))
		if got := m.apply(t, Command{SetRecoveryRecipient: q}); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}

	expect(other, 1, 0, account.BadSignature)
	expect(approved, 1, 5, account.Done)
	expect(approved, 1, 5, account.Conflict)
	expect(approved, 2, 0, account.Done)
	expect(approved, 1, 6, account.Conflict)

	if got := must(State{m}.RecoveryKeys()).Recipient; got.Version != 2 {
		t.Errorf("the recipient is %+v", got)
	}
	m.Set([]byte(wrappingRecord), Encode(Wrapping{Active: 3}))
	if got := must(State{m}.RecoveryKeys()).Recipient; got.Key != nil {
		t.Errorf("after a rotation, new nodes would make keys for %+v", got)
	}
}

func TestNodeReportsOnlyItsOwnRecoveryKey(t *testing.T) {
	report := &NodeRecoveryKey{Node: "n1"}
	if own, other := report.check("n1"), report.check("n2"); own != nil || other == nil {
		t.Errorf("from the node itself: %v; from another: %v", own, other)
	}
}
