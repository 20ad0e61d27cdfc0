package tpm_test

import (
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
)

func TestTPMThatComesBackClearedIsReportedAsSuch(t *testing.T) {
	k, changes := swtpm.New(t), make(chan hsm.State, 16)
	m := hsmtest.Start(t, rigOf(k), open(t, k), hsm.PoolConfig{
		PingEvery: 10 * time.Millisecond, RecoverEvery: 10 * time.Millisecond, OnChange: func(s hsm.State) { changes <- s },
	})
	check(t, m.CreateWrappingKey(t.Context(), 1))
	awaitState := func(fits func(hsm.State) bool) {
		t.Helper()
		for deadline := time.After(20 * time.Second); ; {
			select {
			case s := <-changes:
				if fits(s) {
					return
				}
			case <-deadline:
				t.Fatalf("the state stays %+v", m.State())
			}
		}
	}
	k.PullPower(t)
	awaitState(func(s hsm.State) bool { return s.Status == hsm.Gone && !hsm.IsReplacedReason(s.Reason) })
	check(t, m.Unwatched(func() error {
		k.PowerUp(t)
		_, err := tpm2.Clear{AuthHandle: tpm2.AuthHandle{Handle: tpm2.TPMRHLockout, Auth: tpm2.PasswordAuth(nil)}}.Execute(thiefAt(t, k).tpm)
		return err
	}))
	awaitState(func(s hsm.State) bool { return s.Status == hsm.Gone && hsm.IsReplacedReason(s.Reason) })
}
