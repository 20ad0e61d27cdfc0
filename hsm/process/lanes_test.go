package process

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

// writes counts writes, and the messages in them.
type writes struct{ writes, messages int }

func (w *writes) Write(b []byte) (int, error) {
	w.writes++
	_ = readMessages(bytes.NewReader(b), func([]byte) error { w.messages++; return nil })
	return len(b), nil
}

func TestALaneWritesAnswersTogetherAndKeepsNone(t *testing.T) {
	var w writes
	l := &lanes{queue: make(chan *request, laneQueue), out: &sender{to: &w}}
	l.handle = func(q *request) { check(t, l.out.enqueue(response{ID: q.ID})) }
	for range 2*answersTogether + 1 {
		l.queue <- &request{}
	}
	close(l.queue)
	l.run()
	if want := (writes{3, 2*answersTogether + 1}); w != want {
		t.Errorf("got %+v, want %+v", w, want)
	}
}

func TestACallThatHangsInALaneStopsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang, answered := make(chan struct{}), make(chan uint64, 3)
		l := &lanes{queue: make(chan *request, laneQueue), out: &sender{to: io.Discard}, handle: func(q *request) {
			if q.ID == 1 {
				<-hang
			}
			answered <- q.ID
		}}
		defer close(l.queue)
		defer close(hang)
		go l.run()
		l.queue <- &request{ID: 1}
		l.queue <- &request{ID: 2}
		for looks, want := range []int{0, 0, 1} {
			if synctest.Wait(); len(answered) != want {
				t.Fatalf("after %d looks, %d calls are answered; want %d", looks, len(answered), want)
			}
			l.addLaneIfStalled()
		}
	})
}

// slack answers the timer slack of its thread, and leaves that of a small machine behind.
var slack = registerCall("slack", func(context.Context, *Server, none) (int, error) {
	found, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1_000_000, 0, 0, 0)
	return found, err
})

func TestCallsOutsideOfLanesSleepExactly(t *testing.T) {
	r, exact := newRig(t), 0
	for range 100 {
		found, err := slack(t.Context(), r.Client, none{})
		check(t, err)
		if found == linuxSlack {
			exact++
		}
	}
	if exact < 80 { // Go can move a call to another thread at any time
		t.Errorf("%d of 100 calls have the timer slack of Linux", exact)
	}
}
