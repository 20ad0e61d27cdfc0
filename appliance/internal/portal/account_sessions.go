package portal

import (
	"net/http"

	"strongroom.internal/api/wire"
)

// sessionRow is a session as "my account" lists it.
type sessionRow struct {
	wire.Session
	Title  string // the id of a text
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
		rows = append(rows, sessionRow{Session: s, Title: sessionTitles[s.Kind], IsHere: s.ID == own.ID || s.ID == sso.ID})
	}
	return rows
}

// handleEndSessionForm needs no fresh proof: it only closes.
func (p *myAccount) handleEndSessionForm(w http.ResponseWriter, r *http.Request, own session, _ *wire.Account) {
	id := r.PostForm.Get("session")
	switch err := p.endClusterSession(r.Context(), own.Account, id); {
	case err != nil:
		said, _ := p.logAndExplainError("ending a session", err)
		p.redirectHome(w, r, said)
	case id != own.ID && id != wire.AllSessions:
		p.redirectHome(w, r, infoFlash("account.sessions.ended"))
	case p.logout.endSessions(w, r):
		p.redirectHome(w, r, infoFlash("session.signed-out"))
	}
}
