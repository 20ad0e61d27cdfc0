package oidc

import (
	"sync"
	"time"
)

// signingQueue admits as many tokens as the module signs in queueTime. The zero value admits none.
type signingQueue struct {
	mu      sync.Mutex
	taken   int
	places  int
	failure error // why the module can't sign
}

const (
	queueTime          = 5 * time.Second
	minQueue, maxQueue = 4, 1024
)

// IsInModule reports whether the portal has a TPM or a PKCS#11 token for its keys. It never changes.
func (k *TokenKeys) IsInModule() bool { return k.module != nil }

// Reserve takes a place in the module's queue, and never waits. Call it before the cluster logs a token, and release once the token
// is signed or given up. It fails while the module is away, and always succeeds with keys in a file.
func (k *TokenKeys) Reserve() (release func(), ok bool) {
	if !k.IsInModule() {
		return func() {}, true
	}
	if !k.module.queue.takePlace() {
		return func() {}, false
	}
	return sync.OnceFunc(k.module.queue.freePlace), true
}

func (q *signingQueue) takePlace() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.failure != nil || q.taken >= q.places {
		return false
	}
	q.taken++
	return true
}

func (q *signingQueue) freePlace() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken--
}

// recordTrial clears the failure, and sizes the queue by the duration of a test signature.
// The fastest trial counts, because the others have waited behind tokens.
func (q *signingQueue) recordTrial(took time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failure = nil
	q.places = max(q.places, minQueue, int(queueTime/max(took, queueTime/maxQueue)))
}

func (q *signingQueue) setFailure(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failure = err
}

func (q *signingQueue) getFailure() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.failure
}
