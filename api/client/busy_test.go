package client_test

import (
	"errors"
	"net/http"
	"net/url"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// withModuleWait is the answer of a node with a TPM.
func withModuleWait(milliseconds string, answer http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Module-Wait", milliseconds)
		answer(w, r)
	}
}

var overloaded = problem(503, "overloaded", wire.EffectNone)

func TestClientMovesToTheNodeWhoseChipIsLeastBusy(t *testing.T) {
	a := newNode(t, withModuleWait("0", accepted), withModuleWait("15000", accepted))
	b := newNode(t, withModuleWait("15000", accepted))
	earlierRelease := newNode(t, accepted)
	c := connect(t, a, a.addr(), b.addr(), earlierRelease.addr())
	for i, want := range []*node{a, a, b, earlierRelease, earlierRelease} {
		before := len(want.requests())
		if _, err := c.Verify(t.Context(), "alice", wire.Verification{}); err != nil || len(want.requests()) != before+1 {
			t.Fatalf("call %d went to another node, or failed: %v", i, err)
		}
	}
}

func TestBusyChipsEndOnlyAForwardedCall(t *testing.T) {
	request := client.RawRequest{
		Method: http.MethodPost, URL: &url.URL{Path: "/v1/accounts/alice/verifications"}, Header: http.Header{"Idempotency-Key": {"1"}},
	}
	busy := withModuleWait("1000", overloaded)
	a, b := newNode(t, busy, busy, accepted), newNode(t, busy)
	c := connect(t, a, a.addr(), b.addr())
	if _, err := c.Forward(t.Context(), request); !errors.Is(err, client.ErrUnavailable) || len(a.requests()) != 1 || len(b.requests()) != 1 {
		t.Errorf("Forward: %v after %d and %d requests, want ErrUnavailable after one to each node", err, len(a.requests()), len(b.requests()))
	}
	if _, err := c.Verify(t.Context(), "alice", wire.Verification{}); err != nil {
		t.Errorf("Verify doesn't wait for a second round: %v", err)
	}

	for name, answers := range map[string][]http.HandlerFunc{
		"another overload":   {overloaded, accepted},
		"another problem":    {withModuleWait("1000", unavailable), accepted},
		"an unknown outcome": {unknown, busy, accepted},
	} {
		n := newNode(t, answers...)
		if _, err := connect(t, n, n.addr()).Forward(t.Context(), request); err != nil {
			t.Errorf("Forward gives up after %s: %v", name, err)
		}
	}
}
