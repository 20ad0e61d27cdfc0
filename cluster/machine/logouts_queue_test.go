package machine

import (
	"fmt"
	"slices"
	"testing"

	"strongroom.internal/cluster/account"
)

// queuedLogout is a logout of the client wiki. Its times are minutes after testTime.
type queuedLogout struct {
	sid          string
	queued, took account.Time
	steps        []LogoutStep // all at the time took
}

func (x queuedLogout) addTo(state memory) {
	queuedAt := testTime + x.queued*logoutMinute
	logout := Logout{
		LogoutRef: LogoutRef{Tenant: "acme", Client: "wiki", ID: fmt.Sprintf("%012x-%s", queuedAt, x.sid)},
		SID:       x.sid, Issued: queuedAt, CountedAt: queuedAt,
	}
	for _, step := range x.steps {
		logout, _ = logout.advance(step, testTime+x.took*logoutMinute)
	}
	replaceLogout(state, must(State{state}.Level()).Number, nil, &logout)
}

var (
	failedTry    = []LogoutStep{LogoutTaken}
	rejectedTry  = []LogoutStep{LogoutTaken, LogoutRejected}
	failedRepeat = []LogoutStep{LogoutTaken, LogoutAccepted, LogoutTaken}
)

func TestLogoutQueueListsTheMostUrgentFirst(t *testing.T) {
	for name, want := range map[string][]queuedLogout{
		"new ones from both ends": {
			{sid: "newest", queued: 4},
			{sid: "oldest", queued: 1},
			{sid: "third", queued: 3},
			{sid: "second", queued: 2},
		},
		"a first try before any other": {
			{sid: "new", queued: 9}, {sid: "failed", steps: failedTry}, {sid: "rejected", steps: rejectedTry},
		},
		"retries by their age at the last try, and repeats last": {
			{sid: "once, lately", queued: 8, took: 8, steps: failedTry},
			{sid: "once, long ago", queued: 1, took: 1, steps: failedTry},
			{sid: "often", queued: 2, took: 7, steps: failedTry},
			{sid: "repeat", queued: 9, took: 9, steps: failedRepeat},
		},
	} {
		t.Run(name, func(t *testing.T) {
			state := newState()
			for _, logout := range want {
				logout.addTo(state)
			}

			due := must(State{state}.DueLogouts("acme", testTime+10*logoutMinute, 64))
			if !slices.EqualFunc(due, want, func(got Logout, x queuedLogout) bool { return got.SID == x.sid }) {
				t.Errorf("due: %+v", due)
			}
		})
	}
}

func TestLogoutQueueHidesNothingBehindFailingLogouts(t *testing.T) {
	state := newState()
	for i := range 500 {
		queuedLogout{sid: fmt.Sprint("failing", i), steps: failedTry}.addTo(state)
	}
	queuedLogout{sid: "rejected", queued: 1, took: 1, steps: rejectedTry}.addTo(state)
	queuedLogout{sid: "new", queued: 2}.addTo(state)

	due := must(State{state}.DueLogouts("acme", testTime+2*logoutMinute, 64))
	if len(due) != 64 || due[0].SID != "new" || due[2].SID != "rejected" {
		t.Errorf("%d are due, beginning with %+v", len(due), due[:3])
	}
}

func TestLogoutQueueMeasuresTheOldestLogoutThatWasNeverAccepted(t *testing.T) {
	state := newState()
	queuedLogout{sid: "repeat", steps: failedRepeat}.addTo(state)
	queuedLogout{sid: "paused", queued: 3, took: 20, steps: rejectedTry}.addTo(state)
	queuedLogout{sid: "new", queued: 19}.addTo(state)

	for now, want := range map[account.Time]account.Time{
		testTime + 20*logoutMinute: 17 * logoutMinute,
		testTime + 365*dayLength:   logoutHour, // the clocks have jumped
		testTime - dayLength:       0,
	} {
		if got := must(State{state}.LogoutQueues("acme", now, 64))[0].LongestWait; got != want {
			t.Errorf("after %d ms, the longest wait is %d ms, want %d", now-testTime, got, want)
		}
	}
}
