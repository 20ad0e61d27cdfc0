package account

import (
	"fmt"
	"strings"
	"testing"
)

// typeCode returns an attempt after a verified password. Equal numbers stand for equal codes.
func (w *world) typeCode(number int, matches ...Match) *Command {
	c := w.verify(matches...)
	c.Verify.Repeat, c.Claims.IsPasswordVerified = fmt.Appendf(nil, "%016d", number), true
	return c
}

func (w *world) typeRightCode(number int) {
	w.now += minute
	w.want(Accepted, w.typeCode(number, w.current("phone")))
}

func (w *world) guessCodes(count int) {
	for range count {
		w.want(Wrong, w.typeCode(1000+len(w.entries)))
	}
}

func (w *world) countWrongCodeNotices() int {
	return len(copyWithout(w.notices, func(n Notice) bool { return n.Kind != NoticeWrongCodes }))
}

func TestWrongCodesWarnOnlyIfTheyLookLikeGuesses(t *testing.T) {
	for name, c := range map[string]struct {
		round    func(w *world, i int)
		isWarned bool
	}{
		"guesses":                         {func(w *world, _ int) { w.guessCodes(1) }, true},
		"guesses between the owner's own": {func(w *world, i int) { w.guessCodes(1); w.typeRightCode(i) }, true},
		"guessed backup codes": {func(w *world, i int) {
			c := w.typeCode(i)
			c.Verify, c.VerifyBackupCode = nil, &VerifyBackupCode{MAC: fmt.Appendf(nil, "%032d", i)}
			w.want(Wrong, c)
		}, true},
		"a few typos each day":      {func(w *world, i int) { w.guessCodes(4); w.typeRightCode(i); w.now += 24 * hour }, false},
		"a saved code":              {func(w *world, i int) { w.want(Wrong, w.typeCode(99)); w.typeRightCode(i) }, false},
		"a replay of the last code": {func(w *world, i int) { w.typeRightCode(i); w.want(Wrong, w.typeCode(i)) }, false},
		"a code used twice": {func(w *world, i int) {
			w.typeRightCode(i)
			w.want(Spent, w.typeCode(100+i, w.current("phone")))
		}, false},
		"no verified password": {func(w *world, i int) { c := w.typeCode(i); c.Claims = Claims{}; w.want(Wrong, c) }, false},
		"a suspended account":  {func(w *world, _ int) { w.state.Suspended = start; w.guessCodes(1) }, false},
		"no account":           {func(w *world, i int) { w.state = nil; w.guessCodes(WrongCodesToWarn) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := holder(t, "phone")
			for i := range 20 {
				c.round(w, i)
			}
			if (w.state.WarnedSince() != 0) != c.isWarned || (w.countWrongCodeNotices() > 0) != c.isWarned {
				t.Errorf("%d notices, and the warnings are %+v", w.countWrongCodeNotices(), w.state.Warnings)
			}
		})
	}
}

func TestWrongCodesSendOneNoticeAnHour(t *testing.T) {
	w := holder(t, "phone")
	for i, step := range []struct {
		wait             Time
		guesses, notices int
	}{{0, 4, 0}, {0, 1, 1}, {hour - 1, 5, 1}, {1, 1, 1}, {0, 4, 2}} {
		w.now += step.wait
		if w.guessCodes(step.guesses); w.countWrongCodeNotices() != step.notices {
			t.Fatalf("step %d: %d notices, want %d", i, w.countWrongCodeNotices(), step.notices)
		}
	}
}

func TestWarningCountsUntilALaterPasswordChange(t *testing.T) {
	w := holder(t, "phone")
	w.guessCodes(WrongCodesToWarn)
	w.now += HistoryPeriod
	w.typeRightCode(1)
	w.state.clearWarnings(start - 1)
	if w.state.WarnedSince() != start || len(w.state.Warnings.List) > 0 {
		t.Fatalf("after a week, the warnings are %+v", w.state.Warnings)
	}

	w.guessCodes(WrongCodesToWarn - 1)
	w.state.clearWarnings(w.now)
	if w.guessCodes(1); w.state.WarnedSince() != 0 {
		t.Errorf("after a new password and a typo, the warnings are %+v", w.state.Warnings)
	}
}

func TestDenialWarnsUnlessItWasAMistake(t *testing.T) {
	for reason, want := range map[DenyReason]int{NoReason: 1, NotMe: 1, ByMistake: 0} {
		w := holder(t, "phone")
		begin := w.begin("s1")
		begin.Begin.Place.Label, begin.Begin.Device.Name = "Bergen, Norway", "Firefox"
		w.want(Done, begin)
		w.want(Done, w.deny("s1", "phone", NoReason))
		w.want(Done, w.deny("s1", "phone", reason))

		got := w.state.RecentWarnings(w.now)
		if len(got) != want || want == 1 && got[0].Origin != (Origin{"Bergen, Norway", "Firefox"}) {
			t.Errorf("with the reason %q, the warnings are %+v", reason, got)
		}
		if strings.Contains(strings.Join(w.entries, ""), "Bergen") {
			t.Error("the log has the place")
		}
	}
}

func TestWarningsSurviveAClockCorrection(t *testing.T) {
	w := holder(t, "phone")
	w.now += 1000 * hour
	w.guessCodes(WrongCodesToWarn)

	w.state, w.now = w.state.CorrectClock(ClockCorrection{Number: 1, To: start}), start+hour
	if w.guessCodes(WrongCodesToWarn); w.state.WarnedSince() != start || w.countWrongCodeNotices() != 2 {
		t.Errorf("%d notices, and the warnings are %+v", w.countWrongCodeNotices(), w.state.Warnings)
	}
}
