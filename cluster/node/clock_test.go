package node_test

import (
	"crypto/x509"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// newRigWithOwnClock starts a node whose clock only this test moves.
func newRigWithOwnClock(t *testing.T) *rig {
	r := &rig{}
	r.Node = nodetest.New(t, func(c *node.Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) }
	})
	return r
}

// The second correction comes while the log's time still stands still after the first.
func TestClockCorrectionIsLoggedAndSigningGoesOn(t *testing.T) {
	t.Parallel()
	r, tenant := newRigWithOwnClock(t), newTenant()
	beforeErrors := r.Time()
	r.create(t, tenant, "alice")
	signInWithReceipt := func() {
		_, entry := r.begin(t, tenant, "alice")
		if _, err := r.LogReceipt(t.Context(), entry); err != nil {
			t.Fatal(err)
		}
	}

	for i, ahead := range []time.Duration{70 * time.Hour, 80 * time.Second} {
		jumpedAt := r.Time()
		r.wait(ahead)
		signInWithReceipt()
		r.wait(-ahead)
		signInWithReceipt()

		state, err := r.Account(tenant, "alice")
		if err != nil || state.Time > r.Time() {
			t.Fatalf("the account is still ahead: %+v, %v", state, err)
		}
		policy, err := r.LogPolicy(t.Context())
		corrections := audit.FindClockCorrections(policy)
		entries := r.search(t, node.LogQuery{Query: operationQuery(audit.OpCorrectClock)})
		if err != nil || len(corrections) != i+1 || len(entries) != i+1 {
			t.Fatalf("corrections %v, entries %v, %v", corrections, entries, err)
		}
		if since := account.Time(corrections[0].Since); since < beforeErrors || since > jumpedAt+1000 {
			t.Errorf("the error began at %d, want from %d to %d", since, beforeErrors, jumpedAt)
		}
	}
}

func TestSignInNoticesExpireBehindAnUndeliveredWarning(t *testing.T) {
	t.Parallel()
	r, tenant := newRigWithOwnClock(t), newTenant()
	receiver := r.connect(t, tenant, machine.ToFrontend)
	receiver.refusing(everything)
	r.create(t, tenant, "alice")
	r.do(t, tenant, "alice", func(c *account.Command) { c.ChangePassword = &account.ChangePassword{} })
	r.begin(t, tenant, "alice")
	r.outbox(t, tenant, machine.ToFrontend, 2)

	r.wait(time.Hour)
	r.outbox(t, tenant, machine.ToFrontend, 1)
	receiver.refusing(nil)
	receiver.arrives(t, "alice", account.NoticePasswordChanged)
}

func TestNodeCertificateSurvivesAClockCorrection(t *testing.T) {
	leaf, err := x509.ParseCertificate(newRig(t).Certificate.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	if corrected := time.Now().AddDate(0, 0, -18); leaf.NotBefore.After(corrected) {
		t.Errorf("it is valid only from %v", leaf.NotBefore)
	}
}
