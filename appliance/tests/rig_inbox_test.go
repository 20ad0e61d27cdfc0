package tests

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

// inbox keeps what the cluster posts to one webhook, in order.
type inbox[N any] struct {
	t testing.TB

	mu       sync.Mutex // guards received
	received []N
}

// startInbox receives the tenant's webhook for a destination: gateway or frontend.
func startInbox[N any](s *site, destination string) *inbox[N] {
	s.t.Helper()
	b := &inbox[N]{t: s.t}
	server := httptest.NewServer(b)
	s.t.Cleanup(server.Close)
	_, err := s.operator.PutWebhook(s.t.Context(), tenant, destination, wire.Webhook{URL: server.URL})
	rig.Check(s.t, err)
	return b
}

func (b *inbox[N]) ServeHTTP(w http.ResponseWriter, r *http.Request) {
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

func (b *inbox[N]) list() []N {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.received)
}

// await waits for a notice that fits, and returns the newest one.
func (b *inbox[N]) await(fits func(N) bool) (found N) {
	b.t.Helper()
	rig.Eventually(b.t, func(context.Context) error {
		all := b.list()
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
