package portal

import (
	"cmp"
	"net/http"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/cluster/audit"
)

// historyPage is the template data of the page that lists a user's recent sign-ins.
type historyPage struct {
	Warning *wire.Warning
	Rows    []historyRow
	Gaps    []string // ids of texts that say what the list is missing
}

// historyRow is a sign-in as its owner sees it.
type historyRow struct {
	wire.PastSignIn
	IsRefused      bool
	CredentialName string // empty if it is unknown, or the credential has been removed
}

// showHistory lists the same sign-ins that the help desk sees.
func (p *myAccount) showHistory(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
	history, err := p.Cluster.GetHistory(r.Context(), a.Account)
	if err != nil {
		p.Log.Error("reading the recent sign-ins", "account", s.Name, "error", err)
		history = &wire.History{Incomplete: true}
	}

	page := historyPage{Warning: findOpenWarning(a), Gaps: listHistoryGaps(history)}
	credentials := naming.ListCredentials(a, s.Name, p.languageOf(r))
	for _, signIn := range history.SignIns {
		signIn.Application = cmp.Or(signIn.Application, signIn.Client)
		page.Rows = append(page.Rows, historyRow{
			PastSignIn: signIn, IsRefused: signIn.Result == string(audit.SignInRefused),
			CredentialName: naming.FindCredential(credentials, signIn.Credential).Label(),
		})
	}
	p.renderPage(w, r, view{Page: "history", Title: "history.title", Data: page})
}

func listHistoryGaps(history *wire.History) (ids []string) {
	if history.Incomplete {
		ids = append(ids, "history.incomplete")
	}
	if history.Truncated {
		ids = append(ids, "history.truncated")
	}
	if history.RefusalsTruncated {
		ids = append(ids, "history.refusals-truncated")
	}
	return ids
}

// findOpenWarning returns the account's newest warning, or nil if there is none or the password has changed since.
func findOpenWarning(a *wire.Account) *wire.Warning {
	if len(a.Warnings) == 0 || a.Warnings[0].Cleared {
		return nil
	}
	return &a.Warnings[0]
}

// followsPassword reports whether the user has just passed the first factor, at the portal or at an OpenID client.
// A step-up needs only a session cookie, so its wrong codes say nothing about the password.
func (s step) followsPassword() bool {
	isInSSOSession := s.For == "prompt" && requestOfStep(s).Session.ID != ""
	return !s.Change && !isInSSOSession
}
