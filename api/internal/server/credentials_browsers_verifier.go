package server

import (
	"path"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// A verifier may be any server on which users type their codes. So a browser that it has trusted counts only at
// verifiers, and only until that verifier's key is suspended or replaced. Otherwise, root on such a server could turn a
// typed code into a way past the portal's second factor, and keep it after losing the server.

// nameTrustingVerifier returns the account.Browser.Verifier of a browser that the caller trusts.
func (a *API) nameTrustingVerifier(c *call) (string, error) {
	if c.Role != node.Verifier {
		return "", nil
	}

	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil || policy.Level < account.LevelSafeDefaults {
		return "", err
	}
	return path.Base(c.Identity), nil
}

// isBrowserRefusedToCaller reports whether the account's browser with an id doesn't count for the caller.
func (a *API) isBrowserRefusedToCaller(c *call, id string) (bool, error) {
	state, err := a.node.Account(c.Tenant, c.Account)
	if err != nil {
		return false, err
	}

	browser := state.Browser(id)
	if browser == nil || browser.Verifier == "" {
		return false, nil
	}
	if c.Role != node.Verifier {
		return true, nil
	}

	identity := node.SPIFFE(a.trustDomain, "tenant", c.Tenant, "verifier", browser.Verifier).String()
	clients, err := node.View(a.node, machine.State.Clients)
	isAdmitted := func(x machine.Client) bool {
		return x.Identity == identity && !x.Suspended && x.Admitted <= browser.Added
	}
	return !slices.ContainsFunc(clients, isAdmitted), err
}
