package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var clientOperations = []operation{
	newOperation("GET /v1/clients", operator|auditor, "get-clients", "Read who may use the API", "", (*API).getClients),
	newOperation("POST /v1/clients", operator, "admit-client", "Propose to admit a client", `
Its key identifies it. The client signs its own certificate, and renews its key every few days until it is suspended, or
until the expiry date that you give. To admit several clients of a tenant, and set its policy and its webhook with the same
proposal, give setup.`, (*API).admitClient).withStatusCreated(),
	newOperation("POST /v1/clients/renewals", verifier|enroller|helpdesk|auditor|monitor, renewClientOperation,
		"Replace this client's key", `
Send this over a connection with the old key, which works for ten more minutes. The function KeepRenewed of the Go client does
this every day. For 30 days after its expiry, a key that is neither suspended nor replaced can still do this, and nothing else.

If no response came and the old key is rejected, send the same request with the new key: a success says that the renewal was done.`,
		(*API).renewClient),
	newOperation("POST /v1/clients/name-withholdings", operator, "withhold-names",
		"Propose to withhold the names of accounts from an auditor", `
The auditor loses names_of and the search by name, and still reads the log. One operator is enough, and only a new
admission gives them back.`, (*API).proposeToWithholdNames).withStatusCreated(),
	newOperation("POST /v1/suspensions", operator, "suspend", "Propose to suspend a client or a tenant, or to readmit it", `
One operator is enough to suspend. Within a second, all nodes reject it, even on open connections. Nothing is lost. To reopen or
extend many clients with one proposal, give extend.`,
		(*API).suspendClientOrTenant).withStatusCreated(),
}

const renewClientOperation = "renew-client"

// The default length of an auditor's admission, and the maximum length of one that has an end date.
const (
	auditorLifetime   = 365 * 24 * time.Hour
	maxClientLifetime = 3 * 366 * 24 * time.Hour
)

func (a *API) admitClient(ctx context.Context, c *call, r *wire.ClientRequest) (*wire.Proposal, error) {
	if r.Setup != nil && len(r.NamesOf) > 0 {
		return nil, invalidField("names_of", "must not be given with setup")
	}
	if r.Setup != nil && r.NoNameSearch {
		return nil, invalidField("no_name_search", "must be given for each auditor of a setup")
	}
	if r.Setup != nil {
		return a.setUpTenant(ctx, c, r)
	}
	act, err := a.parseClientRequest(r)
	if err != nil {
		return nil, err
	}
	return a.proposeToOperators(ctx, c, machine.Command{AdmitClient: act})
}

// parseClientRequest checks a client's name, key and lifetimes.
func (a *API) parseClientRequest(r *wire.ClientRequest) (*machine.AdmitClient, error) {
	if r.Role == "" {
		return nil, invalidField("role", "is needed")
	}
	cluster, err := a.node.Cluster()
	if err != nil {
		return nil, err
	}
	key, err := hashClientKey(r.PublicKey)
	if err != nil {
		return nil, err
	}
	parts := []string{r.Role, r.Name}
	if r.Tenant != "" {
		parts = append([]string{"tenant", r.Tenant}, parts...)
	}
	identity := node.SPIFFE(cluster.TrustDomain, parts...).String()
	caller, err := CallerFromIdentity(a.trustDomain, identity)
	if err != nil || caller.Role == node.Operator || caller.Role == node.Peer {
		return nil, invalidField("name", node.NameRule+"; so must the tenant, which is required for every role but auditor and monitor")
	}
	if caller.Role == node.Monitor {
		isKnown, err := node.View(a.node, func(s machine.State) (bool, error) { return s.AtLeast(machine.LevelConnectors) })
		if err != nil || !isKnown {
			return nil, cmp.Or(err, node.ErrLevel)
		}
	}
	until, err := a.parseAdmissionEnd(identity, r.LifetimeSeconds, r.UntilSuspended)
	if err != nil {
		return nil, err
	}
	life, err := parseKeyLifetime(r.KeyLifetimeSeconds)
	if err != nil {
		return nil, err
	}
	if err := checkNamesGrant(caller.Role, r.NamesOf); err != nil {
		return nil, err
	}
	if err := checkNoNameSearch(caller.Role, r); err != nil {
		return nil, err
	}

	return &machine.AdmitClient{
		Identity: identity, Key: key, RenewUntil: until, Life: life, NamesOf: r.NamesOf, NoNameSearch: r.NoNameSearch,
	}, nil
}

// parseAdmissionEnd returns the end of a client's admission that begins now. By default, a tenant's client has none,
// because sign-ins depend on it.
func (a *API) parseAdmissionEnd(identity string, seconds int64, untilSuspended bool) (account.Time, error) {
	if untilSuspended && seconds != 0 {
		return 0, invalidField("until_suspended", "must not be given with lifetime_seconds")
	}
	if untilSuspended || (seconds == 0 && !isAuditor(identity)) {
		return machine.NoAdmissionEnd, nil
	}

	life := cmp.Or(time.Duration(seconds)*time.Second, auditorLifetime)
	if life < time.Minute || life > maxClientLifetime {
		return 0, invalidField("lifetime_seconds", fmt.Sprintf("must be from 60 to %d", maxClientLifetime/time.Second))
	}
	return account.Time(a.node.Now().Add(life).Truncate(time.Second).UnixMilli()), nil
}

// isAuditor takes the SPIFFE ID of a client.
func isAuditor(identity string) bool {
	return !isTenantIdentity(identity) && path.Base(path.Dir(identity)) == node.Auditor.String()
}

// parseKeyLifetime returns the lifetime of a client's keys, or 0 if the request chooses none.
func parseKeyLifetime(seconds int64) (account.Time, error) {
	if seconds == 0 {
		return 0, nil
	}

	life := account.Time(seconds * 1000)
	if err := machine.CheckKeyLife(life); err != nil {
		return 0, invalidField("key_lifetime_seconds", err.Error())
	}
	return life, nil
}

// hashClientKey validates a client's public key, and returns the hash by which the state knows it.
func hashClientKey(der []byte) (hash [sha256.Size]byte, err error) {
	parsed, err := x509.ParsePKIXPublicKey(der)
	p256, is := parsed.(*ecdsa.PublicKey)
	_, ed := parsed.(ed25519.PublicKey)
	if err != nil || !ed && (!is || p256.Curve != elliptic.P256()) {
		return hash, invalidField("public_key", "must be a P-256 or Ed25519 key, PKIX DER in base64")
	}
	return sha256.Sum256(der), nil
}

func (a *API) getClients(ctx context.Context, _ *call, _ *none) (*wire.Clients, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	return node.View(a.node, func(s machine.State) (*wire.Clients, error) {
		all, err := s.Clients()
		w := &wire.Clients{Clients: make([]wire.Client, len(all))}
		for i := 0; i < len(all) && err == nil; i++ {
			w.Clients[i], err = wireClient(s, &all[i], a.node.Time())
		}
		return w, err
	})
}

func wireClient(s machine.State, c *machine.Client, now account.Time) (wire.Client, error) {
	state, err := s.ClientState(c, now)
	return wire.Client{
		Identity: c.Identity, Key: fmt.Sprintf("%x", c.Key), EndsAt: node.Moment(c.Ends), RenewUntil: node.Moment(c.RenewUntil),
		Suspended: c.Suspended, Replaced: c.Replaced, State: string(state), InUse: c.InUse(),
		KeyLifetimeSeconds: int64(c.KeyLifetime() / 1000), NamesOf: c.NamesOf,
		NoNameSearch:   isAuditor(c.Identity) && len(c.NamesOf) == 0,
		UntilSuspended: c.RenewUntil == machine.NoAdmissionEnd,
	}, err
}

func (a *API) renewClient(ctx context.Context, c *call, r *wire.ClientRenewal) (*wire.Client, error) {
	key, err := hashClientKey(r.PublicKey)
	if err != nil {
		return nil, err
	}
	if c.Tenant == "" && c.Identity != "" {
		if err := a.auditorLimit.chargeEntry(c.Identity, a.node.Now()); err != nil {
			return nil, err
		}
	}

	old := c.r.TLS.PeerCertificates[0].RawSubjectPublicKeyInfo
	if c.Identity == "" {
		lost, next := make([]machine.RenewClient, len(r.Earlier)), old
		for i, e := range slices.Backward(r.Earlier) {
			lost[i], next = machine.RenewClient{Old: e.OldKey, New: next, Signature: e.Signature, Proof: e.Proof}, e.OldKey
		}
		c.Identity, err = a.node.CatchUp(ctx, lost)
	}

	q := &machine.RenewClient{Old: old, New: r.PublicKey, Signature: r.Signature, Proof: r.Proof}
	// A client that got no answer repeats its request with the new key. If it gets this far, the renewal was done.
	if repeated := bytes.Equal(q.Old, q.New) && !q.Signed(); err == nil && !repeated {
		_, err = a.commitClusterCommand(ctx, c, machine.Command{RenewClient: q})
	}

	if errors.Is(err, node.ErrConflict) {
		return nil, invalidField("public_key", "is in use, or the old key was replaced already; if you didn't replace it, tell an operator")
	}
	if err != nil {
		return nil, err
	}
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	authority := string(a.node.Authority())
	return node.View(a.node, func(s machine.State) (*wire.Client, error) {
		client, _, err := s.Client(key)
		if err != nil {
			return nil, err
		}
		sets, err := s.KeySets()
		if err != nil {
			return nil, err
		}
		w, err := wireClient(s, &client, a.node.Time())
		w.Authority, w.Roots = authority, a.wireSignedRoots(sets)
		return &w, err
	})
}

func (a *API) suspendClientOrTenant(ctx context.Context, c *call, r *wire.Suspension) (*wire.Proposal, error) {
	if r.Extend != nil && r.Client == "" && r.Tenant == "" {
		return a.extendClients(ctx, c, r.Extend, r.Reopen)
	}
	if err := requireExactlyOne("client and tenant", r.Client != "", r.Tenant != ""); err != nil {
		return nil, err
	}
	if r.Extend != nil {
		return nil, invalidField("extend", "must not be given with client or tenant")
	}
	if r.Tenant != "" {
		return a.proposeToOperators(ctx, c, machine.Command{SuspendTenant: &machine.SuspendTenant{Tenant: r.Tenant, Reopen: r.Reopen}})
	}

	if r.Reopen {
		ends, err := a.admissionEndsByClient(ctx)
		if err != nil {
			return nil, err
		}
		if end, known := ends[r.Client]; known && end <= a.node.Time() {
			return nil, invalidField("client", "its admission has ended: extend it, or admit the client again")
		}
	}
	return a.proposeToOperators(ctx, c, machine.Command{SuspendClient: &machine.SuspendClient{Identity: r.Client, Reopen: r.Reopen}})
}

// admissionEndsByClient returns when the admission of each client ends, by its identity.
func (a *API) admissionEndsByClient(ctx context.Context) (map[string]account.Time, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	all, err := node.View(a.node, machine.State.Clients)
	ends := map[string]account.Time{}
	for _, c := range all {
		ends[c.Identity] = c.RenewUntil
	}
	return ends, err
}

func (a *API) extendClients(ctx context.Context, c *call, r *wire.Extension, reopen bool) (*wire.Proposal, error) {
	life, err := parseKeyLifetime(r.KeyLifetimeSeconds)
	if err != nil {
		return nil, err
	}

	ends, err := a.admissionEndsByClient(ctx)
	if err != nil {
		return nil, err
	}

	act := &machine.ExtendClients{Reopen: reopen, Life: life}
	for i, identity := range r.Clients {
		end, known := ends[identity]
		if !known || slices.Index(r.Clients, identity) != i {
			return nil, invalidField(fmt.Sprintf("extend.clients[%d]", i), "must be the SPIFFE ID of a client, and be given once")
		}
		until, err := a.parseAdmissionEnd(identity, r.LifetimeSeconds, r.UntilSuspended)
		if err != nil {
			return nil, err
		}
		if !reopen || r.LifetimeSeconds != 0 || r.UntilSuspended || end <= a.node.Time() {
			end = max(end, until)
		}
		act.Clients = append(act.Clients, machine.ClientTerm{Identity: identity, Until: end})
	}

	if fits, err := node.View(a.node, act.Fits); err != nil || !fits {
		return nil, cmp.Or(err, invalidField("extend.clients", "make the text of the proposal longer than 16 KiB: name fewer"))
	}
	return a.proposeToOperators(ctx, c, machine.Command{ExtendClients: act})
}
