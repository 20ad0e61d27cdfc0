// Package hanging is the test that every queue has to pass: items that hang hold up no others.
package hanging

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	items    = 50
	interval = 200 * time.Millisecond
	// promise is the time in which 95% of the items arrive that don't hang.
	promise = 5 * time.Second
)

// Item is something for a queue to deliver.
type Item struct {
	Name string // can be that of an account; see Hangs
	// Arrive is for the receiver. Only its first call counts.
	Arrive func()
}

// Hangs reports whether the receiver of the item with a name must never answer.
func Hangs(name string) bool { return strings.HasPrefix(name, "hangs") }

// CheckOthersArrive gives a queue a stream of items, of which every fifth hangs. It calls enqueue in a goroutine for each,
// and waits for those calls.
func CheckOthersArrive(t *testing.T, enqueue func(Item)) {
	t.Helper()
	var senders sync.WaitGroup
	defer senders.Wait()

	var inTime atomic.Int64
	arrivals := make(chan struct{}, items)
	tick := time.Tick(interval)
	for i := range items {
		began, name := <-tick, fmt.Sprint("item-", i)
		if i%5 == 0 {
			name = fmt.Sprint("hangs-", i)
		}
		arrive := sync.OnceFunc(func() {
			if !Hangs(name) && time.Since(began) <= promise {
				inTime.Add(1)
				arrivals <- struct{}{}
			}
		})
		senders.Go(func() { enqueue(Item{Name: name, Arrive: arrive}) })
	}

	const others = items * 4 / 5
	tooLate := time.After(promise)
	for range others {
		select {
		case <-arrivals:
		case <-tooLate:
			if got := inTime.Load(); 100*got < 95*others {
				t.Errorf("%d of %d items have arrived within %v", got, others, promise)
			}
			return
		}
	}
}
