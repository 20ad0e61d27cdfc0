package server

import (
	"context"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

func (a *API) putSuspension(ctx context.Context, c *call, r *wire.AccountSuspension) (*wire.Answer, error) {
	if !r.Suspended && rolesOf[c.Role]&enroller == 0 {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).route())
		return nil, fmt.Errorf("the role %v may not lift a suspension: %w", c.Role, errLift)
	}
	if r.Stolen && (!r.Suspended || len(r.Credentials) == 0) {
		return nil, invalidField("stolen", "needs suspended and credentials")
	}
	if r.Directory || r.Delete {
		return a.putDirectorySuspension(ctx, c, r)
	}
	if r.Credential != "" && !isValidID(r.Credential) {
		return nil, invalidField("credential", idRule)
	}

	if len(r.Credentials) > 0 && r.Credential != "" || slices.ContainsFunc(r.Credentials, func(id string) bool { return !isValidID(id) }) {
		return nil, invalidField("credentials", "must be ids of credentials, and can't be combined with credential")
	}

	suspend := &account.Suspend{
		Credential: r.Credential, Credentials: r.Credentials, Lift: !r.Suspended, Stolen: r.Stolen, SignIn: c.StepUp,
	}
	answer, result, err := a.commitAndAnswer(ctx, c, account.Command{Suspend: suspend})
	if result.Outcome == account.StepUp {
		return nil, detailedError{err, explainRefusedSuspension(suspend)}
	}
	return answer, err
}

// explainRefusedSuspension says why enforce_step_ups has refused a request, and what to do instead.
func explainRefusedSuspension(suspend *account.Suspend) string {
	if !suspend.Lift {
		return "Step-Up names a sign-in with a temporary pass, which can suspend only that pass"
	}
	return "the tenant's policy has enforce_step_ups, so the owner must step up with another factor to resume a " +
		"credential. In a managed tenant, officers can resume it instead: see strongroom credential resume --propose"
}

// putDirectorySuspension sets or lifts the suspension of somebody who has left the directory, or deletes their account.
func (a *API) putDirectorySuspension(ctx context.Context, c *call, r *wire.AccountSuspension) (*wire.Answer, error) {
	switch {
	case rolesOf[c.Role]&enroller == 0:
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).route())
		return nil, fmt.Errorf("the role %v may not change a suspension that the directory has set: %w",
			c.Role, errForbidden)
	case r.Credential != "" || len(r.Credentials) > 0:
		return nil, invalidField("credential", "can't be combined with directory or delete")
	case r.Delete && !(r.Directory && r.Suspended):
		return nil, invalidField("delete", "needs suspended and directory")
	}

	if r.Delete {
		return a.commitRemoval(ctx, c, account.Command{Delete: &account.Delete{Directory: true}})
	}

	answer, result, err := a.commitAndAnswer(ctx, c, account.Command{Suspend: &account.Suspend{Directory: true, Lift: !r.Suspended}})
	if result.Outcome == account.RefusedByPolicy {
		return nil, invalidField("directory", "is only for an account that has a person's id")
	}
	return answer, err
}

var errLift = fmt.Errorf("only an enroller or a front-end can lift a suspension: %w", errForbidden)

// markSuspended shows in a list of credentials which of them are suspended.
func markSuspended(state *account.State, list []wire.Credential) []wire.Credential {
	for i := range list {
		if since := state.SuspendedAt(list[i].ID); since != 0 {
			list[i].State, list[i].SuspendedAt = wire.StateSuspended, node.Moment(since)
		}
	}
	return list
}
