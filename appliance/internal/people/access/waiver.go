package access

import (
	"context"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
)

// HasWaiver reports whether anybody may be waived for an application now.
func HasWaiver(list *wire.AccessRules, a Application) bool {
	return a.CanWaive && time.Now().Before(list.EnrolUntil) && slices.Contains(list.EnrolApplications, a.Name)
}

// FindWaiver returns nil unless the person of an account needs no second factor for the application. Rules can still refuse them, and the
// cluster decides again.
func (g *Gate) FindWaiver(ctx context.Context, list *wire.AccessRules, r Request, account string) (*wire.Waiver, error) {
	if !HasWaiver(list, r.Application) || r.Person.ID == "" || r.Person.Doubt != "" {
		return nil, nil
	}
	a, err := g.readAccount(ctx, account)
	if a == nil || a.Waiver == nil || a.Person == nil || a.Person.ID != r.Person.ID {
		return nil, err
	}
	isWorkingPass := func(k wire.Credential) bool { return credential.IsWorkingPassAt(k, time.Now()) }
	if slices.ContainsFunc(a.Credentials, isWorkingPass) { // otherwise nobody would ask for it where a rule overrides the waiver
		return nil, nil
	}
	if hasEnrolled, err := g.hasEnrolledUnderOtherName(ctx, r.Person); hasEnrolled || err != nil {
		return nil, err
	}
	if hasLeft, err := g.hasLeftWaiverGroup(ctx, r); hasLeft || err != nil {
		return nil, err
	}
	return a.Waiver, nil
}

// hasLeftWaiverGroup ends a leaver's waiver before the synchronisation suspends them. As there, a group that is missing
// or hides its members makes nobody a leaver.
func (g *Gate) hasLeftWaiverGroup(ctx context.Context, r Request) (bool, error) {
	group := r.Application.WaiverGroup
	if group == "" || g.Directory == nil {
		return false, nil
	}

	setting := directory.GroupSetting{Key: "enrol_group", Group: group, Use: directory.MayRestrict}
	standings, err := g.Directory.FindStandings(ctx, r.Person, []directory.GroupSetting{setting})
	return standings[group] == directory.NotMember, err
}

// readAccount returns nil if there is none.
func (g *Gate) readAccount(ctx context.Context, name string) (*wire.Account, error) {
	if !wire.IsAccountName(name) {
		return nil, nil
	}
	a, err := g.Cluster.GetAccount(ctx, name)
	if slices.Contains([]string{"not-found", "invalid"}, wire.ProblemName(err)) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("reading an account: %w", err)
	}
	return a, nil
}

// CountDaysLeft counts a day that has begun.
func CountDaysLeft(w *wire.Waiver) int { return int(max(time.Until(w.Until), 0)/(24*time.Hour)) + 1 }
