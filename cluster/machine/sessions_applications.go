package machine

import "strongroom.internal/cluster/account"

func applicationsKey(tenant, name string) string { return applicationsPrefix + tenant + "\x00" + name }

// ApplicationSessions returns where an account has signed in with ID tokens.
func (s State) ApplicationSessions(tenant, name string) (account.ApplicationSessions, error) {
	return readOrZero[account.ApplicationSessions](s, applicationsKey(tenant, name))
}

// decideApplications adds to a decision its effect on the sessions of applications, if it has one.
func (s State) decideApplications(
	policy account.Policy, prev *account.State, cmd *account.Command, decision *account.Decision,
) error {
	if !decision.AffectsApplications(policy, prev, cmd) {
		return nil
	}

	stored, found, err := readRecord[account.ApplicationSessions](s, applicationsKey(cmd.Tenant, cmd.Account))
	if err != nil || !found && cmd.IssueToken == nil {
		return err
	}
	if !cmd.NeedsSessions(prev) { // otherwise, they have been read
		if prev.Sessions, err = s.Sessions(cmd.Tenant, cmd.Account); err != nil {
			return err
		}
	}

	decision.UpdateApplications(policy, prev, cmd, stored)
	if decision.Applications != nil {
		decision.Applications.Level = policy.Level
	}
	return nil
}

// writeApplications stores a decision's effect on the sessions of applications, and queues their logouts.
func writeApplications(tx Tx, cmd *account.Command, decision *account.Decision) {
	change := decision.Applications
	if change == nil {
		return
	}

	if key := []byte(applicationsKey(cmd.Tenant, cmd.Account)); len(change.Next.List)+len(change.Next.Unreachable) > 0 {
		tx.Set(key, Encode(change.Next))
	} else {
		tx.Delete(key)
	}
	queueLogouts(tx, change.Level, cmd, change.Logouts)
}
