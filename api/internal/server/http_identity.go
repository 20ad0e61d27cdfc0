package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/internal/limit"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
)

// maxIdentity bounds a SPIFFE ID in bytes; the SPIFFE ID specification, Section 2.3, allows 2048.
const maxIdentity = 512

var errIdentity = errors.New("the client's SPIFFE ID is not an identity of this cluster")

// CallerFromIdentity reads a SPIFFE ID of the trust domain td. The forms are
//
//	spiffe://td/tenant/<tenant>/frontend/<name>, or verifier, or enroller
//	spiffe://td/tenant/<tenant>/helpdesk/<name>
//	spiffe://td/operator/<name>
//	spiffe://td/auditor/<name>
//	spiffe://td/monitor/<name>
//	spiffe://td/node/<id>
//
// where tenant, name and id are 1 to 64 characters from a-z, 0-9, dot, hyphen and underscore and begin with a letter or
// digit. There is no other spelling of an identity: nothing is decoded, folded or cut off before it is compared.
func CallerFromIdentity(td, uri string) (node.Caller, error) {
	if len(uri) > maxIdentity {
		return node.Caller{}, fmt.Errorf("reading an identity of %d bytes: %w", len(uri), errIdentity)
	}

	path, ok := strings.CutPrefix(uri, "spiffe://"+td+"/")
	if !ok || td == "" {
		return node.Caller{}, fmt.Errorf("reading identity %q: %w", uri, errIdentity)
	}

	parts := strings.Split(path, "/")
	c := node.Caller{Identity: uri}
	if len(parts) == 4 && parts[0] == "tenant" && node.ValidName(parts[1]) {
		c.Tenant, parts = parts[1], parts[2:]
	}
	c.Role = node.ParseRole(parts[0])
	ofTenant := c.Role >= node.Frontend && c.Role <= node.Helpdesk
	if len(parts) != 2 || !node.ValidName(parts[1]) || c.Role == node.InvalidRole || ofTenant != (c.Tenant != "") {
		return node.Caller{}, fmt.Errorf("reading identity %q: %w", uri, errIdentity)
	}
	return c, nil
}

// connectionIdentity caches the authenticated identity of a connection's client.
type connectionIdentity struct {
	conn *limit.Conn // nil: it isn't one of the listener

	mu sync.Mutex
	identityLookup
}

// identityLookup is the result of looking up a client certificate, with the time of the lookup.
type identityLookup struct {
	at     time.Time
	caller node.Caller
	stale  bool // its client should connect with a newer key
	err    error
}

type connectionIdentityKey struct{}

// withConnectionIdentity adds an empty connectionIdentity to a new connection's context. It is the http.Server's
// ConnContext, which runs before the handshake, so the client isn't known yet.
func withConnectionIdentity(ctx context.Context, c net.Conn) context.Context {
	p := &connectionIdentity{}
	if t, ok := c.(*tls.Conn); ok {
		p.conn, _ = t.NetConn().(*limit.Conn)
	}
	return context.WithValue(ctx, connectionIdentityKey{}, p)
}

// identityCacheTTL is how long a client's identity is cached. It is short, so that a client that is suspended is refused on its
// open connections too.
const identityCacheTTL = 250 * time.Millisecond

// authenticate identifies the sender of r by its TLS key. It returns a Caller, or an error such as errNoCertificate or
// node.ErrUnknownClient. If the client has a newer key, the answer closes the connection. A key that has expired
// recently, or that a restore has lost, is accepted only for its own renewal.
func (a *API) authenticate(w http.ResponseWriter, r *http.Request) (node.Caller, error) {
	if caller, isLocal := r.Context().Value(localCallerKey{}).(node.Caller); isLocal && r.Method == http.MethodGet {
		return caller, nil
	}
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return node.Caller{}, errNoCertificate
	}

	p, ok := r.Context().Value(connectionIdentityKey{}).(*connectionIdentity)
	if !ok {
		p = &connectionIdentity{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()

	if time.Since(p.at) > identityCacheTTL {
		p.identityLookup = a.refreshIdentity(r.Context(), r.TLS.PeerCertificates[0], p.identityLookup)
		if p.err == nil && p.conn != nil && !p.conn.PromoteToClient(quotaPartyOf(p.caller)) {
			p.stale, p.err = true, errOverloaded
		}
	}
	if p.stale && w != nil {
		w.Header().Set("Connection", "close")
	}

	e := exchangeFromContext(r.Context())
	isRenewal := e != nil && e.operation != nil && e.operation.name == renewClientOperation
	if p.err == nil && w != nil { // not again for a long request, whose header may be out of date
		a.node.NoteTrustedRoots(p.caller, r.Header.Get(wire.RootsHeader), isRenewal)
	}

	if p.err != nil && isRenewal {
		switch {
		case errors.Is(p.err, node.ErrKeyRenewable):
			return p.caller, nil
		case errors.Is(p.err, node.ErrRestored): // it has no identity until renewClient has checked its earlier renewals
			return node.Caller{Role: node.Auditor}, nil
		}
	}

	if p.err != nil {
		a.warnOfRefusedClient(p.caller, p.err)
	}
	return p.caller, p.err
}

// warnOfRefusedClient logs a warning if a client that operators have admitted is refused, at most once a minute for
// each client. Keys that a restore may have lost count as one client.
func (a *API) warnOfRefusedClient(c node.Caller, err error) {
	if !errors.Is(err, node.ErrRestored) && (c.Identity == "" || !errors.Is(err, node.ErrUnknownClient)) {
		return
	}
	if a.isWarningDue("client " + c.Identity) {
		a.log.Warn("a client is refused; `strongroom client list` shows its state", "error", err)
	}
}

// isWarningDue is true once a minute for each subject.
func (a *API) isWarningDue(subject string) bool {
	if last, found := a.lastWarnings.Find([]byte(subject)); found && time.Since(last) < time.Minute {
		return false
	}
	a.lastWarnings.Keep([]byte(subject), time.Now())
	return true
}

// refreshIdentity looks a connection's client up again. A client's open connections share the result for
// identityCacheTTL. A new connection, or one that was refused, always reads the state.
func (a *API) refreshIdentity(ctx context.Context, leaf *x509.Certificate, last identityLookup) identityLookup {
	l, found := a.identityCache.Find(leaf.Raw)
	if found && time.Since(l.at) <= identityCacheTTL && !last.at.IsZero() && last.err == nil {
		return l
	}
	l.caller, l.stale, l.err = a.identifyByKey(ctx, leaf)
	l.at = time.Now()
	if l.err == nil {
		a.identityCache.Keep(leaf.Raw, l)
		a.health.RecordServed(leaf, l.caller.Identity)
	} else {
		a.identityCache.Take(leaf.Raw)
	}
	return l
}

// identifyByKey looks a client up by the public key of its TLS certificate, which the handshake has proved it holds.
// The certificate only carries that key. If a known client is refused, the result has both the client and the error.
func (a *API) identifyByKey(ctx context.Context, leaf *x509.Certificate) (_ node.Caller, stale bool, err error) {
	caughtUp := a.caughtUp.Load() // before the state is read
	identity, stale, err := a.node.Identify(leaf)
	// This node's state may be behind. It may not have a new client yet, and after a power cut it may have lost a suspension.
	// Operators and auditors don't wait for that: they need a node most when it has no majority.
	if errors.Is(err, node.ErrUnknownClient) || !caughtUp && isTenantIdentity(identity) {
		if err := a.node.Sync(ctx); err != nil {
			return node.Caller{}, false, err
		}
		a.caughtUp.Store(true)
		identity, stale, err = a.node.Identify(leaf)
	}

	caller, malformed := CallerFromIdentity(a.trustDomain, identity)
	if err != nil {
		return caller, true, err
	}
	if malformed != nil {
		return node.Caller{}, true, fmt.Errorf("%w: %w", node.ErrUnknownClient, malformed)
	}
	return caller, stale, nil
}

func isTenantIdentity(identity string) bool { return strings.Contains(identity, "/tenant/") }

// mustSyncToIdentify reports whether identifyByKey would first wait for this node to catch up with the cluster. It does
// so for a tenant's client while the node hasn't caught up since it started.
func (a *API) mustSyncToIdentify(r *http.Request) bool {
	if a.caughtUp.Load() || r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return false
	}
	identity, _, _ := a.node.Identify(r.TLS.PeerCertificates[0]) // identifyByKey reports the error
	return isTenantIdentity(identity)
}

// cancelWhenCallerRevoked cancels a long-running request soon after its client has lost access.
func (a *API) cancelWhenCallerRevoked(ctx context.Context, end context.CancelFunc, r *http.Request) {
	tick := time.NewTicker(2 * identityCacheTTL)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if _, err := a.authenticate(nil, r); err != nil && !errors.Is(err, node.ErrUnavailable) {
			end()
			return
		}
	}
}
