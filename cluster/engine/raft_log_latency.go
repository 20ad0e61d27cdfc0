package engine

import (
	"slices"
	"sync"
	"time"
)

// writeTimesLife is how long a write counts. Otherwise an idle node, which writes once a minute, would report a slow disk
// for minutes after its repair.
const writeTimesLife = time.Minute

// writeTimes remembers how long the last writes of the Raft log took.
type writeTimes struct {
	mu     sync.Mutex
	latest [5]timedWrite // the newest first
}

type timedWrite struct {
	ended time.Time
	took  time.Duration
}

func (w *writeTimes) record(began, ended time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	copy(w.latest[1:], w.latest[:])
	w.latest[0] = timedWrite{ended: ended, took: max(ended.Sub(began), 1)} // 0 would mean "not measured"
}

// estimate returns the median of the last writes as Usual. So two stalls aren't enough to make a disk slow.
func (w *writeTimes) estimate(now time.Time) Latency {
	w.mu.Lock()
	defer w.mu.Unlock()

	var times [len(w.latest)]time.Duration
	for i, write := range w.latest {
		if now.Sub(write.ended) < writeTimesLife {
			times[i] = write.took
		}
	}
	slices.Sort(times[:])

	median := times[len(times)/2]
	return Latency{Usual: median, Worst: max(median, w.latest[0].took)}
}
