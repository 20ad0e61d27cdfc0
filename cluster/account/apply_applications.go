package account

import (
	"cmp"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// UpdateApplications sets d.Applications. No other code decides who gets a logout. prev.Sessions must have been read.
func (d *Decision) UpdateApplications(policy Policy, prev *State, cmd *Command, stored ApplicationSessions) {
	change := &ApplicationChange{Next: stored}
	d.Applications = change

	switch {
	case d.Erase:
		*change = ApplicationChange{Logouts: stored.List}
	case cmd.IssueToken != nil:
		change.recordToken(cmd.IssueToken, prev.Sessions.FindByKey(cmd.IssueToken.Grant.KeyID), d.Next.Time)
	case cmd.EndSession != nil && cmd.EndSession.Session != audit.AllSessions:
		d.endApplicationsOfSession(policy, prev, cmd)
	case policy.Level < levelLogoutsFollowProofs:
		d.logOutAtLevel8(policy, prev, cmd)
	default:
		revocation{policy, prev, d}.applyTo(change)
	}
}

// AffectsApplications reports whether the decision needs UpdateApplications. It is false for an ordinary verification,
// which therefore reads no further record.
func (d *Decision) AffectsApplications(policy Policy, prev *State, cmd *Command) bool {
	isLogged := d.Entry != nil

	switch outcome := d.Result.Outcome; {
	case policy.Level < LevelLogouts || prev == nil:
		return false
	case d.Erase:
		return isLogged
	case cmd.EndSession != nil:
		return isLogged && !cmd.EndSession.Expired && (outcome == Done || outcome == NotFound)
	case d.Next == nil:
		return false
	case cmd.IssueToken != nil:
		return isLogged && outcome == Done
	case policy.Level < levelLogoutsFollowProofs:
		return isLogged && d.mayLogOutAtLevel8(prev, cmd)
	}
	return revocation{policy, prev, d}.endsAnyProof()
}

// endApplicationsOfSession logs out the applications of one session, or hands them over to its successor.
func (d *Decision) endApplicationsOfSession(policy Policy, prev *State, cmd *Command) {
	id, successor, change := cmd.EndSession.Session, cmd.EndSession.Successor, d.Applications
	if named := prev.Sessions.findByIDOrKey(id); named != nil {
		id = named.ID
	}
	isOfSession := func(x ApplicationSession) bool { return x.Session == id }

	if d.Result.Outcome == NotFound && slices.ContainsFunc(change.Next.List, isOfSession) { // they have outlived it
		d.Result.Outcome, d.Entry.Outcome, d.Entry.Subject = Done, Done.String(), id
	}

	if successor == "" && prev.Sessions.isReplaced(id) { // they have passed on, but their sid names it
		prefix := audit.ApplicationSessionID(id, "")
		change.logOut(func(x ApplicationSession) bool { return strings.HasPrefix(x.SID, prefix) })
	}

	if successor == id || !prev.hasValidSession(policy, &prev.Sessions, successor) {
		change.logOut(isOfSession)
		return
	}
	change.Next.List = copyAndEdit(change.Next.List, func(x *ApplicationSession) {
		if isOfSession(*x) {
			x.Session = successor
		}
	})
}

// recordToken remembers the application that gets an ID token.
func (c *ApplicationChange) recordToken(token *IssueToken, session *Session, now Time) {
	if !token.HasLogout {
		name := cmp.Or(token.Service, token.Grant.Client)
		list := copyWithout(c.Next.Unreachable, func(x UnreachableApplication) bool { return x.Name == name })
		list = append(slices.Clip(list), UnreachableApplication{Name: name, LastUsed: now})
		c.Next.Unreachable = list[max(len(list)-maxUnreachable, 0):]
		return
	}

	c.Next.List = append(slices.Clip(c.Next.List), ApplicationSession{
		Client: token.Grant.Client, SID: audit.ApplicationSessionID(session.ID, token.Grant.ID),
		Session: session.ID, Credential: session.Credential, Issued: now,
	})
	c.enforceBounds()
}

// enforceBounds logs out a session of the client that has the most, if the list is too long. If that session were only
// forgotten, an attacker could hide it by signing in again and again.
//
// It takes the oldest one that a later sign-in from the same browser has replaced, or else the oldest. Otherwise, a
// laptop that keeps returning to an application would sign the phone out.
func (c *ApplicationChange) enforceBounds() {
	list, counts := c.Next.List, map[string]int{}
	for _, x := range list {
		counts[x.Client]++
	}
	evicted := slices.MaxFunc(list, func(x, y ApplicationSession) int { return counts[x.Client] - counts[y.Client] })
	if counts[evicted.Client] <= maxSessionsPerApplication && len(list) <= maxApplicationSessions {
		return
	}

	for i, x := range list {
		replaces := func(later ApplicationSession) bool { return later.Client == x.Client && later.Session == x.Session }
		if x.Client == evicted.Client && slices.ContainsFunc(list[i+1:], replaces) {
			evicted = x
			break
		}
	}
	c.logOut(func(x ApplicationSession) bool { return x == evicted })
}

// logOut moves sessions from the list to the logouts.
func (c *ApplicationChange) logOut(isEnded func(ApplicationSession) bool) {
	var kept []ApplicationSession
	for _, x := range c.Next.List {
		if isEnded(x) {
			c.Logouts = append(c.Logouts, x)
		} else {
			kept = append(kept, x)
		}
	}
	c.Next.List = kept
}
