package node

import (
	"context"
	"errors"

	"strongroom.internal/cluster/machine"
)

// forgetExpiredNames has the leader erase the kept names whose time is over.
func (n *Node) forgetExpiredNames(ctx context.Context) error {
	if !n.isLeader() {
		return nil
	}
	tenants, err := View(n, func(s machine.State) ([]string, error) { return s.TenantsWithExpiredNames(n.Time()) })
	for _, tenant := range tenants {
		_, _, failed := n.ProposeCluster(ctx, machine.Command{ForgetNames: &machine.ForgetNames{Tenant: tenant}})
		err = errors.Join(err, failed)
	}
	return err
}

// ListErasedPseudonyms returns the pseudonyms of the erased accounts that had a name, the oldest first, as far as their names are kept.
func (n *Node) ListErasedPseudonyms(ctx context.Context, tenant, name string) ([]string, error) {
	name, err := n.AccountName(ctx, tenant, name)
	if err != nil {
		return nil, err
	}
	return View(n, func(s machine.State) (pseudonyms []string, err error) {
		names, _, err := s.KeptNames(machine.KeptNameQuery{Tenant: tenant, Account: name, Now: n.Time()})
		for _, kept := range names {
			pseudonyms = append(pseudonyms, kept.Pseudonym)
		}
		return pseudonyms, err
	})
}
