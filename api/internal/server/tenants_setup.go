package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// setUpTenant opens one proposal for a tenant's client keys, policy and webhooks. Each part passes the checks of its
// own operation.
func (a *API) setUpTenant(ctx context.Context, c *call, r *wire.ClientRequest) (*wire.Proposal, error) {
	setup := r.Setup
	switch {
	case len(r.PublicKey) > 0 || r.Role != "" || r.Name != "":
		return nil, invalidField("setup", "must not be given with public_key, role or name")
	case !node.ValidName(r.Tenant):
		return nil, invalidField("tenant", node.NameRule)
	case len(setup.Clients) == 0 && setup.Policy == nil && setup.Frontend == nil && setup.Gateway == nil:
		return nil, invalidField("setup", "must have clients, a policy or a webhook")
	case setup.Gateway != nil && setup.Gateway.Secret.IsZero():
		return nil, invalidField("setup.gateway.secret", "is needed, because the answer shows only the secret for the front-end")
	}

	act := &machine.SetUpTenant{Tenant: r.Tenant}
	for i, client := range setup.Clients {
		single := *r
		single.PublicKey, single.Role, single.Name = client.PublicKey, client.Role, client.Name
		single.NoNameSearch = client.NoNameSearch
		list := &act.Clients
		if client.Role == "auditor" {
			single.Tenant, list = "", &act.Auditors
		}
		next, err := a.parseClientRequest(&single)
		if err != nil {
			return nil, err
		}

		isRepeated := func(b machine.AdmitClient) bool { return b.Identity == next.Identity || b.Key == next.Key }
		if slices.ContainsFunc(slices.Concat(act.Clients, act.Auditors), isRepeated) {
			return nil, invalidField(fmt.Sprintf("setup.clients[%d]", i),
				"must have a different name and key from the other clients")
		}
		*list = append(*list, *next)
	}

	var err error
	if setup.Policy != nil {
		if act.Policy, err = a.parsePolicyRequest(ctx, r.Tenant, setup.Policy); err != nil {
			return nil, err
		}
	}

	var shown wire.Secret
	if setup.Frontend != nil {
		if act.Frontend, shown, err = a.sealWebhook(ctx, r.Tenant, machine.ToFrontend, setup.Frontend); err != nil {
			return nil, err
		}
	}
	if setup.Gateway != nil {
		if act.Gateway, _, err = a.sealWebhook(ctx, r.Tenant, machine.ToGateway, setup.Gateway); err != nil {
			return nil, err
		}
	}

	if fits, err := node.View(a.node, act.Fits); err != nil || !fits {
		return nil, cmp.Or(err, invalidField("setup", "makes the text of the proposal longer than 16 KiB: change less at once"))
	}

	p, err := a.proposeToOperators(ctx, c, machine.Command{SetUpTenant: act})
	if err != nil {
		return nil, err
	}
	p.Secret = shown
	return p, nil
}
