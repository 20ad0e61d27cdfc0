package radius

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/patience"
	"strongroom.internal/api/quota"
)

const (
	// retransmissionWindow is how long a request is remembered. Gateways stop repeating it sooner.
	retransmissionWindow = 30 * time.Second
	// maxRecent is the number of requests that are remembered for one network: 2,000 a second for that time, about 15 MB.
	// All networks together get twice as many.
	maxRecent = 1 << 16
)

// requestID names a request. A retransmission has the same one, also after this server was started again. It covers the
// whole packet. So if the authenticators of a gateway repeat, against RFC 2865, Section 3, nobody gets another person's
// answer. It doesn't cover the sender's address and port: anybody who has seen the packet can change them.
type requestID [sha256.Size]byte

func computeRequestID(secret []byte, from netip.Prefix, packet []byte) (id requestID) {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("strongroom radius request v1\x00" + from.String() + "\x00"))
	mac.Write(packet)
	mac.Sum(id[:0])
	return id
}

// withIdempotencyKey derives the Idempotency-Key of one call to the cluster from the request.
func (id requestID) withIdempotencyKey(ctx context.Context, call string) context.Context {
	return client.WithIdempotencyKey(ctx, "radius-"+call+"-"+hex.EncodeToString(id[:]))
}

// answerCache remembers the requests of the last 30 seconds.
type answerCache struct {
	mu    sync.Mutex
	seen  map[requestID]*cachedAnswer
	order []*cachedAnswer // oldest first; some are no longer in seen
	room  quota.Quota     // in order, by network
}

// cachedAnswer is a request and its answer, which is nil until there is one.
type cachedAnswer struct {
	id        requestID
	at        time.Time
	answer    []byte
	isDropped bool   // it has ended without an answer, so a retransmission is decided anew
	leave     func() // gives its room back

	firstAt      time.Time // of its first transmission
	hasOtherDrop bool      // a transmission has failed for another reason than overload, so its code may be spent
}

// isTooLate reports whether a gateway would give up before busy TPMs have checked a retransmission. Its code would be
// spent in vain. A gateway that still repeats after patience.Gateway has a longer limit.
func (a *cachedAnswer) isTooLate(now time.Time) bool {
	left := patience.Gateway - now.Sub(a.firstAt)
	return !a.hasOtherDrop && left > 0 && left < patience.Try
}

func newAnswerCache() *answerCache {
	return &answerCache{seen: map[requestID]*cachedAnswer{}, room: quota.Quota{Max: 2 * maxRecent}}
}

// lookUp returns the answer to a known request. It is nil while the request is being decided, and while it is too
// late to decide it anew.
func (r *answerCache) lookUp(id requestID, now time.Time) (answer []byte, isKnown bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.order) > 0 && now.Sub(r.order[0].at) >= retransmissionWindow {
		old := r.order[0]
		if r.seen[old.id] == old {
			delete(r.seen, old.id)
		}
		old.leave()
		r.order[0], r.order = nil, r.order[1:]
	}

	if a := r.seen[id]; a != nil && (!a.isDropped || a.isTooLate(now)) {
		return a.answer, true
	}
	return nil, false
}

// wasDropped reports whether an earlier transmission of a request has ended without an answer.
func (r *answerCache) wasDropped(id requestID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seen[id] != nil && r.seen[id].isDropped
}

// reserve records a request that lookUp doesn't know. Then ask the cluster, and call storeAnswer. It is false if the
// network has no room left, or if another socket has just received the same request.
func (r *answerCache) reserve(id requestID, from netip.Prefix, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier := r.seen[id]
	if earlier != nil && !earlier.isDropped {
		return false
	}
	leave, hasRoom := r.room.Enter(from.String())
	if !hasRoom {
		return false
	}

	a := &cachedAnswer{id: id, at: now, firstAt: now, leave: leave}
	if earlier != nil {
		a.firstAt, a.hasOtherDrop = earlier.firstAt, earlier.hasOtherDrop
	}
	r.seen[id], r.order = a, append(r.order, a)
	return true
}

// storeAnswer keeps the answer. If there is none, a retransmission is decided anew.
func (r *answerCache) storeAnswer(id requestID, answer []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.seen[id]; a != nil {
		a.answer, a.isDropped, a.hasOtherDrop = answer, answer == nil, answer == nil
	}
}

// storeOverload replaces storeAnswer for a request that the TPMs have refused, and that has had no effect.
func (r *answerCache) storeOverload(id requestID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.seen[id]; a != nil {
		a.isDropped = true
	}
}
