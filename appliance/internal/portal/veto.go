package portal

import (
	"errors"
	"net/http"
	"regexp"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/directory"
)

func (p *Portal) vetoRoutes() {
	p.linkForm("veto", p.veto, vetoPage)
	p.form("/veto/text", p.vetoByText)
}

func vetoPage(r *http.Request) view {
	return view{Page: "veto", Title: "Stop a change to your account", Data: r.PostForm.Get("user")}
}

// textedToken finds the token at the end of a text message, or on its own.
var textedToken = regexp.MustCompile(`([a-z2-7]{32})\W*$`)

// vetoByText takes a name and the token of a text message, which has no link and doesn't name the account.
func (p *Portal) vetoByText(w http.ResponseWriter, r *http.Request) {
	name := p.typedName(r)
	token := textedToken.FindStringSubmatch(strings.ToLower(strings.Join(strings.Fields(r.PostForm.Get("token")), "")))
	if name == "" || len(name) > maxName || token == nil {
		again := vetoPage(r)
		again.Status, again.Said = http.StatusBadRequest, complains("Type your name, and paste the message, or the 32 letters and digits at its end.")
		p.show(w, r, again)
		return
	}
	r.PostForm.Del("key") // the person may correct the name, and send the same form again
	p.chargeWrongLink(w, r, Link{name, wire.NewSecret(token[1])}, p.vetoForName)
}

// vetoForName is veto for a link that has a person's name in the place of their account. A name that the directory doesn't know may
// still be that of an account.
func (p *Portal) vetoForName(w http.ResponseWriter, r *http.Request, l Link) (wrong bool) {
	if p.Directory != nil {
		person, err := p.Directory.Find(r.Context(), l.Account)
		if err == nil {
			l.Account, err = person.FindAccount(r.Context(), p.Cluster)
		}
		if _, refused := errors.AsType[directory.Refusal](err); err != nil && !refused {
			p.fail(w, r, "looking for an account", err)
			return false
		}
	}
	return p.veto(w, r, l)
}

func (p *Portal) veto(w http.ResponseWriter, r *http.Request, l Link) (wrong bool) {
	answer, err := p.Cluster.Veto(web.Once(r), l.Account, wire.Veto{LinkToken: l.Token})
	switch {
	case client.IsRejection(err), err == nil && answer.Outcome != wire.Done:
		p.refuse(w, r, http.StatusForbidden, note{
			"This link no longer works",
			"The change was stopped already, it is complete, or something was mistyped. " +
				"If you didn't ask for it, somebody else may have your account: ask for help now.",
		})
		return true
	case err != nil:
		p.fail(w, r, "stopping a change", err)
	default:
		p.Log.Info("veto", "account", l.Account, "entry", answer.Entry, "address", address(r))
		p.show(w, r, view{Page: "note", Title: "It is stopped", Data: "Somebody may have tried to take your account over. Change your password, " +
			"and report it. If it was a reset, the credentials that it removed don't come back: ask for a new reset if you can't sign in."})
	}
	return false
}
