package portal

import (
	"net/http"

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
		s.Browser = naming.TranslateBrowser(s.Browser, p.languageOf(r))
		rows = append(rows, sessionRow{Session: s, Factor: factor, Title: sessionTitles[s.Kind], IsHere: s.ID == own.ID || s.ID == sso.ID})
	}
	return rows
}

// handleEndSessionForm ends one of the user's sessions, or all of them.
// It needs no fresh proof, because it only removes access.
func (p *myAccount) handleEndSessionForm(w http.ResponseWriter, r *http.Request, own session, a *wire.Account) {
	id := r.PostForm.Get("session")
	if id == wire.AllSessions && a.Recovery != nil && r.PostForm.Get("sure") == "" { // this may be their last way in
		data := map[string]any{"Question": "ask.end-all", "Do": "", "Session": id}
		p.renderPage(w, r, view{Page: "question", Title: "ask.end-all.title", Data: data})
		return
	}

	signedOut := infoFlash("session.signed-out")
	err := p.endClusterSession(r.Context(), own.Account, id)
	if err == nil && id == wire.AllSessions {
		signedOut = signedOut.followedBy("account.sessions.others-ended").withOpenApplications(a)
		if hasCredentialOfKind(a, wire.KindAppPassword) {
			signedOut = signedOut.followedBy("account.sessions.app-passwords-stay")
		}
	}

	switch {
	case err != nil:
		said, _ := p.logAndExplainError("ending a session", err)
		p.redirectHome(w, r, said)
	case id != own.ID && id != wire.AllSessions:
		p.redirectHome(w, r, infoFlash("account.sessions.ended").withOpenApplications(a))
	case p.logout.endSessions(w, r):
		p.redirectHome(w, r, signedOut)
	}
}
