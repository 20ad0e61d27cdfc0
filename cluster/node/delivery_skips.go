package node

import (
	"net/http"
	"sync"
	"time"

	"strongroom.internal/cluster/machine"
)

// A receiver that has no use for the progress of sign-ins says so with this header, in its answer to any notice. The leader
// then counts those notices as delivered, without signing them. Streams still have them.
const skipHeader, skipSignInProgress = "Strongroom-Skip", "sign-in-progress"

// skipLifetime is how long one answer counts. Otherwise, a receiver that has changed its mind could say so only with its
// answer to a notice of another kind, which may be days away.
const skipLifetime = 10 * time.Minute

// skipRequests is a leader's memory of the receivers that have sent skipHeader.
type skipRequests struct {
	byWebhook sync.Map // of skipRequest, by webhookKey
}

// skipRequest applies only to the webhook as it was set when its receiver answered.
type skipRequest struct {
	url     string
	version uint32
	expires time.Time
}

// recordAnswer notes what a receiver has asked for. Only an answer that takes the notice may be passed.
func (s *skipRequests) recordAnswer(key webhookKey, w machine.Webhook, answer http.Header, now time.Time) {
	if answer.Get(skipHeader) != skipSignInProgress {
		s.forget(key)
		return
	}
	s.byWebhook.Store(key, skipRequest{url: w.URL, version: w.Version, expires: now.Add(skipLifetime)})
}

// forget ends a receiver's request. Call it after each failure too: skipped notices would make the webhook look healthy.
func (s *skipRequests) forget(key webhookKey) { s.byWebhook.Delete(key) }

func (s *skipRequests) isInForce(key webhookKey, w machine.Webhook, now time.Time) bool {
	stored, _ := s.byWebhook.Load(key)
	request, _ := stored.(skipRequest)
	return request.url == w.URL && request.version == w.Version && now.Before(request.expires)
}
