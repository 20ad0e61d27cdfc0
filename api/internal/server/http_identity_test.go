package server

import (
	"context"
	"crypto/x509"
	"errors"
	"net/url"
	"strings"
	"sync"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node"
)

func TestCallerFromIdentity(t *testing.T) {
	for uri, want := range map[string]node.Caller{
		"spiffe://td/tenant/acme/frontend/web-1": {Role: node.Frontend, Tenant: "acme"},
		"spiffe://td/tenant/a.b_c/helpdesk/9":    {Role: node.Helpdesk, Tenant: "a.b_c"},
		"spiffe://td/operator/olga":              {Role: node.Operator},
		"spiffe://td/auditor/ann":                {Role: node.Auditor},
		"spiffe://td/node/n1":                    {Role: node.Peer},
	} {
		want.Identity = uri
		if got, err := CallerFromIdentity("td", uri); err != nil || got != want {
			t.Errorf("%s: %+v, %v", uri, got, err)
		}
	}
	for _, uri := range []string{
		"", "spiffe://td", "spiffe://td/", "spiffe://td/operator", "spiffe://td/operator/", "spiffe://td//operator/o",
		"spiffe://td/operator/o/", "spiffe://td/operator/o?x", "spiffe://td/operator/o#x", "spiffe://td/operator/O",
		"spiffe://td/operator/..", "spiffe://td/operator/%6f", "spiffe://TD/operator/o", "SPIFFE://td/operator/o",
		"spiffe://td.evil/operator/o", "spiffe://td:1/operator/o", "spiffe://u@td/operator/o", "spiffe://td/tenant/acme/operator/o",
		"spiffe://td/tenant//frontend/web", "spiffe://td/tenant/acme/frontend/web/x", "spiffe://td/frontend/acme/web",
		"spiffe://td/tenant/acme/device/d", "spiffe://td/operator/o\x00", "spiffe://td/operator/é", "https://td/operator/o",
		"spiffe://td/operator/" + strings.Repeat("a", 65), "spiffe://td/operator/" + strings.Repeat("a", 600),
	} {
		if got, err := CallerFromIdentity("td", uri); err == nil {
			t.Errorf("%q was taken: %+v", uri, got)
		}
	}
	if _, err := CallerFromIdentity("", "spiffe:///operator/o"); err == nil {
		t.Error("an empty trust domain was taken")
	}
}

// An identity that is taken has one spelling and a role, and it has a tenant just when the role has.
func FuzzCallerFromIdentity(f *testing.F) {
	f.Add("spiffe://td/tenant/acme/frontend/web")
	f.Add("spiffe://td/operator/o")
	f.Add("spiffe://td/node/../operator/o")
	f.Fuzz(func(t *testing.T, uri string) {
		c, err := CallerFromIdentity("td", uri)
		if err != nil {
			if c != (node.Caller{}) {
				t.Fatalf("an error came with %+v", c)
			}
			return
		}
		tail := uri[strings.LastIndexByte(uri, '/')+1:]
		again := "spiffe://td/" + c.Role.String() + "/" + tail
		if c.Tenant != "" {
			again = "spiffe://td/tenant/" + c.Tenant + "/" + c.Role.String() + "/" + tail
		}
		u, err := url.Parse(uri)
		if again != uri || c.Identity != uri || err != nil || u.String() != uri ||
			(c.Tenant != "") != (c.Role == node.Frontend || c.Role == node.Helpdesk) {
			t.Fatalf("%q was read as %+v", uri, c)
		}
	})
}

// restarted is the engine of a node whose state on disk was older than its Raft log. It shows that state until it has caught up.
type restarted struct {
	engine.Engine
	mu  sync.Mutex // held while old is read
	old engine.Reader
}

func (e *restarted) show(old engine.Reader) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.old = old
}

func (e *restarted) View(fn func(engine.Reader) error) error {
	e.mu.Lock()
	if e.old != nil {
		defer e.mu.Unlock()
		return fn(e.old)
	}
	e.mu.Unlock()
	return e.Engine.View(fn)
}

func (e *restarted) Sync(ctx context.Context) error {
	if ctx.Value(e) != nil { // what the node does in the background doesn't count
		e.show(nil)
	}
	return e.Engine.Sync(ctx)
}

func TestASuspensionHoldsBeforeARestartedNodeHasCaughtUp(t *testing.T) {
	restartedEngine := &restarted{}
	r := newRigWith(t, func(c *node.Config) { restartedEngine.Engine, c.Engine = c.Engine, restartedEngine })
	operator := r.client(t, "operator/test")
	_, tenant := r.tenant(t, wire.Policy{})
	key, public := newClientKey(t)
	_, errAdmit := operator.AdmitClient(t.Context(), wire.ClientRequest{PublicKey: public, Role: "frontend", Tenant: tenant, Name: "web"})
	certificate, err := client.SelfSigned(key, "web")
	if err := errors.Join(errAdmit, err); err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(certificate.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	err = restartedEngine.Engine.View(func(before engine.Reader) error {
		if _, err := operator.Suspend(t.Context(), wire.Suspension{Tenant: tenant}); err != nil {
			return err
		}
		restartedEngine.show(before)
		defer restartedEngine.show(nil)
		r.api.caughtUp.Store(false)
		_, _, err := r.api.identifyByKey(context.WithValue(t.Context(), restartedEngine, true), leaf)
		return err
	})
	if !errors.Is(err, node.ErrSuspended) {
		t.Errorf("a suspended client is answered with: %v", err)
	}
}
