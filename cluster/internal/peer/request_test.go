package peer

import (
	"bytes"
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"
)

// A member asks for much on several connections, and reads nothing.
func TestAMemberThatReadsNothingHasABudget(t *testing.T) {
	budget := semaphore.NewWeighted(maxBudget)
	var answers atomic.Int64
	full := make(chan struct{}, 100)
	for range 4 {
		here, there := net.Pipe()
		defer there.Close()
		go serveRequests(here, time.Minute, budget, func(context.Context, byte, []byte) ([]byte, error) {
			answers.Add(1)
			full <- struct{}{}
			return make([]byte, maxBundle/2), nil
		})
		go func() {
			for id := uint64(0); ; id++ {
				if _, err := there.Write(appendFrame(nil, id, KindLogFile, nil)); err != nil {
					return
				}
			}
		}()
	}
	for range 3 { // the fourth would need room for the longest file
		<-full
	}
	for answers.Load() <= 4 && budget.TryAcquire(0) { // until a request waits for room
		runtime.Gosched()
	}
	if n := answers.Load(); n > 4 {
		t.Errorf("%d answers wait, of %d bytes each", n, maxBundle/2)
	}
}

func FuzzReadFrame(f *testing.F) {
	f.Add(appendFrame(nil, 7, KindPing, []byte("payload")))
	f.Fuzz(func(t *testing.T, b []byte) {
		id, kind, payload, err := readFrame(bytes.NewReader(b), maxRequest)
		if err == nil && !bytes.HasPrefix(b, appendFrame(nil, id, kind, payload)) {
			t.Fatal("a frame reads as another")
		}
	})
}
