package directory

import (
	"errors"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func (r passwordRig) resetPassword(name string) error {
	r.t.Helper()
	return r.ResetPassword(r.t.Context(), r.delegation, r.find(name), wire.NewSecret(newPassword))
}

func TestDirectoryKeepsALockThroughAReset(t *testing.T) {
	t.Parallel()
	r := startPasswordRig(t, "ann")
	r.server.Lock("ann")
	if err := r.resetPassword("ann"); err != nil && !errors.Is(err, ErrLocked) {
		t.Fatal(err)
	}
	if _, err := r.Authenticate(t.Context(), "ann", wire.NewSecret(newPassword)); !errors.Is(err, ErrLocked) {
		t.Errorf("the new password gets %v", err)
	}
}

func TestResetWaitsUntilALockHasRunOut(t *testing.T) {
	t.Parallel()
	r := newPasswordRig(t, rig.StartOpenLDAP(t, ""))
	r.server.Add("ann")
	r.server.Set("ann", "pwdAccountLockedTime", time.Now().Add(-time.Hour).UTC().Format("20060102150405Z"))
	for _, duration := range []time.Duration{0, 2 * time.Hour} {
		r.server.SetLockDuration(duration)
		if err := r.resetPassword("ann"); !errors.Is(err, ErrLocked) {
			t.Errorf("with locks of %v, the reset gets %v", duration, err)
		}
	}
	r.server.SetLockDuration(30 * time.Minute)
	rig.Check(t, r.resetPassword("ann"))
	r.requirePassword("ann", newPassword)
}

func TestResetIsRefusedWhileLocksAreHidden(t *testing.T) {
	t.Parallel()
	for _, right := range []string{"none", "search"} {
		r := newPasswordRig(t, rig.StartOpenLDAP(t, "access to attrs=pwdAccountLockedTime by * "+right))
		r.server.Add("ann", "bob")
		if err := r.CheckDelegation(t.Context(), r.delegation); right == "none" && !errors.Is(err, errHiddenLock) {
			t.Errorf("the check gets %v", err)
		}
		r.server.Disable("ann")
		if err := r.resetPassword("ann"); !errors.Is(err, errHiddenLock) {
			t.Errorf("with the right %s, the reset gets %v", right, err)
		}
	}
}
