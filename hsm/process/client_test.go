package process

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"strongroom.internal/hsm"
)

// Status reports and the supervisor set the state at the same time. The log must still end with the state that holds.
func TestChangesOfStateAreReportedOneAtATimeAndInOrder(t *testing.T) {
	var reporting atomic.Int32
	var lastReported atomic.Uint32
	client := &Client{config: Config{OnChange: func(s hsm.State) {
		if reporting.Add(1) > 1 {
			t.Error("two changes are reported at once")
		}
		defer reporting.Add(-1)
		runtime.Gosched()
		lastReported.Store(uint32(s.Status))
	}}}
	var reporters sync.WaitGroup
	for _, status := range []hsm.Status{hsm.Ready, hsm.Gone} {
		reporters.Go(func() {
			for i := 0; i < 100 && !t.Failed(); i++ {
				client.setState(hsm.State{Status: status})
			}
		})
	}
	reporters.Wait()
	if got, want := hsm.Status(lastReported.Load()), client.State().Status; got != want {
		t.Errorf("the last report says %v, and the module is %v", got, want)
	}
}

func TestModuleThatFailsItsTrialsAtARestartIsTriedAgain(t *testing.T) {
	r := newRig(t)
	check(t, r.Client.Close())
	var starts atomic.Int32
	changes := make(chan hsm.Status, 8)
	client, err := Open(t.Context(), Config{
		OnChange: func(s hsm.State) { changes <- s.Status },
		Start: func(ctx context.Context) (io.ReadWriteCloser, error) {
			if starts.Add(1) != 2 {
				return r.config.Start(ctx)
			}
			ours, theirs := net.Pipe()
			go func() { _ = Refuse(theirs, hsm.ErrUnfit) }()
			return ours, nil
		},
		StartEvery: r.config.StartEvery,
	})
	check(t, err)
	defer client.Close()

	r.cut()
	for _, want := range []hsm.Status{hsm.Ready, hsm.Gone, hsm.Ready} {
		if got := <-changes; got != want {
			t.Fatalf("the module is %v, want %v", got, want)
		}
	}
}

func TestWaitingCallLearnsWhyTheModuleIsUnusable(t *testing.T) {
	for status, want := range map[hsm.Status]error{hsm.Gone: hsm.ErrGone, hsm.PINRefused: hsm.ErrPIN} {
		caller := make(chan response, 1)
		client := &Client{current: &connection{waiting: map[uint64]chan response{1: caller}}}

		client.setState(hsm.State{Status: status})
		if answer := <-caller; !errors.Is(answer.err(), want) {
			t.Errorf("%v: %v, want %v", status, answer.err(), want)
		}
	}
}
