package portal

import (
	"hash/maphash"
	"net/http"
	"sync"
	"time"
)

// limiter is a token bucket for each key, in constant memory. Keys that share a slot share a bucket; nobody can choose them.
type limiter struct {
	burst int
	every time.Duration
	seed  maphash.Seed

	mu   sync.Mutex     // guards full
	full [1 << 16]int64 // when each bucket is full again, in Unix nanoseconds
}

// take takes n tokens if there are that many. With a negative n it gives them back.
func (l *limiter) take(key string, n int, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot := &l.full[uint16(maphash.String(l.seed, key))]
	full := max(*slot, now.UnixNano()) + int64(n)*int64(l.every)
	if n > 0 && full > now.UnixNano()+int64(l.burst)*int64(l.every) {
		return false
	}
	*slot = full
	return true
}

// limits count wrong passwords and links. Right ones are free, so any number of people can share an address. The cluster
// counts codes.
type limits struct{ address, name, knownBrowsers, pair limiter }

func newLimits() *limits {
	return &limits{
		address:       limiter{burst: 1000, every: time.Second, seed: maphash.MakeSeed()},
		name:          limiter{burst: 30, every: 30 * time.Second, seed: maphash.MakeSeed()},
		knownBrowsers: limiter{burst: 30, every: 30 * time.Second, seed: maphash.MakeSeed()},
		pair:          limiter{burst: 10, every: time.Minute, seed: maphash.MakeSeed()}, // a name, at an address or in a browser
	}
}

// bucket is one key of one limiter.
type bucket struct {
	*limiter
	key string
}

// charge takes a token from all buckets or from none. It comes before the attempt, so that parallel attempts count too.
// Call refund unless the attempt was wrong.
func charge(buckets ...bucket) (refund func(), ok bool) {
	taken := 0
	refund = func() {
		for _, b := range buckets[:taken] {
			b.take(b.key, -1, time.Now())
		}
	}
	for _, b := range buckets {
		if !b.take(b.key, 1, time.Now()) {
			refund()
			return nil, false
		}
		taken++
	}
	return refund, true
}

// network is the person's IPv4 address, or their IPv6 network: one machine can use all of that.
func network(r *http.Request) string {
	at := address(r)
	n, _ := at.Prefix(min(at.BitLen(), 64))
	return n.String()
}
