package portal

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// browsers decides whose browser it is. A browser has one user at a time: from their password or their link until they
// sign out, or somebody else comes. Then all that they have opened there ends.
//
// Their trusted browser, their app and the link of their recovery stay. Those open nothing without the password.
type browsers struct {
	*site
	sessions    *sessions
	ssoSessions *ssoSessions
	detours     *detours
	records     *browserRecords
}

// claimBrowser makes the browser that of an account's user, and reports whether that has ended somebody else's turn.
// The browser then has a new id. Call it when the user has given their password, or a link that is right, and before
// anything is sealed or reserved for them.
func (p *browsers) claimBrowser(w http.ResponseWriter, r *http.Request, account string) (hasChanged bool) {
	record := p.records.read(r)
	hasChanged = slices.ContainsFunc(p.listHoldings(w, r, record), func(h holdings) bool {
		return !p.isSameAccount(r.Context(), h.Account, account)
	})

	if hasChanged {
		record = p.endTurn(w, r, record)
	} else {
		record.Unended = p.endInCluster(r.Context(), record.Unended)
	}

	record.User.Account = cmp.Or(record.User.Account, account)
	p.records.write(w, r, record)
	return hasChanged
}

// releaseBrowser leaves the browser without a user. It is false if the cluster may still have some of their sessions.
// Those can't be used here any more, and the next call or claimBrowser ends them.
func (p *browsers) releaseBrowser(w http.ResponseWriter, r *http.Request) (isComplete bool) {
	record := p.endTurn(w, r, p.records.read(r))
	p.records.write(w, r, record)
	return len(record.Unended) == 0
}

// belongsTo reports whether an account's user has claimed the browser, and still has it.
func (p *browsers) belongsTo(r *http.Request, account string) bool {
	return p.isSameAccount(r.Context(), p.records.read(r).User.Account, account)
}

// endTurn ends all that the browser holds, and returns the record of a browser without a user.
func (p *browsers) endTurn(w http.ResponseWriter, r *http.Request, record browserRecord) browserRecord {
	unended := p.endInCluster(r.Context(), append(record.Unended, p.listHoldings(w, r, record)...))
	p.detours.revokeDetour(w, r)

	for _, name := range cookiesOfUser {
		p.deleteCookie(w, r, name)
	}
	p.guard.RenewBrowser(w, r)
	return browserRecord{Unended: unended}
}

// cookiesOfUser are deleted when a user's turn ends. Most couldn't be opened with the browser's new id anyway.
var cookiesOfUser = []string{
	sessionCookie, ssoCookie, newcomerCookie, issuedCodesCookie, secretPageCookie, flashCookie, refusedNumberCookie,
}

const refusedNumberCookie = "refused-number"

// listHoldings returns what the browser holds, for each account. Its cookies can show more than its record, because
// a portal of the previous release keeps none.
func (p *browsers) listHoldings(w http.ResponseWriter, r *http.Request, record browserRecord) (all []holdings) {
	if record.User.Account != "" {
		all = append(all, record.User)
	}
	add := func(account string, sessions ...string) {
		i := slices.IndexFunc(all, func(h holdings) bool { return h.Account == account })
		if i < 0 {
			i, all = len(all), append(all, holdings{Account: account})
		}
		all[i].Sessions = slices.Concat(all[i].Sessions, sessions)
	}

	if s, ok := p.sessions.readSession(w, r); ok {
		add(s.Account, s.ID)
	}
	if s, ok := p.ssoSessions.readSSOSessionToEnd(w, r); ok {
		add(s.Account, s.ID)
	}
	if d, ok := p.detours.readDetour(w, r); ok {
		add(d.Request.Account, p.findKeyID(w, r, d.Proof.Key, d.Proof.Key.TokenKind))
	}
	if n, ok := p.sessions.readNewcomer(w, r); ok {
		add(n.Account)
	}

	var codes struct{ Account string }
	if p.unseal(p.bindToBrowser(w, r, issuedCodesCookie), p.readCookie(r, issuedCodesCookie), &codes) {
		add(codes.Account)
	}
	return all
}

// isSameAccount reports whether two names lead to one account, as they can in a tenant that folds names. It is false
// if the cluster can't tell.
func (p *browsers) isSameAccount(ctx context.Context, name, other string) bool {
	if name == other {
		return true
	}
	if directory.FoldName(name) != directory.FoldName(other) {
		return false
	}

	a, err := p.Cluster.GetAccount(ctx, name)
	if err != nil {
		return false
	}
	b, err := p.Cluster.GetAccount(ctx, other)
	return err == nil && a.Account == b.Account
}

// endInCluster ends sign-ins and sessions, and returns those that are worth another try.
func (p *browsers) endInCluster(ctx context.Context, all []holdings) (unended []holdings) {
	for _, h := range all {
		err := p.endHoldings(ctx, h)
		if err == nil {
			continue
		}

		p.Log.Error("ending a browser's sessions", "account", h.Account, "error", err)
		if !client.IsRejection(err) {
			unended = append(unended, h)
		}
	}
	return unended
}

func (p *browsers) endHoldings(ctx context.Context, h holdings) error {
	a, err := p.Cluster.GetAccount(ctx, h.Account)
	if name := wire.ProblemName(err); name == "not-found" || name == "invalid" {
		return nil
	}
	if err != nil {
		return err
	}

	ids := slices.Clone(h.Sessions)
	for _, s := range h.listSessions(a) {
		ids = append(ids, s.ID)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if err := p.endClusterSession(ctx, h.Account, id); err != nil {
			return err
		}
	}

	for _, begun := range h.SignIns {
		if begun.isOpenIn(a) {
			_ = p.Cluster.CancelSignIn(ctx, h.Account, begun.ID) // otherwise it expires; its form has ended in any case
		}
	}
	return nil
}
