package sms

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"
)

// providerHealth says whether a provider works, judged by its last answers.
type providerHealth struct {
	mu             sync.Mutex
	failedAt       time.Time // of the last try, if it failed and the message was not the reason
	refusedNumbers []uint64  // hashes of the numbers that the provider has refused since it last took a message
}

// maxRefusedNumbers is how many different numbers a provider must refuse in a row to count as failed. One person's typos are fewer.
const maxRefusedNumbers = 5

var numberSeed = maphash.MakeSeed()

// recordAttempt reports whether the provider, and not the number, is to blame for a failure.
func (h *providerHealth) recordAttempt(a attempt, number string) (hasFailed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if a.err == nil {
		h.failedAt, h.refusedNumbers = time.Time{}, nil
		return false
	}
	if a.isRefusal() {
		if hash := maphash.String(numberSeed, number); len(h.refusedNumbers) < maxRefusedNumbers && !slices.Contains(h.refusedNumbers, hash) {
			h.refusedNumbers = append(h.refusedNumbers, hash)
		}
		if len(h.refusedNumbers) < maxRefusedNumbers {
			return false
		}
	}
	h.failedAt = time.Now()
	return true
}

func (h *providerHealth) hasFailedWithin(d time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.failedAt) < d
}
