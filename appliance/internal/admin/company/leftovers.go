package company

import (
	"context"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
)

// A leftover is a connector of the tenant that has left the file, on a server that is still in it. Apply removes it.
// It can't reach a server that has left the file altogether. It suspends that one's clients last, so that no sign-in
// waits for an approval. If the change could open that server for more people, it suspends them first.

// findLeftovers looks at the other connectors that apply has installed on the file's servers.
func (a *Apply) findLeftovers(ctx context.Context, result *Result) {
	r := a.run
	seen := slices.Clone(r.instances)
	for _, host := range r.instances {
		for _, name := range sortedKeys(host.state.Neighbours) {
			in := &instance{part: findPart(name), server: host.server}
			isHere := func(other *instance) bool { return strings.EqualFold(other.server.host(), host.server.host()) }
			if in.part == nil || host.isRefused || slices.ContainsFunc(seen.of(in.part), isHere) {
				continue
			}

			seen = append(seen, in)
			in.state = serverState{Config: host.state.Neighbours[name], Folder: host.state.Folder}
			var err error
			if in.settings, err = in.readPresentSettings(); err == nil {
				_, err = r.send(ctx, in, request{Step: stepInspect})
			}
			if err != nil || !r.isLeftover(in) {
				r.Say("%s isn't in the file, and is left alone. Unless it serves another tenant, stop it", in)
				continue
			}

			a.leftovers = append(a.leftovers, in)
			result.addChange("%s: REMOVE it, which has left the file: "+
				"suspend its keys, stop it, and delete its secrets", in)
		}
	}
}

// isLeftover reports whether a connector is the tenant's, and no other name for one that the file has.
func (r *run) isLeftover(in *instance) bool {
	hasSameKeys := func(other *instance) bool { return reflect.DeepEqual(other.state.PublicKeys, in.state.PublicKeys) }
	switch {
	case slices.ContainsFunc(r.instances.of(in.part), hasSameKeys):
		return false
	case in.state.Config == "":
		return in.state.Journal.Tenant == r.settings.Tenant
	case in.part == smsPart:
		hook := r.has.tenant.Gateway
		return hook != nil && strings.HasSuffix(hook.URL, digestOf(in.state.WebhookSecret))
	}

	return !slices.ContainsFunc(r.listKeys(instances{in}), func(key wire.SetupClient) bool {
		known := r.has.findClient(key.PublicKey)
		isOfTenant := known != nil && key.Role != roleAuditor && r.has.isInRole(*known, key.Role)
		return !isOfTenant || r.isHeldBy(r.instances, known.Identity)
	})
}

// isHeldBy reports whether one of some connectors has a key of a client.
func (r *run) isHeldBy(holders instances, identity string) bool {
	return slices.ContainsFunc(r.listKeys(holders), func(key wire.SetupClient) bool {
		known := r.has.findClient(key.PublicKey)
		return known != nil && known.Identity == identity
	})
}

// retireLeftovers suspends the keys first, which also closes a connector that no unit of systemd runs.
func (a *Apply) retireLeftovers(ctx context.Context) error {
	r := a.run
	for _, in := range a.leftovers {
		for _, key := range r.listKeys(instances{in}) {
			known := r.has.findClient(key.PublicKey)
			if known != nil && !known.Suspended && r.has.isInRole(*known, key.Role) {
				if err := r.restrictClient(ctx, "suspend-client", known.Identity); err != nil {
					return err
				}
			}
		}

		r.Say("removing %s", in)
		if _, err := r.send(ctx, in, request{Step: stepRetire}); err != nil {
			return err
		}
		if in.state.Service == serviceUnmanaged && in.state.Config != "" {
			r.Say("warning: stop %s yourself: systemd doesn't manage it", in)
		}
	}
	a.leftovers = nil
	return nil
}

// guardOutsiders names the clients outside the file. One that applies rules may still serve what has left the file, so
// a policy or a synchronisation that may open needs its suspension, or --open.
func (a *Apply) guardOutsiders(result *Result) {
	r := a.run
	change := r.comparePolicies()
	for _, identity := range r.has.listOtherClients(r.listKeys(slices.Concat(r.instances, a.leftovers))) {
		name, suspend := path.Base(identity), fmt.Sprintf("`strongroom client suspend %s`", identity)
		isEntrance := strings.HasPrefix(name, portalPart.Name+"-") || strings.HasPrefix(name, radiusPart.Name+"-")
		isBound := slices.Contains(change.old.RuleClients, name)

		mayAdmitMore := isEntrance && (change.mayOpenAnything() || a.mayOpenAccounts) ||
			isBound && change.mayLoosenRules()
		mayOpen := mayAdmitMore || change.mayOpenByBinding(name)
		isDeparting := r.hasLeftFile(identity) && !slices.Contains(a.Open, name)
		if mayOpen && !isDeparting {
			result.addChange("cluster: OPEN %s: it isn't in the file, and may admit more people after this change. "+
				"If it has left, first run %s", name, suspend)
			a.needDoor(name, result)
		}

		switch {
		case isDeparting && mayOpen:
			result.addChange("cluster: first SUSPEND %s, which has left the file, and could admit more people after "+
				"this change. Sign-ins that still use it PAUSE. To run it by hand instead, add --open %s",
				identity, name)
			a.departedFirst = append(a.departedFirst, identity)
			if !a.AllowPause {
				result.needFlag(pauseFlag)
			}
		case isDeparting:
			result.addChange("cluster: SUSPEND %s, which has left the file. To run it by hand instead, add --open %s",
				identity, name)
			a.departed = append(a.departed, identity)
			a.changesServers = true
		case r.hasLeftFile(identity):
			result.addChange("cluster: leave %s admitted, although it has left the file", identity)
		case !mayOpen:
			r.Say("%s isn't in the file. It stays admitted until you suspend it: %s", identity, suspend)
		}
	}
}

// guardRuleClients demands --open for each client that leaves rule_clients, or becomes exempt. A suspended one may be reopened later.
func (a *Apply) guardRuleClients(result *Result) {
	change, clients := a.run.comparePolicies(), a.run.has.listTenantClients()
	for _, name := range change.old.RuleClients {
		exists := slices.ContainsFunc(clients, func(c wire.Client) bool { return path.Base(c.Identity) == name })
		if exists && !slices.Contains(change.next.RuleClients, name) {
			result.addChange("cluster: OPEN %s: it leaves rule_clients, so it may ignore rules", name)
			a.needDoor(name, result)
		}
	}

	for _, name := range change.next.RuleExemptions {
		if !slices.Contains(change.old.RuleExemptions, name) && len(change.old.Rules) > 0 {
			result.addChange("cluster: OPEN %s: it becomes exempt, so it may ignore rules", name)
			a.needDoor(name, result)
		}
	}
}
