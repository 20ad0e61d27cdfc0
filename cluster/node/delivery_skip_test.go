package node_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

func (h *hook) askToSkip(what string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.skip = what
}

// addPhoneAndSignIn causes a notice of each sort, and waits until both are delivered or skipped.
func (r *rig) addPhoneAndSignIn(t *testing.T, tenant, name string) {
	r.create(t, tenant, name)
	r.phone(t, tenant, name, "p1", "+14155550101")
	r.begin(t, tenant, name)
	r.outbox(t, tenant, machine.ToFrontend, 0)
}

func TestReceiverGetsNoProgressOfSignInsWhileItAsksForThat(t *testing.T) {
	t.Parallel()
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToFrontend)
	r.connect(t, tenant, machine.ToGateway)
	countProgress := func(name string) (progress, others int) {
		for _, n := range h.about(t, name) {
			if n.Kind.IsSignInProgress() {
				progress++
			} else {
				others++
			}
		}
		return progress, others
	}

	for _, c := range []struct {
		name, skip   string
		wantProgress int
	}{
		{"ann", "", 1}, {"bob", "sign-in-progress", 0}, {"cyd", "sign-in-progress", 0}, {"dee", "everything", 1},
	} {
		h.askToSkip(c.skip)
		r.addPhoneAndSignIn(t, tenant, c.name)
		if progress, others := countProgress(c.name); progress != c.wantProgress || others == 0 {
			t.Errorf("after the header %q came %+v", c.skip, h.about(t, c.name))
		}
	}

	streamed, _, err := r.NoticesFrom(tenant, 1)
	streamed = slices.DeleteFunc(streamed, func(e node.NoticeEvent) bool { return e.Kind != account.NoticeBegun })
	if err != nil || len(streamed) != 4 {
		t.Errorf("the stream has %d of 4 sign-ins, %v", len(streamed), err)
	}
}

func TestRequestToSkipCountsOnlyFromAReceiverThatTakesNotices(t *testing.T) {
	t.Parallel()
	r, tenant := newRig(t), newTenant()
	h := r.connect(t, tenant, machine.ToFrontend)
	r.connect(t, tenant, machine.ToGateway)
	h.askToSkip("sign-in-progress")
	r.addPhoneAndSignIn(t, tenant, "ann")

	h.refusing(everything)
	r.create(t, tenant, "bob")
	r.phone(t, tenant, "bob", "p1", "+14155550101")
	r.awaitFailedDelivery(t, tenant)

	var isOffered atomic.Bool
	h.refusing(func(n account.Notice) bool {
		isOffered.CompareAndSwap(false, n.Kind == account.NoticeBegun)
		return true
	})
	r.begin(t, tenant, "ann")
	nodetest.Eventually(t, func() error {
		if !isOffered.Load() {
			return errors.New("the sign-in's notice wasn't posted")
		}
		return nil
	})
}
