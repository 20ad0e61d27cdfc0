package account

import "cmp"

// This file decides logouts below levelLogoutsFollowProofs. Nodes replay such commands: never change it.

// mayLogOutAtLevel8 reports whether the decision needs logOutAtLevel8. d.Next must be set.
func (d *Decision) mayLogOutAtLevel8(prev *State, cmd *Command) bool {
	mayCloseCredential := cmd.Suspend != nil || cmd.Remove != nil || cmd.EndTrust != nil || cmd.EditPhone != nil ||
		d.Result.Outcome == Reused
	return mayCloseCredential || d.signsOutEverywhereAtLevel8(prev, cmd)
}

func (d *Decision) signsOutEverywhereAtLevel8(prev *State, cmd *Command) bool {
	isNewSuspension := prev.Suspended == 0 && d.Next.Suspended != 0
	isLossReport := cmd.Lose != nil && d.Result.Outcome == Done
	return d.Next.EndedProofs.All != prev.EndedProofs.All || isNewSuspension || isLossReport
}

func (d *Decision) logOutAtLevel8(policy Policy, prev *State, cmd *Command) {
	isEverywhere, remaining := d.signsOutEverywhereAtLevel8(prev, cmd), cmp.Or(d.Sessions, &prev.Sessions)

	d.Applications.logOut(func(x ApplicationSession) bool {
		hasLostCredential := prev.canProve(x.Credential) && !d.Next.canProve(x.Credential)
		return hasLostCredential || (isEverywhere && !d.Next.hasValidSession(policy, remaining, x.Session))
	})
}
