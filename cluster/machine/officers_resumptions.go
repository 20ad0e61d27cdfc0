package machine

import (
	"slices"

	"strongroom.internal/cluster/account"
)

const levelSuspensionEndsResumptions = 7

// prepareResumptionConflicts returns a function that ends the open proposals to lift a suspension which a command has
// repeated. A repetition keeps the suspension's time, and so the text that officers sign. Without this, approvals from
// before a theft was reported would still count.
func prepareResumptionConflicts(tx Tx, cmd *account.Command, decision *account.Decision) (write func(), err error) {
	suspend, state := cmd.Suspend, State{tx}
	if suspend.Lift || suspend.Directory || decision.Next == nil || decision.Result.Outcome != account.Done ||
		decision.Result.Replayed {
		return func() {}, nil
	}
	old, err := state.Account(cmd.Tenant, cmd.Account)
	if err != nil || old == nil || old.Suspended == 0 && len(old.Suspensions) == 0 {
		return func() {}, err
	}

	all, err := state.Proposals()
	return func() {
		for _, proposal := range all {
			if proposal.Open(cmd.Time) && proposal.Act.ResetAccounts.liftsSuspension(cmd) {
				proposal.Outcome, proposal.Ended = account.Conflict.String(), cmd.Time
				tx.Set([]byte(proposalPrefix+proposal.ID), Encode(proposal))
			}
		}
	}, err
}

// liftsSuspension reports whether the act, which may be nil, resumes anything that a command suspends.
func (q *ResetAccounts) liftsSuspension(cmd *account.Command) bool {
	if q == nil || !q.Resume || q.Tenant != cmd.Tenant {
		return false
	}

	ids := cmd.Suspend.Credentials
	if cmd.Suspend.Credential != "" {
		ids = []string{cmd.Suspend.Credential}
	}
	isSuspended := func(id string) bool { return slices.Contains(ids, id) }
	return slices.ContainsFunc(q.Accounts, func(target AccountReset) bool {
		isWholeAccount := len(target.Credentials) == 0 && len(ids) == 0
		return target.Name == cmd.Account && (isWholeAccount || slices.ContainsFunc(target.Credentials, isSuspended))
	})
}
