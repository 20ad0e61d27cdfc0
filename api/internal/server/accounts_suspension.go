package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"strongroom.internal/api/internal/permit"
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
	isAboutAccount := r.Credential == "" && len(r.Credentials) == 0 && !r.Directory && !r.Delete
	if isAboutAccount {
		return a.putAccountSuspension(ctx, c, r)
	}
	if r.Mark != nil {
		return nil, invalidField("mark", "can only be combined with suspended")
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
	return a.commitSuspension(ctx, c, account.Command{Suspend: suspend})
}

// putAccountSuspension suspends or resumes a whole account. If the request has a mark, the answer has the next one.
func (a *API) putAccountSuspension(ctx context.Context, c *call, r *wire.AccountSuspension) (*wire.Answer, error) {
	var mark account.Mark
	var err error
	if r.Mark != nil {
		mark, err = parseMark(*r.Mark)
		if err := cmp.Or(err, a.node.NeedLevel(ctx, account.LevelPermits)); err != nil {
			return nil, err
		}
	}

	cmd := account.Command{Suspend: &account.Suspend{Lift: !r.Suspended, SignIn: c.StepUp}}
	if cmd.CreateAccount, err = a.shouldCreateAccount(c); err != nil {
		return nil, err
	}
	answer, err := a.commitSuspension(ctx, c, cmd)
	if err != nil {
		return nil, err
	}

	if r.Mark != nil {
		mark.IsSuspended = false // the account has the newest word on that now
		answer.Mark, err = a.writeNextMark(ctx, c, mark)
	}
	return answer, err
}

func (a *API) commitSuspension(ctx context.Context, c *call, cmd account.Command) (*wire.Answer, error) {
	answer, result, err := a.commitAndAnswer(ctx, c, cmd)
	if result.Outcome == account.StepUp {
		return nil, detailedError{err, explainRefusedSuspension(cmd.Suspend)}
	}
	if result.Outcome == account.RefusedByPolicy && cmd.Suspend.Lift {
		return nil, errSuspendedByStaff
	}
	return answer, err
}

var errSuspendedByStaff = detailedError{errForbidden, "an operator, an officer or the help desk has made this " +
	"suspension, so no client can lift it. Officers can, or operators in a tenant without officers: " +
	"use the help desk, `strongroom account resume --propose`, or `strongroom credential resume --propose`"}

// explainRefusedSuspension says why a request has got the problem step-up, and what to do instead.
func explainRefusedSuspension(suspend *account.Suspend) string {
	switch {
	case !suspend.Lift:
		return "Step-Up names a sign-in with a temporary pass, which can suspend only that pass"
	case suspend.Credential == "" && len(suspend.Credentials) == 0:
		return "users can't resume their own account: send an administrator's request without Step-Up"
	}
	return "the owner must step up with another factor to resume a credential. Officers can resume it instead, or " +
		"operators in a tenant without officers: see strongroom credential resume --propose"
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
		return nil, invalidField("directory", "needs feature level 10 for an account that has no person's id")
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

// writeNextMark returns the mark that replaces a front-end's after the call's newest command.
func (a *API) writeNextMark(ctx context.Context, c *call, old account.Mark) (string, error) {
	state, err := a.readAccount(ctx, c)
	if err != nil {
		return "", err
	}

	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return "", err
	}
	return permit.WriteMark(state.UpdateMark(policy, old, a.node.Time())), nil
}
