package api

import (
	"context"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

func (a *API) putSuspension(ctx context.Context, c *call, r *wire.AccountSuspension) (*wire.Answer, error) {
	if !r.Suspended && rolesOf[c.Role]&enroller == 0 {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).route())
		return nil, fmt.Errorf("%v asks to lift a suspension: %w", c.Role, errLift)
	}
	if r.Credential != "" && !isValidID(r.Credential) {
		return nil, invalidField("credential", idRule)
	}
	if err := a.node.NeedLevel(ctx, levelAccountSuspension); err != nil {
		return nil, err
	}
	suspend := &account.Suspend{Credential: r.Credential, Lift: !r.Suspended}
	answer, _, err := a.commitAndAnswer(ctx, c, account.Command{Suspend: suspend})
	return answer, err
}

var errLift = fmt.Errorf("only an enroller lifts a suspension: %w", errForbidden)

// markSuspended shows in a list of credentials which of them are suspended.
func markSuspended(state *account.State, list []wire.Credential) []wire.Credential {
	for i := range list {
		if since := state.SuspendedAt(list[i].ID); since != 0 {
			list[i].State, list[i].SuspendedAt = wire.StateSuspended, node.Moment(since)
		}
	}
	return list
}
