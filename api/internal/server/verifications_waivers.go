package server

import (
	"context"
	"errors"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func (a *API) waiveSignIn(ctx context.Context, c *call, request *wire.Verification) (*wire.Answer, error) {
	r := request.Waiver
	if c.Rules == nil {
		return nil, invalidField("waiver", "needs the header Access-Rules, with the version of the rules")
	}
	session, err := parseNewSession(r.Session, &account.Begin{
		Purpose: account.ForBrowser,
		Device:  account.NewDevice{Name: c.Claims.Origin.Browser}, Place: account.Place{Label: c.Claims.Origin.Place},
	})
	if err != nil {
		return nil, err
	}

	state, policy, err := a.readAccountAndPolicy(ctx, c)
	if err != nil && !errors.Is(err, node.ErrNotFound) {
		return nil, err
	}
	if isEnded, err := a.isWaiverEndedByNamesake(c, policy, state); err != nil {
		return nil, err
	} else if isEnded {
		return nil, errNamesakeHasEnrolled
	}

	result, err := a.commitCommand(ctx, c, account.Command{Waive: &account.Waive{Application: r.Application, Person: r.Person, Session: session}})
	switch {
	case err != nil:
		return nil, err
	case result.Outcome == account.Waived:
		return a.markIfRenamed(ctx, c, &wire.Answer{Outcome: wire.Waived, Entry: result.Entry, Replayed: result.Replayed})
	case result.Outcome == account.NotEligible || result.Outcome == account.NotFound:
		return &wire.Answer{Outcome: wire.Wrong, Entry: result.Entry}, nil
	}
	return nil, node.Refusal(result.Outcome)
}

var errNamesakeHasEnrolled = detailedError{node.Refusal(account.NotEligible), "the waiver has ended, because this " +
	"name has enrolled with another domain. Sign in with that account, or enrol this one"}

// isWaiverEndedByNamesake reports whether an account loses its exemption from the second factor, because its owner
// seems to have enrolled under the same name with another domain. A connector can't check that, because its role can't
// list accounts. state may be nil.
func (a *API) isWaiverEndedByNamesake(c *call, p account.Policy, state *account.State) (bool, error) {
	now := a.node.Time()
	if !state.IsWaived(p, now) {
		return false, nil
	}
	return node.View(a.node, func(s machine.State) (bool, error) {
		found, err := s.FindEnrolledNamesakes(p, now, machine.Listed{Tenant: c.Tenant, Name: c.Account, State: state})
		return found[c.Account], err
	})
}
