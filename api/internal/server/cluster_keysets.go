package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// addKeySetToRotation extends a rotation of the wrapping key to all keys, if the request asks for that, or if it
// replaces an unfinished rotation of all keys.
func (a *API) addKeySetToRotation(act *machine.RotateKey, r *wire.NewVersion) error {
	unfinished, err := node.View(a.node, machine.State.NextKeySet)
	if act.All = r.All || len(r.Stolen) > 0 || unfinished.Version != 0; err != nil || !act.All {
		return err
	}

	act.Stolen = slices.Concat(unfinished.Stolen, r.Stolen)
	slices.Sort(act.Stolen)
	act.Stolen = slices.Compact(act.Stolen)
	refusal, err := node.View(a.node, func(s machine.State) (string, error) { return s.CheckKeySet(act) })
	if err != nil || refusal != "" {
		return cmp.Or(err, invalidField("stolen", refusal))
	}
	return nil
}

// maxNamedUnconfirmed is how many clients and people a proposal lists by name as not having confirmed the new root
// certificate.
const maxNamedUnconfirmed = 40

// retireAuthority proposes to retire the old root certificates. It refuses while a client hasn't reported that it
// trusts the new root, unless the request sets cut_off. Human callers who lack the new root don't block it, because no
// sign-in depends on them: the proposal only lists them.
func (a *API) retireAuthority(ctx context.Context, c *call, q *wire.Retirement) (*wire.Proposal, error) {
	if q.Lose > 0 {
		return nil, invalidField("lose", "is only for the wrapping key")
	}
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	sets, errSets := node.View(a.node, machine.State.KeySets)
	lacking, errHolders := node.View(a.node, func(s machine.State) ([]node.RootHolder, error) { return node.ListRootHolders(s, a.node.Time()) })
	if err := errors.Join(errSets, errHolders); err != nil {
		return nil, err
	}
	if len(sets.Trusted()) == 1 {
		return nil, detailedError{node.ErrNotFound, "the authority has no old root. `strongroom key rotate --all` and `strongroom ceremony` make a new one"}
	}

	act := &machine.RetireAuthority{Version: sets.Active().Version, Root: sha256.Sum256(sets.Active().Root)}
	lacking = slices.DeleteFunc(lacking, func(h node.RootHolder) bool { return h.Roots.Newest == act.Version })
	if len(lacking) > 0 && lacking[0].IsClient && !q.CutOff {
		return nil, invalidField("cut_off", fmt.Sprintf("is needed, because %s hasn't reported the new root. `strongroom cluster status` names "+
			"each such client, and the file to give it. If all have that file, add --cut-off", lacking[0].Name))
	}

	for _, h := range lacking[:min(len(lacking), maxNamedUnconfirmed)] {
		act.Unconfirmed = append(act.Unconfirmed, h.Name)
	}
	act.More = uint32(len(lacking) - len(act.Unconfirmed))
	return a.proposeToOperators(ctx, c, machine.Command{RetireAuthority: act})
}

func (a *API) wireSignedRoots(sets machine.KeySets) (roots []wire.SignedRoot) {
	for _, set := range sets.Trusted() {
		if !a.node.HasSwitchedTo(&set) {
			set.EndSignature = nil
		}
		if set.Signature != nil {
			roots = append(roots, wire.SignedRoot{Certificate: set.Root, SafeKey: set.Safe, Signature: set.Signature, EndSignature: set.EndSignature})
		}
	}
	return roots
}

// describeKeys returns the cluster's keys, roots and rotation for the status. The result is empty while this node has
// no state.
func (a *API) describeKeys(s machine.State) (keys wire.Keys, err error) {
	sets, err := s.KeySets()
	if err != nil || sets[0].Root == nil {
		return keys, err
	}

	if keys.Roots = a.wireSignedRoots(sets); len(sets) > 1 {
		left := a.node.Leftovers()
		keys.Rotation = &wire.Rotation{
			Version: sets.Active().Version, Authority: sets.Trusted()[0].Version, CountedAt: left.At, OldPepperSecrets: left.OldPepper,
		}
		for _, count := range left.Exposed {
			keys.Rotation.ExposedCredentials += count
		}
	}

	listed, err := node.ListKeys(s, a.node.Time())
	for _, k := range listed {
		keys.List = append(keys.List, wire.Key{Name: string(k.Name), Node: k.Node, Version: k.Version, State: k.State, Since: node.Moment(k.Since)})
	}
	return keys, err
}
