package rig

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"strongroom.internal/api/wire"
)

// awaitAgreement waits until all nodes name the same leader and term, and know each other's present addresses. Nodes are
// ready before that: an election may still be under way, and a copied rack has new ports to announce.
func (r *Rack) awaitAgreement(t testing.TB) {
	t.Helper()
	addresses := map[string]string{}
	for _, c := range r.Chassis {
		addresses[c.ID()] = c.APIAddr()
	}

	Eventually(t, func(ctx context.Context) error {
		var views []*wire.Cluster
		for _, c := range r.Chassis {
			view, err := r.Cluster(ctx, c)
			if err != nil {
				return fmt.Errorf("asking %s: %w", c.ID(), err)
			}
			views = append(views, view)
		}
		return checkAgreement(views, addresses)
	})
}

// checkAgreement returns the first difference between the nodes' views, or between a view and the API addresses by node.
func checkAgreement(views []*wire.Cluster, addresses map[string]string) error {
	first := views[0]
	if _, isRunning := addresses[first.Leader]; !isRunning {
		return fmt.Errorf("%s names the leader %q, which isn't in the rack", first.Node, first.Leader)
	}

	for _, view := range views {
		if view.Leader != first.Leader || view.Term != first.Term {
			return fmt.Errorf("%s names the leader %q in term %d, and %s names %q in term %d",
				first.Node, first.Leader, first.Term, view.Node, view.Leader, view.Term)
		}
		for id, address := range addresses {
			isKnown := slices.ContainsFunc(view.Nodes, func(n wire.Node) bool { return n.ID == id && n.APIAddress == address })
			if !isKnown {
				return fmt.Errorf("%s doesn't know that %s is at %s", view.Node, id, address)
			}
		}
	}
	return nil
}
