package site

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// Inbox keeps what the cluster posts to one webhook, in order.
type Inbox[N any] struct {
	T testing.TB

	mu       sync.Mutex // guards received
	received []N
}

// startInbox receives the tenant's webhook for a destination: gateway or frontend.
func startInbox[N any](s *Site, destination string) *Inbox[N] {
	s.T.Helper()
	b := &Inbox[N]{T: s.T}
	server := httptest.NewServer(b)
	s.T.Cleanup(server.Close)
	_, err := s.Operator.PutWebhook(s.T.Context(), Tenant, destination, wire.Webhook{URL: server.URL})
	rig.Check(s.T, err)
	return b
}

func (b *Inbox[N]) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var notice N
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = wire.Unmarshal(body, &notice)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.received = append(b.received, notice)
}

func (b *Inbox[N]) List() []N {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.received)
}

// Await waits for a notice that fits, and returns the newest one.
func (b *Inbox[N]) Await(fits func(N) bool) (found N) {
	b.T.Helper()
	rig.Eventually(b.T, func(context.Context) error {
		all := b.List()
		for _, notice := range slices.Backward(all) {
			if fits(notice) {
				found = notice
				return nil
			}
		}
		return fmt.Errorf("none of %d notices fits", len(all))
	})
	return found
}
