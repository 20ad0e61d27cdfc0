package portal

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// accessRules applies the tenant's rules and a client's allowed_groups: before a second factor is asked for, to each page of
// "my account", and to each token. It only decides: admission answers the browser.
type accessRules struct {
	*site

	gate         *access.Gate
	applications []access.Application
	gateways     []access.Gateway
}

var myAccountApplication = access.Application{Name: wire.MyAccount, Methods: access.WebMethods}

// entrant is somebody who wants into an application.
type entrant struct {
	client  string        // empty: "my account"
	account *wire.Account // nil if it wasn't read; then person isn't zero, or nobody is known
	person  personRef
	address netip.Addr

	changesAccount bool // as in access.Request
}

// findApplication returns the application of an OpenID client, or "my account" for an empty id.
// For a client that is no longer configured, and so gets no token, only the name is set.
func (p *accessRules) findApplication(client string) access.Application {
	if client == "" {
		return myAccountApplication
	}
	clients := p.applications[1:]
	if i := slices.IndexFunc(clients, func(a access.Application) bool { return a.Name == client }); i >= 0 {
		return clients[i]
	}
	return access.Application{Name: client}
}

// decide applies the access rules and allowed_groups to an entrant. It asks the directory only if groups matter.
func (p *accessRules) decide(ctx context.Context, e entrant) (access.Decision, error) {
	list, err := p.gate.FindRulesOf(ctx, e.account)
	if err != nil {
		return access.Decision{}, err
	}
	request := access.Request{Application: p.findApplication(e.client), Address: e.address}
	applications := []access.Application{request.Application}
	if e.changesAccount {
		request.ChangesAccount, applications = true, append(applications, myAccountApplication)
	}

	if len(request.Application.AllowedGroups) > 0 || len(access.ListRuleGroups(list, applications...)) > 0 {
		if request.Person, err = p.findPersonWithGroups(ctx, e); err != nil {
			return access.Decision{}, err
		}
	}
	return p.gate.Decide(ctx, list, request)
}

// findPersonWithGroups returns the entrant's directory entry with its groups, or the zero value if the directory
// doesn't know the user.
func (p *accessRules) findPersonWithGroups(ctx context.Context, e entrant) (person directory.Person, err error) {
	switch people := p.gate.Directory; {
	case people == nil:
	case e.person.entry != nil && e.person.entry.Memberships != nil:
		person = *e.person.entry
	case e.person.ID != "":
		person, err = people.Recheck(ctx, e.person.ID, directory.WithGroups)
	case e.person.Login != "":
		person, err = people.Find(ctx, e.person.Login)
	case e.account != nil:
		person, err = people.FindOwner(ctx, e.account)
	}
	if directory.RefusalOf(err) != "" {
		return directory.Person{}, nil
	}
	return person, err
}

// ruleMethods has the name that rules have for each method of a proof.
var ruleMethods = map[string]string{
	methodPasskey: wire.MethodPasskey, methodNewPasskey: wire.MethodOTP, methodOTP: wire.MethodOTP, methodText: wire.MethodPhone,
	methodCall: wire.MethodPhone, methodBackup: wire.MethodBackupCode,
	methodBrowser: wire.MethodBrowser, methodDevice: wire.MethodBrowser,
}

// meetsRules reports whether the rules accept the proof of a session. It is false if held is nil.
func meetsRules(d access.Decision, a *wire.Account, held *wire.Session) bool {
	return held != nil && findRuleAgainstSession(d, a, held) == ""
}

// findRuleAgainstSession names a rule that refuses the proof of a session; empty if none does, or held is nil.
func findRuleAgainstSession(d access.Decision, a *wire.Account, held *wire.Session) string {
	if held == nil {
		return ""
	}

	k := cmp.Or(findCredential(a, held.Credential), &wire.Credential{})
	ages := k.Kind == wire.KindBrowser || held.Method == methodDevice
	if rule := d.FindRuleAgainstAge(k); ages && rule != "" {
		return rule
	}
	return cmp.Or(d.FindRuleAgainst(ruleMethods[held.Method]), d.FindRuleAgainstOrigin(k))
}

// takesDetourProof reports whether the rules accept a detour's proof for its application.
// It is false if the directory doesn't answer.
func (p *accessRules) takesDetourProof(r *http.Request, from detour, a *wire.Account) bool {
	user := entrant{client: from.Request.Client, account: a, person: from.Person, address: access.AddressOf(r.Context())}
	d, err := p.decide(r.Context(), user)

	proved := &wire.Session{Method: from.Proof.Method, Credential: from.Proof.Credential}
	return err == nil && d.Cause == access.NotRefused && meetsRules(d, a, proved)
}

// takesAccountSession reports whether the rules accept a session for "my account".
// If not, the user has to sign in again, and sees the reason then.
func (p *accessRules) takesAccountSession(ctx context.Context, s *session, a *wire.Account) (bool, error) {
	d, err := p.decide(ctx, entrant{account: a, person: s.Person, address: access.AddressOf(ctx)})
	return err == nil && d.Cause == access.NotRefused && meetsRules(d, a, a.FindSession(s.keyID)), err
}
