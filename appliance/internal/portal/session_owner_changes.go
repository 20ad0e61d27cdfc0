package portal

import (
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// applyDirectoryChanges has the cluster end what a user's entry calls for, so that it stays ended when the entry changes
// back. lookupErr is the directory's error, which it returns unless it has one of its own. It updates *a if that is
// outdated.
func (p *people) applyDirectoryChanges(
	ctx context.Context, a *wire.Account, person directory.Person, lookupErr error,
) error {
	hasLeft := directory.RefusalOf(lookupErr).MeansLeaver()
	if lookupErr != nil && !hasLeft {
		return lookupErr
	}

	hasRevoked, err := person.ReportChanges(ctx, p.Cluster, a)
	switch {
	case hasLeft && hasRevoked:
		return lookupErr
	case hasLeft: // the entry is missing, which ends only sessions
		for _, s := range a.DistinctSessions() {
			p.tryToEndClusterSession(ctx, a.Account, s.ID)
		}
		return lookupErr
	case !hasRevoked:
		return err
	}

	current, err := p.Cluster.GetAccount(ctx, a.Account)
	if err == nil {
		*a = *current
	}
	return err
}

// markPasswordOfOwner returns the password mark for a "My account" session that begins on a client's word, without the
// directory. Otherwise, that session would outlive a password change.
func (p *people) markPasswordOfOwner(ctx context.Context, a *wire.Account, q *wire.NewSession) directory.PasswordMark {
	isForAccount := func(use wire.SessionUse) bool { return use.Kind == wire.SessionAccount }
	if p.Directory == nil || !slices.ContainsFunc(q.Uses, isForAccount) {
		return directory.PasswordMark{}
	}

	owner, _ := p.Directory.FindOwner(ctx, a) // after a failure, any password that the directory dates is a new one
	return owner.MarkPassword(time.Now())
}
