package portal

import (
	"cmp"
	"net/http"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/people/web"
	"strongroom.internal/cluster/text"
)

// vetoFlow lets an account's owner stop a change that waits.
type vetoFlow struct {
	*site
	people *people

	Directory    *directory.Directory
	StripDomains []string
}

func (p *vetoFlow) addVetoRoutes() {
	p.addLinkRoutes("veto", p.submitVeto, newVetoView)
	p.handleAnyonesForm("/veto/text", p.vetoByText)
}

// vetoEvents has the event that a mail's link stops, by the id of that mail's texts. page-veto.html describes each.
var vetoEvents = map[string]string{
	"mail.added.passkey": "passkey",
	"mail.pass":          "pass",
	"mail.invited":       "invitation",
	"mail.reset":         "reset",
	"mail.removal":       "removal",
	"mail.recovery":      "recovery",
}

// explainVeto returns the page after a veto. It says what has become of a passkey or a pass.
func explainVeto(event string) messagePage {
	page := notePage("note.vetoed")
	if id := "veto.done." + event; texts.Exists(id) {
		page.Body = append(infoFlash(id).Sentences, page.Body...)
	}
	if event == "reset" || event == "" { // an SMS names none
		page.Body = append(page.Body, infoFlash("veto.after-reset").Sentences...)
	}
	return page
}

func newVetoView(r *http.Request) view {
	return view{Page: "veto", Title: "veto.title", Data: r.PostForm.Get("user")}
}

var textedTokenPattern = text.NewPattern(`\b[a-z2-7]{32}\b`)

// findTextedToken finds the token in a text message, or one that was typed in groups. It is empty if there is none.
func findTextedToken(text string) string {
	text = strings.ToLower(text)
	return cmp.Or(textedTokenPattern.FindString(text), textedTokenPattern.FindString(strings.Join(strings.Fields(text), "")))
}

// vetoByText takes a name and the token of a text message, which has no link and doesn't name the account.
func (p *vetoFlow) vetoByText(w http.ResponseWriter, r *http.Request) {
	name, token := readUserName(r), findTextedToken(r.PostForm.Get("token"))
	if name == "" || len(name) > maxName || token == "" {
		again := newVetoView(r)
		again.Status, again.Said = http.StatusBadRequest, errorFlash("veto.incomplete").at("token")
		p.renderPage(w, r, again)
		return
	}
	r.PostForm.Del("key") // the person may correct the name, and send the same form again
	p.handleLinkWithRateLimit(w, r, "veto", letters.Link{Account: name, Token: wire.NewSecret(token)}, p.submitVetoForName)
}

// submitVetoForName is submitVeto for a link that has a person's name in the place of their account. If the directory doesn't
// know the name, or doesn't answer, the name may still be that of the account.
func (p *vetoFlow) submitVetoForName(w http.ResponseWriter, r *http.Request, l letters.Link) (wrong bool) {
	var account string
	if p.Directory != nil {
		_, account, _ = p.Directory.FindWithAccount(r.Context(), p.Cluster, l.Account, p.StripDomains...) // if the cluster fails, the veto says so
	}
	l.Account = cmp.Or(account, typed.StripDomain(l.Account, p.StripDomains))
	return p.submitVeto(w, r, l)
}

func (p *vetoFlow) submitVeto(w http.ResponseWriter, r *http.Request, l letters.Link) (wrong bool) {
	answer, err := p.Cluster.Veto(web.Once(r), l.Account, wire.Veto{LinkToken: l.Token})
	switch isWrong := client.IsRejection(err) || err == nil && answer.Outcome != wire.Done; {
	case isWrong && r.PostForm.Has("token"):
		again := newVetoView(r)
		again.Status, again.Said = http.StatusForbidden, errorFlash("veto.failed").at("token")
		p.renderPage(w, r, again)
		return true
	case isWrong:
		p.showMessage(w, r, http.StatusForbidden, notePage("note.veto-link"))
		return true
	case err != nil:
		p.showCallError(w, r, "stopping a change", err)
	default:
		p.Log.Info("veto", "account", p.people.findLogin(r.Context(), l.Account), "entry", answer.Entry, "address", clientAddress(r))
		p.showMessage(w, r, http.StatusOK, explainVeto(r.PostForm.Get("event")))
	}
	return false
}
