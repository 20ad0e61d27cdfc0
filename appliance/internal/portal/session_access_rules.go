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
	"strongroom.internal/appliance/internal/portal/oidc"
)

// accessRules applies the tenant's rules and a client's allowed_groups: before a second factor is asked for, to each page of
// "my account", and to each token.
type accessRules struct {
	*site
	secondFactor *secondFactor

	gate         *access.Gate
	applications []access.Application
	gateways     []access.Gateway
}

func newAccessRules(c Config, f *flows) *accessRules {
	gate := &access.Gate{Cluster: c.Cluster, Directory: c.Directory, StripDomains: c.StripDomains}
	return &accessRules{
		site: f.site, secondFactor: f.secondFactor, gate: gate, applications: c.ListApplications(), gateways: c.Gateways,
	}
}

// entrant is somebody who wants into an application.
type entrant struct {
	client  string        // empty: "my account"
	account *wire.Account // nil if it wasn't read; then person isn't zero, or nobody is known
	person  personRef
	address netip.Addr

	changesAccount bool // as in access.Request
}

func newEntrant(r *http.Request, s step, a *wire.Account) entrant {
	e := entrant{account: a, person: s.Person, address: access.AddressOf(r.Context())}
	e.changesAccount = s.For == renewalPurpose
	if s.For != "account" {
		e.client = requestOfStep(s).Client
	}
	return e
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
	methodCall: wire.MethodPhone, methodBackup: wire.MethodBackupCode, methodBrowser: wire.MethodBrowser, methodDevice: wire.MethodBrowser,
}

// meetsRules reports whether the rules accept the proof of a session. held is nil below feature level 6, where there
// are no rules.
func meetsRules(d access.Decision, a *wire.Account, held *wire.Session) bool {
	return findRuleAgainstSession(d, a, held) == ""
}

// findRuleAgainstSession names a rule that refuses the proof of a session; empty if none does, or held is nil.
func findRuleAgainstSession(d access.Decision, a *wire.Account, held *wire.Session) string {
	if held == nil {
		return ""
	}

	k := cmp.Or(findCredential(a, held.Credential), &wire.Credential{})
	// Below feature level 7, a device inherits nothing, and the cluster doesn't count its age.
	ages := k.Kind == wire.KindBrowser || held.Method == methodDevice && k.Inherited != nil
	if rule := d.FindRuleAgainstAge(k); ages && rule != "" {
		return rule
	}
	return cmp.Or(d.FindRuleAgainst(ruleMethods[held.Method]), d.FindRuleAgainstOrigin(k))
}

// requireAdmission refuses a step that no second factor would help. Unless ok, it has answered.
func (p *accessRules) requireAdmission(w http.ResponseWriter, r *http.Request, s step, a *wire.Account) (_ access.Decision, ok bool) {
	return p.admitEntrant(w, r, s, newEntrant(r, s, a))
}

// newEnroller is newEntrant for somebody whose password is to get them a first factor, or an invitation.
func newEnroller(r *http.Request, s step, a *wire.Account) entrant {
	e := newEntrant(r, s, a)
	e.changesAccount = true
	return e
}

// admitEntrant is requireAdmission for any entrant of a step.
func (p *accessRules) admitEntrant(
	w http.ResponseWriter, r *http.Request, s step, e entrant,
) (_ access.Decision, ok bool) {
	d, err := p.decide(r.Context(), e)
	switch {
	case err != nil:
		p.secondFactor.failStep(w, r, s, "applying the access rules", err)
	case d.Cause != access.NotRefused:
		p.refuseEntrant(w, r, s, d)
	}
	return d, err == nil && d.Cause == access.NotRefused
}

func (p *accessRules) refuseEntrant(w http.ResponseWriter, r *http.Request, s step, d access.Decision) {
	p.logRefusal(r, s, d)
	if newEntrant(r, s, nil).client != "" {
		s.For = notAdmittedStep
	}
	page := notePage("note.not-admitted")
	switch d.Cause {
	case access.DeniedByRule:
		page = notePage("note.denied-by-rule", "rule", d.Rule)
		if d.IsOfAccountChange {
			page = notePage("note.denied-change", "rule", d.Rule)
		}
	case access.BrokenGroup:
		page = notePage("note.broken-group")
	}
	p.secondFactor.refuseStep(w, r, s, http.StatusForbidden, page)
}

// logRefusal writes a refusal to the portal's log and to the cluster's. If a rule denies the sign-in, it asks the cluster
// for one, which refuses it too.
func (p *accessRules) logRefusal(r *http.Request, s step, d access.Decision) {
	application := cmp.Or(newEntrant(r, s, nil).client, wire.MyAccount)
	p.Log.Info("refused", "login", cmp.Or(s.Person.Login, s.Login), "client", application, "reason", d.Reason, "address", clientAddress(r))
	if reason := d.ReasonToLog(); reason != "" {
		p.reportRefusal(r, s, reason)
	} else if s.Account != "" {
		q := p.secondFactor.describeSignIn(r)
		q.Service = p.nameRefusedService(r, s)
		_, _ = p.Cluster.BeginSignIn(d.AddTo(r.Context()), s.Account, q)
	}
}

// applyToStep takes the methods from a step that rules refuse, and returns the request with which the cluster enforces them. Unless ok,
// it has answered. The steps of an enrolment open nothing by themselves: their sessions meet the rules when they are used.
func (p *accessRules) applyToStep(w http.ResponseWriter, r *http.Request, s *step, a *wire.Account) (_ *http.Request, ok bool) {
	if s.For == firstProofStep || s.For == nextPasskeyStep {
		return r, true
	}
	d, ok := p.requireAdmission(w, r, *s, a)
	if !ok {
		return r, false
	}
	for _, method := range []string{methodPasskey, methodNewPasskey, methodOTP, methodText, methodCall, methodBackup, methodBrowser} {
		if d.FindRuleAgainst(ruleMethods[method]) != "" && s.isMethodAllowed(method) {
			s.Refused = append(slices.Clip(s.Refused), method)
		}
	}
	s.Fresh = s.Fresh || d.FindRuleAgainst(wire.MethodBrowser) != ""
	s.NoCodes = s.NoCodes || s.Fresh && len(d.KeepAllowed(access.CodeMethods)) == 0
	return r.WithContext(d.AddTo(r.Context())), true
}

// takesDetourProof reports whether the rules accept a detour's proof for its application.
// It is false if the directory doesn't answer.
func (p *accessRules) takesDetourProof(r *http.Request, from detour, a *wire.Account) bool {
	d, err := p.decide(r.Context(), entrant{client: from.Request.Client, account: a, person: from.Person, address: access.AddressOf(r.Context())})
	return err == nil && d.Cause == access.NotRefused && meetsRules(d, a, &wire.Session{Method: from.Proof.Method, Credential: from.Proof.Credential})
}

// takesAccountSession reports whether the rules accept a session for "my account".
// If not, the user has to sign in again, and sees the reason then.
func (p *accessRules) takesAccountSession(ctx context.Context, s *session, a *wire.Account) (bool, error) {
	d, err := p.decide(ctx, entrant{account: a, person: s.Person, address: access.AddressOf(ctx)})
	return err == nil && d.Cause == access.NotRefused && meetsRules(d, a, a.FindSession(s.keyID)), err
}

// requireTokenAllowed applies the rules again before a person goes back to their application. The rules, the groups or
// the address may have changed while the page was open, and the token endpoint can tell only the application.
// Unless ok, it has answered.
func (p *accessRules) requireTokenAllowed(
	w http.ResponseWriter, r *http.Request, s step, a *wire.Account, by proof,
) (ok bool) {
	d, ok := p.requireAdmission(w, r, s, a)
	if !ok {
		return false
	}

	rule := findRuleAgainstSession(d, a, &wire.Session{Method: by.Method, Credential: by.Credential})
	if rule != "" {
		p.Log.Info("refused", "login", s.Person.Login, "client", requestOfStep(s).Client, "rule", rule, "method", by.Method)
		p.reportRefusal(r, s, wire.RefusalNoMethod)
		s.For = notAdmittedStep
		p.secondFactor.refuseStep(w, r, s, http.StatusForbidden, notePage("note.method-by-rule", "rule", rule))
	}
	return rule == ""
}

// checkGrant decides anew for each token and for userinfo, by the address of the browser that has got the code.
func (p *accessRules) checkGrant(ctx context.Context, g *authorisationCode, person directory.Person, a *wire.Account) *oidc.Error {
	e := entrant{client: g.Client, account: a, person: g.Person, address: g.Address}
	e.person.entry = &person
	var err error
	g.rules, err = p.decide(ctx, e)
	g.refusingRule = cmp.Or(g.rules.Rule, findRuleAgainstSession(g.rules, a, a.FindSession(g.KeyID)))

	switch {
	case err != nil:
		p.Log.Error("applying the access rules", "error", err)
		return &oidc.Error{Code: oidc.Unavailable, Description: "the cluster or the directory doesn't answer"}
	case g.Method == wire.Waived && (g.KeyID == "" || !p.findApplication(g.Client).CanWaive):
		return errClientChanged
	case g.rules.Cause != access.NotRefused || g.isRefusedByRule():
		return g.explainRefusal()
	}
	return nil
}

func (g *authorisationCode) isRefusedByRule() bool {
	return g.rules.Cause == access.DeniedByRule || g.rules.FindRuleAgainst(cmp.Or(ruleMethods[g.Method], g.Method)) != ""
}

// explainRefusal is the error for a grant that groups or rules refuse. It names the rule, because many applications
// show the description to the person.
func (g *authorisationCode) explainRefusal() *oidc.Error {
	description := errNotAdmitted.Description
	if g.refusingRule != "" {
		description = "the access rule " + g.refusingRule + " refuses this sign-in: sign in again, or ask for help"
	}
	return &oidc.Error{Code: oidc.InvalidGrant, Description: description}
}
