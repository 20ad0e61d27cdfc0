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
	probedAt       time.Time // when a message was last let try it first, since it has failed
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

// claimTry reports whether a message may try the provider in its usual turn. After a failure, only one in tryLastFor may.
// Otherwise, all users of those seconds would wait for a provider that is still dead.
func (h *providerHealth) claimTry() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failedAt.IsZero() {
		return true
	}
	if time.Since(h.failedAt) < tryLastFor || time.Since(h.probedAt) < tryLastFor {
		return false
	}

	h.probedAt = time.Now()
	return true
}
