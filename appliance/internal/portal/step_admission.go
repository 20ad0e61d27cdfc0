package portal

import (
	"cmp"
	"net/http"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
)

func newEntrant(r *http.Request, s step, a *wire.Account) entrant {
	e := entrant{account: a, person: s.Person, address: access.AddressOf(r.Context())}
	e.changesAccount = s.For == renewalPurpose
	if s.For != "account" {
		e.client = requestOfStep(s).Client
	}
	return e
}

// newEnroller is newEntrant for somebody whose password is to get them a first factor, or an invitation.
func newEnroller(r *http.Request, s step, a *wire.Account) entrant {
	e := newEntrant(r, s, a)
	e.changesAccount = true
	return e
}

// requireAdmission refuses a step that no second factor would help. Unless ok, it has answered.
func (p *accessRules) requireAdmission(w http.ResponseWriter, r *http.Request, s step, a *wire.Account) (_ access.Decision, ok bool) {
	return p.admitEntrant(w, r, s, newEntrant(r, s, a))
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
