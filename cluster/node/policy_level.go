package node

import "strongroom.internal/cluster/account"

// PolicyWithLevel is Policy with the cluster's feature level, for a question whose answer depends on that.
func (n *Node) PolicyWithLevel(tenant string) (account.Policy, error) {
	state := n.newestState()
	policy, err := state.SharedPolicy(tenant)
	if err != nil {
		return policy, err
	}

	level, err := state.Level()
	policy.Level = level.Number
	return policy, err
}
