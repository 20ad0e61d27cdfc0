package node_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
)

// hook receives the notices of a tenant.
type hook struct {
	mu     sync.Mutex // guards what follows
	refuse func(account.Notice) bool
	status int    // of a refusal; 0: 500
	after  string // its Retry-After
	skip   string // its Strongroom-Skip
	got    []received
	forged int // with a signature that isn't right
}

type received struct {
	id string
	account.Notice
}

var hookSecret = []byte("a secret of thirty-two bytes, ok")

// connect has notices of a tenant posted to a new hook.
func (r *rig) connect(t *testing.T, tenant string, d machine.Destination) *hook {
	t.Helper()
	h := &hook{}
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	r.post(t, tenant, d, server.URL+"/a/secret/path")
	return h
}

// post has notices of a tenant posted to a URL.
func (r *rig) post(t *testing.T, tenant string, d machine.Destination, url string) {
	t.Helper()
	secret := hsm.NewSecret(bytes.Clone(hookSecret))
	sealed, err := r.Pool.ImportSeed(t.Context(), machine.WebhookBinding(tenant, d, 1), hsm.SHA256, secret)
	if err != nil {
		t.Fatal(err)
	}
	r.cluster(t, machine.Command{SetWebhook: &machine.SetWebhook{
		Tenant: tenant, Destination: d, Webhook: machine.Webhook{URL: url, Version: 1, Seed: machine.Encode(sealed)},
	}})
	t.Cleanup(func() { // or the node tries for ever
		_, _ = r.CommitCluster(context.Background(), machine.Command{
			SetWebhook: &machine.SetWebhook{Tenant: tenant, Destination: d},
		})
	})
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	h.mu.Lock()
	defer h.mu.Unlock()
	n := received{id: r.Header.Get("Webhook-Id")}
	mac := hmac.New(sha256.New, hookSecret)
	fmt.Fprintf(mac, "%s.%s.%s", n.id, r.Header.Get("Webhook-Timestamp"), body)
	if r.Header.Get("Webhook-Signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) ||
		json.Unmarshal(body, &n.Notice) != nil {
		h.forged++
	}
	w.Header().Set("Strongroom-Skip", h.skip)
	if h.refuse != nil && h.refuse(n.Notice) {
		w.Header().Set("Retry-After", h.after)
		w.WriteHeader(cmp.Or(h.status, http.StatusInternalServerError))
		return
	}
	h.got = append(h.got, n)
}

// refusing sets which notices the hook doesn't take. Nil: it takes all.
func (h *hook) refusing(refuse func(account.Notice) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refuse = refuse
}

func everything(account.Notice) bool { return true }

// about lists what came about an account.
func (h *hook) about(t *testing.T, name string) (list []received) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.forged > 0 {
		t.Errorf("%d notices have a wrong signature or body", h.forged)
	}
	for _, n := range h.got {
		if n.Account == name {
			list = append(list, n)
		}
	}
	return list
}

// arrives waits for notices of these kinds, and for no others.
func (h *hook) arrives(t *testing.T, name string, want ...account.NoticeKind) {
	t.Helper()
	var kinds []account.NoticeKind
	nodetest.Eventually(t, func() error {
		if kinds = nil; len(h.about(t, name)) < len(want) {
			return fmt.Errorf("about %s came %+v", name, h.about(t, name))
		}
		for _, n := range h.about(t, name) {
			kinds = append(kinds, n.Kind)
		}
		return nil
	})
	if !slices.Equal(kinds, want) {
		t.Errorf("about %s came %v, want %v", name, kinds, want)
	}
}

// outbox waits until so many notices of a tenant wait, and there was a failure if any do.
func (r *rig) outbox(t *testing.T, tenant string, d machine.Destination, waiting int) (o node.Outbox) {
	t.Helper()
	nodetest.Eventually(t, func() error {
		list, lost, err := r.Outboxes(t.Context(), tenant)
		if err != nil {
			return err
		}
		o = list[slices.Index(machine.Destinations[:], d)]
		if o.Waiting != waiting || lost != 0 || (o.Failure == "") != (waiting == 0) {
			return fmt.Errorf("the outbox is %+v, and %d were lost", o, lost)
		}
		return nil
	})
	return o
}
