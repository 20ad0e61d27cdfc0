package engine

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestProgressCounterReleasesEachWaiterAtItsNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counter progressCounter
		var released atomic.Int32
		for _, number := range []uint64{5, 2, 9, 5} {
			go func() {
				if counter.waitFor(t.Context(), nil, number) == nil {
					released.Add(1)
				}
			}()
			synctest.Wait()
		}

		for _, step := range []struct {
			to   uint64
			want int32
		}{{1, 0}, {2, 1}, {4, 1}, {8, 3}, {9, 4}} {
			counter.advance(step.to)
			synctest.Wait()
			if got := released.Load(); got != step.want {
				t.Fatalf("at %d, %d waiters were released, want %d", step.to, got, step.want)
			}
		}
	})
}
