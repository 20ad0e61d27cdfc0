package machine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"strongroom.internal/cluster/account"
)

// countingReader counts the records that are read.
type countingReader struct {
	Reader
	count int
}

func (r *countingReader) Get(key []byte) ([]byte, error) {
	r.count++
	return r.Reader.Get(key)
}

func (r *countingReader) Scan(prefix, from []byte, fn func(key, value []byte) bool) error {
	return r.Reader.Scan(prefix, from, func(key, value []byte) bool {
		r.count++
		return fn(key, value)
	})
}

func TestListingReadsNoLogoutThatItDoesNotNeed(t *testing.T) {
	state := newState()
	for i := range 1000 {
		queuedLogout{sid: fmt.Sprint("paused", i), took: 10, steps: rejectedTry}.addTo(state)
		queuedLogout{sid: fmt.Sprint("failing", i), steps: failedTry}.addTo(state)
	}

	reader := &countingReader{Reader: state}
	due := must(State{reader}.DueLogouts("acme", testTime+10*logoutMinute, 8))
	if len(due) != 8 || reader.count > 30 {
		t.Errorf("%d are due, and %d records were read", len(due), reader.count)
	}
}

func TestUpgradeKeepsTheListOfLogouts(t *testing.T) {
	for seed := range uint64(20) {
		random, state := rand.New(rand.NewPCG(seed, 1)), newStateAtLevel(levelLogoutIndex-1)
		for i := range random.IntN(40) {
			queued := account.Time(random.IntN(5))
			steps := [][]LogoutStep{nil, failedTry, rejectedTry, failedRepeat}[random.IntN(4)]
			queuedLogout{sid: fmt.Sprint("s", 100+i), queued: queued, took: queued + account.Time(random.IntN(5)), steps: steps}.addTo(state)
		}
		earlier := maps.Clone(state)
		if state.count(logoutIndexPrefix) > 0 {
			t.Fatal("there is an index that nodes of the last release wouldn't keep")
		}
		must((&Level{Number: levelLogoutIndex, Release: "1.12.0"}).decide(state, testTime)).write()

		for _, now := range []account.Time{testTime - dayLength, testTime + 5*logoutMinute, testTime + logoutHour} {
			want, got := must(State{earlier}.LogoutQueues("acme", now, 64)), must(State{state}.LogoutQueues("acme", now, 64))
			isSame := func(a, b LogoutQueue) bool { return a.LongestWait == b.LongestWait && slices.Equal(a.Due, b.Due) }
			if !slices.EqualFunc(want, got, isSame) {
				t.Errorf("seed %d, after %d ms: %+v, want %+v", seed, now-testTime, got, want)
			}
		}
	}
}
