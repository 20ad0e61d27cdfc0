package portal

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/naming"
)

// sessionRow is a session as "my account" lists it.
type sessionRow struct {
	wire.Session
	Title  string // the id of a text
	Factor string // the name of the credential that has opened it
	IsHere bool   // it is this browser's
}

var sessionTitles = map[string]string{
	wire.SessionAccount: "account.title",
	wire.SessionSSO:     "account.sessions.applications",
	wire.SessionDesk:    "account.sessions.desk",
}

func (p *myAccount) listSessions(w http.ResponseWriter, r *http.Request, own session, a *wire.Account) (rows []sessionRow) {
	sso, _ := p.logout.ssoSessions.readSSOSession(w, r)
	for _, s := range a.DistinctSessions() {
		factor := naming.FindCredential(naming.ListCredentials(a, own.Name, p.languageOf(r)), s.Credential).Label()
		rows = append(rows, sessionRow{Session: s, Factor: factor, Title: sessionTitles[s.Kind], IsHere: s.ID == own.ID || s.ID == sso.ID})
	}
	return rows
}

// handleEndSessionForm ends one of the user's sessions, or all of them.
// It needs no fresh proof, because it only removes access.
func (p *myAccount) handleEndSessionForm(w http.ResponseWriter, r *http.Request, own session, a *wire.Account) {
	id := r.PostForm.Get("session")
	signedOut := infoFlash("session.signed-out")
	err := p.endClusterSession(r.Context(), own.Account, id)
	if err == nil && id == wire.AllSessions {
		if a, err = p.Cluster.GetAccount(r.Context(), a.Account); err == nil {
			err = p.removeTrustedBrowsers(r.Context(), a) // a cluster below feature level 7 has left them
		}
		signedOut = signedOut.followedBy("account.sessions.others-ended")
	}

	switch {
	case err != nil:
		said, _ := p.logAndExplainError("ending a session", err)
		p.redirectHome(w, r, said)
	case id != own.ID && id != wire.AllSessions:
		p.redirectHome(w, r, infoFlash("account.sessions.ended"))
	case p.logout.endSessions(w, r):
		p.redirectHome(w, r, signedOut)
	}
}

// removeTrustedBrowsers removes an account's trusted browsers. It leaves those of a keys-only account, which sign
// nobody in.
func (p *myAccount) removeTrustedBrowsers(ctx context.Context, a *wire.Account) (failures error) {
	for _, k := range a.Credentials {
		if k.Kind != wire.KindBrowser || a.Protection.KeysOnly {
			continue
		}
		if _, err := p.Cluster.RemoveCredential(ctx, a.Account, k.ID, wire.Removal{}); problemName(err) != "not-found" {
			failures = errors.Join(failures, err)
		}
	}
	return failures
}

// closeWhatWasLost follows the report of a loss, and adds to its message. Nobody knows which sessions and trusted browsers were on the
// lost device, so only this browser's sessions stay.
func (p *myAccount) closeWhatWasLost(w http.ResponseWriter, r *http.Request, c accountChange, said flash) flash {
	err := p.removeTrustedBrowsers(r.Context(), p.rereadAccount(r, c.account)) // for a cluster below level 7
	d, _ := p.detours.readDetour(w, r)
	waiting := c.account.FindSession(p.findKeyID(w, r, d.Proof.Key, d.Proof.Key.TokenKind))
	for _, s := range p.listSessions(w, r, c.session, c.account) {
		if !s.IsHere && (waiting == nil || s.ID != waiting.ID) {
			err = errors.Join(err, p.endClusterSession(r.Context(), c.Account, s.ID))
		}
	}
	if err != nil {
		p.Log.Error("ending the sessions of a lost device", "account", c.Name, "error", err)
		said = said.followedBy("account.lost.sessions-stay")
		said.Bad = true
	} else if c.account.Sessions != nil { // feature level 6
		said = said.followedBy("account.sessions.others-ended")
	}
	mayHaveBeenOnIt := func(k wire.Credential) bool {
		return k.ID != c.form.Get("id") && k.State == wire.StateActive &&
			slices.Contains([]string{wire.KindPhone, wire.KindAuthenticator, wire.KindPasskey, wire.KindAppPassword}, k.Kind)
	}
	if slices.ContainsFunc(c.account.Credentials, mayHaveBeenOnIt) {
		said = said.followedBy("account.lost.next")
	}
	return said
}
