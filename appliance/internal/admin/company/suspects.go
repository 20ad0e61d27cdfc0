package company

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

// markRefused decides which servers get no secret, and give none. It comes before any secret moves.
func (r *run) markRefused(ctx context.Context) {
	for _, in := range r.instances {
		isRefused := func(key wire.SetupClient) bool { return r.has.refusesKey(key.PublicKey) }
		if in.isRefused = slices.ContainsFunc(r.listKeys(instances{in}), isRefused); in.isRefused {
			continue
		}

		if in.suspectedAs = r.findSuspendedSelf(in, nil); in.suspectedAs != "" {
			in.suspectedAs = r.findSuspendedSelf(in, r.listProvenKeys(ctx, in))
		}
		in.isRefused = in.suspectedAs != "" && !slices.Contains(r.open, r.instances.nameClient(in))
	}
}

// checkNeighboursAreTrusted keeps secrets from moving through a connector whose server also has a suspended one.
// The connector's other settings still change, because it still serves.
func (r *run) checkNeighboursAreTrusted(in *instance) error {
	door := r.instances.nameClient(in)
	if slices.Contains(r.open, door) {
		return nil
	}

	isSuspended := func(key wire.SetupClient) bool {
		known := r.has.findClient(key.PublicKey)
		return known != nil && known.Suspended
	}
	for _, other := range r.instances {
		if !other.isRefused || !strings.EqualFold(other.server.host(), in.server.host()) {
			continue
		}
		if other.suspectedAs != "" || slices.ContainsFunc(r.listKeys(instances{other}), isSuspended) {
			return term.WithExit(term.ExitRefused, fmt.Errorf("%s gets and gives no secret, because %s is or may be a "+
				"suspended client. If that server was attacked, take it out of `servers`. Otherwise, add --open %s",
				in, other, door))
		}
	}
	return nil
}

// findSuspendedSelf returns a suspended client that a server may be, although it doesn't show that client's key; empty
// if there is none. An intruder can delete the key, change the host name, and show anybody's public key. So only the
// keys in proven count, which has their hashes.
//
// A server without an admitted key may be any suspended client of its role that no other server accounts for. One with
// another server's key, as replicas have, or another program's, is known by its name in the file.
func (r *run) findSuspendedSelf(in *instance, proven []string) (identity string) {
	others := slices.DeleteFunc(slices.Clone(r.instances), func(other *instance) bool { return other == in })
	label, _, _ := strings.Cut(in.server.host(), ".")
	ownNames := []string{in.nameClientAt(in.server.host()), in.nameClientAt(label)}

	for _, key := range r.listKeys(instances{in}) {
		known := r.has.findClient(key.PublicKey)
		isAdmitted := known != nil && slices.Contains(proven, known.Key) &&
			(r.has.isInRole(*known, key.Role) || r.has.isInRole(*known, roleFrontend))
		if isAdmitted && strings.HasPrefix(path.Base(known.Identity), in.Name+"-") &&
			!r.isHeldBy(others, known.Identity) {
			continue
		}

		for _, c := range r.has.clients {
			isNamedAlike := slices.Contains(ownNames, path.Base(c.Identity))
			isUnaccounted := !isAdmitted && key.Role != roleAuditor && !r.isHeldBy(others, c.Identity)
			if c.Suspended && !c.Replaced && r.has.isInRole(c, key.Role) && (isNamedAlike || isUnaccounted) {
				return c.Identity
			}
		}
	}
	return ""
}
