package hsm

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// Failing calls and the watcher set the state at the same time. The log must still end with the state that holds.
func TestChangesOfStateAreReportedOneAtATimeAndInOrder(t *testing.T) {
	var reporting atomic.Int32
	var lastReported atomic.Uint32
	p := NewPool(pinged{}, PoolConfig{OnChange: func(s State) {
		if reporting.Add(1) > 1 {
			t.Error("two changes are reported at once")
		}
		defer reporting.Add(-1)
		runtime.Gosched()
		if before := Status(lastReported.Swap(uint32(s.Status))); before == s.Status {
			t.Errorf("%v is reported twice in a row", s.Status)
		}
	}})
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for i := 0; i < 100 && !t.Failed(); i++ {
				p.setState(Gone, errors.New("it was pulled out"))
				p.setState(Ready, nil)
			}
		})
	}
	callers.Wait()
	if got, want := Status(lastReported.Load()), p.State().Status; got != want {
		t.Errorf("the last report says %v, and the module is %v", got, want)
	}
}
