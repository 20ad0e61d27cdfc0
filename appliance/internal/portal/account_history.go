package portal

import (
	"cmp"
	"net/http"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/cluster/audit"
)

// historyPage is the template data of the page that lists a user's recent sign-ins.
type historyPage struct {
	Recovery *runningRecovery
	Warnings *openWarnings
	Rows     []historyRow
	Gaps     []string // ids of texts that say what the list is missing
}

// historyRow is a sign-in as its owner sees it.
type historyRow struct {
	wire.PastSignIn
	IsRefused      bool
	CredentialName string // empty if it is unknown
}

// showHistory lists the same sign-ins that the help desk sees.
func (p *myAccount) showHistory(w http.ResponseWriter, r *http.Request, s session, a *wire.Account) {
	history, err := p.Cluster.GetHistory(r.Context(), a.Account)
	if err != nil {
		p.Log.Error("reading the recent sign-ins", "account", s.Name, "error", err)
		history = &wire.History{Incomplete: true}
	}

	page := historyPage{Recovery: findRunningRecovery(a), Warnings: findOpenWarnings(a), Gaps: listHistoryGaps(history)}
	l := p.languageOf(r)
	credentials := naming.ListCredentials(a, s.Name, l)
	for _, signIn := range history.SignIns {
		signIn.Application = naming.TranslateService(cmp.Or(signIn.Application, signIn.Client), l)
		signIn.Browser = naming.TranslateBrowser(signIn.Browser, l)
		page.Rows = append(page.Rows, historyRow{
			PastSignIn: signIn, IsRefused: signIn.Result == string(audit.SignInRefused),
			CredentialName: nameCredentialOfSignIn(signIn, credentials, l),
		})
	}
	p.renderPage(w, r, view{Page: "history", Title: "history.title", Data: page})
}

// kindsOfFactors maps wire.PastSignIn.Factor to the kind of credential that gives such a proof.
var kindsOfFactors = map[string]string{
	"code": wire.KindAuthenticator, "push": wire.KindDevice, "device": wire.KindDevice,
	"sms": wire.KindPhone, "tel": wire.KindPhone, "passkey": wire.KindPasskey,
	"app_password": wire.KindAppPassword, "browser": wire.KindBrowser,
}

// nameCredentialOfSignIn returns the credential's label, or its kind if it has been removed.
func nameCredentialOfSignIn(signIn wire.PastSignIn, credentials []naming.Credential, l texts.Language) string {
	if k := naming.FindCredential(credentials, signIn.Credential); k.ID != "" {
		return k.Label()
	}
	if kind := kindsOfFactors[signIn.Factor]; kind != "" && signIn.Credential != "" {
		return l.Text("history.removed", "name", l.Text("account.kind."+kind))
	}
	return ""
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
