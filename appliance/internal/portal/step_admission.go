package portal

import (
	"cmp"
	"net/http"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
)

// admission checks whether a user may take a step at all, and answers those who may not. Its methods that return ok
// have answered unless it is true.
type admission struct {
	*site
	people *people
	rules  *accessRules

	purposes purposes
}

// requireAccount returns the account of a step if it has a second factor to ask for, and its owner is still here.
// It sets the step's Login, and its Name if that is empty.
func (p *admission) requireAccount(w http.ResponseWriter, r *http.Request, q *stepRequest) (_ *wire.Account, ok bool) {
	a, err := p.Cluster.GetAccount(r.Context(), q.Account)
	if wire.ProblemName(err) == "not-found" {
		p.refuseWithoutFactor(w, r, *q, a)
		return nil, false
	}
	if err != nil {
		p.failStep(w, r, *q, "reading an account", err)
		return nil, false
	}
	if !a.SuspendedAt.IsZero() {
		p.reportRefusal(r, *q, wire.RefusalSuspended)
		p.refuse(w, r, *q, http.StatusForbidden, accountSuspendedPage)
		return nil, false
	}

	offerInstead := p.purposes[q.For].offerInstead
	if offerInstead != nil && offerInstead(w, r, *q, a) {
		return nil, false
	}

	hasFactor := slices.ContainsFunc(a.Credentials, credential.IsFactor)
	if !hasFactor && !slices.ContainsFunc(a.Credentials, credential.IsUnspentPass) {
		p.refuseWithoutFactor(w, r, *q, a)
		return nil, false
	}

	login, ok := p.requireOwner(w, r, *q, a)
	if !ok {
		return nil, false
	}
	q.Name, q.Login = cmp.Or(q.Name, login), login
	return a, true
}

// refuseWithoutFactor tells a user to enrol, unless the rules would refuse them anyway. The account may be nil.
func (p *admission) refuseWithoutFactor(w http.ResponseWriter, r *http.Request, q stepRequest, a *wire.Account) {
	if _, ok := p.require(w, r, q, a); ok {
		p.reportRefusal(r, q, wire.RefusalNoFactor)
		p.refuse(w, r, q, http.StatusForbidden, explainNoFactor(p.purposes.findTerms(q).page))
	}
}

// requireOwner refuses a step whose person has left.
func (p *admission) requireOwner(
	w http.ResponseWriter, r *http.Request, q stepRequest, a *wire.Account,
) (login string, ok bool) {
	if q.isJustFound {
		return q.Person.Login, true
	}

	check := p.people.checkOwner
	if p.purposes.findTerms(q).isNamedByClient {
		check = p.people.checkNamedOwner
	}
	login, err := check(r.Context(), a, q.Person)

	switch refusal := directory.RefusalOf(err); {
	case refusal == directory.ErrOldPassword:
		p.refuse(w, r, q, http.StatusBadRequest, signInOverPage)
	case refusal == errRenamed:
		p.refuse(w, r, q, http.StatusForbidden, twoAccountsPage)
	case refusal != "":
		p.refuse(w, r, q, http.StatusForbidden, leaverPage)
	case err != nil:
		p.failStep(w, r, q, "asking the directory", err)
	}
	return login, err == nil
}

// newEntrant describes the user of a step to the access rules. The account may be nil.
func (p *admission) newEntrant(r *http.Request, q stepRequest, a *wire.Account) entrant {
	t := p.purposes.findTerms(q)
	return entrant{
		client: t.client, account: a, person: q.Person, address: access.AddressOf(r.Context()),
		changesAccount: t.changesAccount,
	}
}

// newEnroller is newEntrant for somebody whose password is to get them a first factor, or an invitation.
func (p *admission) newEnroller(r *http.Request, q stepRequest, a *wire.Account) entrant {
	e := p.newEntrant(r, q, a)
	e.changesAccount = true
	return e
}

// require applies the access rules, and refuses a step that no second factor would help.
func (p *admission) require(
	w http.ResponseWriter, r *http.Request, q stepRequest, a *wire.Account,
) (_ access.Decision, ok bool) {
	return p.admitEntrant(w, r, q, p.newEntrant(r, q, a))
}

// requireForEnrolment is require for the entrant of newEnroller.
func (p *admission) requireForEnrolment(w http.ResponseWriter, r *http.Request, q stepRequest, a *wire.Account) bool {
	_, ok := p.admitEntrant(w, r, q, p.newEnroller(r, q, a))
	return ok
}

func (p *admission) admitEntrant(
	w http.ResponseWriter, r *http.Request, q stepRequest, e entrant,
) (_ access.Decision, ok bool) {
	d, err := p.rules.decide(r.Context(), e)
	switch {
	case err != nil:
		p.failStep(w, r, q, "applying the access rules", err)
	case d.Cause != access.NotRefused:
		p.refuseEntrant(w, r, q, d)
	}
	return d, err == nil && d.Cause == access.NotRefused
}

// applyRules takes the methods from a step that rules refuse, and returns the request with which the cluster enforces
// them.
func (p *admission) applyRules(
	w http.ResponseWriter, r *http.Request, q *stepRequest, a *wire.Account,
) (_ *http.Request, ok bool) {
	if p.purposes.findTerms(*q).skipsRules {
		return r, true
	}
	d, ok := p.require(w, r, *q, a)
	if !ok {
		return r, false
	}

	for _, method := range listStepMethods() {
		if d.FindRuleAgainst(ruleMethods[method]) != "" && q.isMethodAllowed(method) {
			q.Refused = append(slices.Clip(q.Refused), method)
		}
	}
	if d.FindRuleAgainst(wire.MethodBrowser) != "" {
		q.Fresh = true
	}
	if q.Fresh && len(d.KeepAllowed(access.CodeMethods)) == 0 {
		q.NoCodes = true
	}
	return r.WithContext(d.AddTo(r.Context())), true
}

// listStepMethods returns the methods that a step can refuse. Their order is an input of digestStep.
func listStepMethods() []string {
	return []string{methodPasskey, methodNewPasskey, methodOTP, methodText, methodCall, methodBackup, methodBrowser}
}

// recheck repeats the checks after a proof, and returns the account as it is now. It can lower the proof's method.
func (p *admission) recheck(w http.ResponseWriter, r *http.Request, q stepRequest, by *proof) (_ *wire.Account, ok bool) {
	a, err := p.Cluster.GetAccount(r.Context(), q.Account)
	if err != nil {
		p.failStep(w, r, q, "reading an account", err)
		return nil, false
	}

	if _, ok := p.requireOwner(w, r, q, a); !ok {
		return nil, false
	}
	if !p.weighPasskey(w, r, q, a, by) {
		return nil, false
	}
	if p.purposes.findTerms(q).rechecksRules && !p.requireProofAllowed(w, r, q, a, *by) {
		return nil, false
	}
	return a, true
}

// requireProofAllowed applies the rules again before a person goes back to their application. The rules, the groups or
// the address may have changed while the page was open, and a later refusal would reach only the application.
func (p *admission) requireProofAllowed(
	w http.ResponseWriter, r *http.Request, q stepRequest, a *wire.Account, by proof,
) (ok bool) {
	d, ok := p.require(w, r, q, a)
	if !ok {
		return false
	}

	rule := findRuleAgainstSession(d, a, &wire.Session{Method: by.Method, Credential: by.Credential})
	if rule == "" {
		return true
	}

	application := p.purposes.findTerms(q).client
	p.Log.Info("refused", "login", q.Person.Login, "client", application, "rule", rule, "method", by.Method)
	p.reportRefusal(r, q, wire.RefusalNoMethod)
	p.refuseAsNotAdmitted(w, r, q, notePage("note.method-by-rule", "rule", rule))
	return false
}
