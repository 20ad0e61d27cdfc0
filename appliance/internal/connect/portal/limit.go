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

	mu     sync.Mutex     // guards fullAt
	fullAt [1 << 16]int64 // when each bucket is full again, in Unix nanoseconds
}

// takeTokens takes n tokens if there are that many. With a negative n it gives them back.
func (l *limiter) takeTokens(key string, n int, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot := &l.fullAt[uint16(maphash.String(l.seed, key))]
	full := max(*slot, now.UnixNano()) + int64(n)*int64(l.every)
	if n > 0 && full > now.UnixNano()+int64(l.burst)*int64(l.every) {
		return false
	}
	*slot = full
	return true
}

// rateLimits count wrong passwords and links. Right ones are free, so any number of people can share an address. The cluster
// counts codes.
type rateLimits struct{ address, name, knownBrowsers, pair limiter }

func newRateLimits() *rateLimits {
	return &rateLimits{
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

// chargeBuckets takes a token from all buckets or from none. It comes before the attempt, so that parallel attempts count too.
// Call refund unless the attempt was wrong.
func chargeBuckets(buckets ...bucket) (refund func(), ok bool) {
	taken := 0
	refund = func() {
		for _, b := range buckets[:taken] {
			b.takeTokens(b.key, -1, time.Now())
		}
	}
	for _, b := range buckets {
		if !b.takeTokens(b.key, 1, time.Now()) {
			refund()
			return nil, false
		}
		taken++
	}
	return refund, true
}

// clientNetwork is the person's IPv4 address, or their IPv6 network: one machine can use all of that.
func clientNetwork(r *http.Request) string {
	at := clientAddress(r)
	n, _ := at.Prefix(min(at.BitLen(), 64))
	return n.String()
}
