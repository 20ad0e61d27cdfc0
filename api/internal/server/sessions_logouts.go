package server

import (
	"context"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Only an enroller delivers logouts. Otherwise, the key of any gateway could report them as delivered.
var logoutOperations = []operation{
	newOperation("GET /v1/logouts", enroller, "list-logouts", "List the back-channel logouts that are due", `
For an OpenID provider, such as the portal. An ID token that was issued with backchannel_logout gets a logout when its
session is ended, but not when that expires. New logouts come first. A logout waits for 72 hours.`,
		(*API).listLogouts),

	newOperation("POST /v1/logouts/tokens", enroller, "issue-logout-token", "Take a logout, and log its token", `
Sign the token only if the outcome is done. Other providers then get the outcome ended for five seconds. After that, the
logout is due again, unless you have reported its result.`, (*API).issueLogoutToken),

	newOperation("POST /v1/logouts/reports", enroller, "report-logout", "Report an application's answer to a logout", `
Report nothing if the application was unreachable. A rejected logout is due again up to five times. An accepted one is
due again if its ID token is less than six minutes old, because it may have overtaken that token.`, (*API).reportLogout),

	newOperation("PUT /v1/accounts/{account}/sessions/{id}/successor", enroller, "replace-session",
		"End a session, and keep its applications signed in", `
For a user who has signed in again in the same browser. The applications get their logouts when the successor is ended,
or at once if it isn't a valid session of the account.

The session's redeemed grants can still be confirmed. That ends with the successor, with their
own credential, or when the replaced session would have expired.`, (*API).replaceSession),
}

const listedLogoutsPerClient = 64

func (a *API) listLogouts(ctx context.Context, c *call, _ *none) (*wire.Logouts, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	queues, err := node.View(a.node, func(s machine.State) ([]machine.LogoutQueue, error) {
		return s.LogoutQueues(c.Tenant, a.node.Time(), listedLogoutsPerClient)
	})

	list := &wire.Logouts{Logouts: []wire.Logout{}, Queues: []wire.LogoutQueue{}}
	for _, queue := range queues {
		summary := wire.LogoutQueue{Client: queue.Client, WaitSeconds: int64(queue.LongestWait) / 1000}
		list.Queues = append(list.Queues, summary)
		for _, logout := range queue.Due {
			list.Logouts = append(list.Logouts, describeLogout(logout))
		}
	}
	return list, err
}

func describeLogout(logout machine.Logout) wire.Logout {
	described := wire.Logout{ID: logout.ID, Client: logout.Client, SID: logout.SID, State: wire.LogoutScheduled}
	if logout.IsNew() {
		described.State = wire.LogoutNew
	} else if logout.IsUnreported() {
		described.State = wire.LogoutUnreachable
	}
	return described
}

func (a *API) issueLogoutToken(ctx context.Context, c *call, r *wire.LogoutTokenRequest) (*wire.Answer, error) {
	if err := validateTexts("jti", r.TokenID, "kid", r.KeyID); err != nil {
		return nil, err
	}

	cmd := machine.LogoutCommand{Step: machine.LogoutTaken, Token: r.TokenID, KeyID: r.KeyID}
	return a.commitLogoutStep(ctx, c, cmd, machine.LogoutRef{Client: r.Client, ID: r.Logout})
}

func (a *API) reportLogout(ctx context.Context, c *call, r *wire.LogoutReport) (*wire.Answer, error) {
	cmd := machine.LogoutCommand{Step: machine.LogoutRejected}
	if r.Accepted {
		cmd.Step = machine.LogoutAccepted
	}
	return a.commitLogoutStep(ctx, c, cmd, machine.LogoutRef{Client: r.Client, ID: r.Logout})
}

// commitLogoutStep commits a command about one logout of the caller's tenant.
func (a *API) commitLogoutStep(
	ctx context.Context, c *call, cmd machine.LogoutCommand, logout machine.LogoutRef,
) (*wire.Answer, error) {
	if err := validateTexts("client", logout.Client, "logout", logout.ID); err != nil {
		return nil, err
	}

	logout.Tenant = c.Tenant
	cmd.Actor, cmd.Logouts = c.Identity, []machine.LogoutRef{logout}
	result, err := a.node.ProposeLogoutStep(ctx, cmd)
	return answerOrRefusal(account.Result{Outcome: result.Outcome, Entry: result.Entry}, err)
}

func (a *API) replaceSession(ctx context.Context, c *call, r *wire.SessionSuccessor) (*wire.Answer, error) {
	end := &account.EndSession{Session: c.ID, Successor: r.Session}
	answer, _, err := a.commitAndAnswer(ctx, c, account.Command{EndSession: end})
	return answer, err
}

func (a *API) listApplicationsWithoutLogout(c *call) ([]string, error) {
	return node.View(a.node, func(s machine.State) ([]string, error) {
		applications, err := s.ApplicationSessions(c.Tenant, c.Account)
		return applications.ListUnreachable(a.node.Time()), err
	})
}
