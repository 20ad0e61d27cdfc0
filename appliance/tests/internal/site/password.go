package site

import (
	"context"
	"errors"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"strongroom.internal/tests/rig"
)

// ChangeDirectoryPassword sets a password as IT would, at a time that the directory dates after all that came before.
func (s *Site) ChangeDirectoryPassword(login, password string) {
	s.T.Helper()
	AwaitNextSecond(s.T, time.Now())
	s.Directory.SetPassword(login, password)
	if !s.Directory.TakesFormerPassword() { // slapd takes an administrator's password for a temporary one
		s.Directory.Set(login, "pwdReset")
	}
}

// AwaitNextSecond is for times that have no fractions. It reads the kernel's coarse clock, as slapd does through time(2).
// That clock is some milliseconds behind time.Now. Only that lag is used, because a shifted date misses system calls.
func AwaitNextSecond(t testing.TB, after time.Time) {
	t.Helper()
	rig.Eventually(t, func(context.Context) error {
		now := time.Now()
		var coarse, exact unix.Timespec
		rig.Check(t, unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &coarse))
		rig.Check(t, unix.ClockGettime(unix.CLOCK_REALTIME, &exact))

		if lag := time.Duration(exact.Nano() - coarse.Nano()); now.Add(-lag).Unix() <= after.Unix() {
			return errors.New("the second isn't over")
		}
		return nil
	})
}
