package portal

import (
	"context"
	"net/http"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// resumeSignIn goes on with the sign-in that an expired password has interrupted, once the directory has taken the new
// one. It also tells the cluster of that. It asks for a second factor again only if the renewal's doesn't count.
func (p *expiredPasswords) resumeSignIn(
	w http.ResponseWriter, r *http.Request, renewal passwordRenewal, password wire.Secret,
) {
	const changedText = "new-password.done"

	// The expiry may have hidden another refusal, such as the logon hours. Or this server lacks the new password yet.
	person, err := p.Directory.Authenticate(r.Context(), renewal.Person.Login, password, p.people.StripDomains...)
	if err != nil || person.ID != renewal.Person.ID {
		p.reportNewPassword(r.Context(), renewal.Account)
		p.leaveRenewal(w, r, renewal.Carry, ssoPasswordPage{said: infoFlash(changedText), Name: renewal.Person.Login})
		return
	}

	r = withRetryPage(r, func(said flash, _ int) {
		said.Sentences = append(infoFlash(changedText).Sentences, said.Sentences...)
		p.leaveRenewal(w, r, renewal.Carry, ssoPasswordPage{said: said, Name: renewal.Person.Login})
	})
	next := p.newStepAfterRenewal(renewal, person)
	isKept := p.reportNewPasswordAndKeepSession(r.Context(), renewal, next.Person.Password)
	if !isKept || !p.canRenewalFinishStep(w, r, renewal, next) {
		next.Notice = changedText
		p.secondFactor.begin(w, r, next)
		return
	}

	by := renewal.Proof
	by.StepUp = "" // the form may have been open for long, so a change to the account needs a fresh proof
	if next.For == accountPurpose {
		p.storeFlash(w, r, infoFlash(changedText))
	}
	p.secondFactor.reuseProof(w, r, next, by)
}

// newStepAfterRenewal returns the step that the person would have got with a password that works.
func (p *expiredPasswords) newStepAfterRenewal(renewal passwordRenewal, person directory.Person) stepRequest {
	if renewal.Carry == "" {
		return stepRequest{For: accountPurpose, Account: renewal.Account, Name: person.Login, Person: newPersonRef(person)}
	}

	q := requestOfStep(stepRequest{Carry: renewal.Carry})
	q.Account, q.Subject, q.Name = renewal.Account, person.ID, person.Login
	q.Session = oidc.Session{PasswordSet: person.PasswordSet}
	return p.singleSignOn.requests.newStepOfRequest(q, newPersonRef(person))
}

// reportNewPasswordAndKeepSession is reportNewPassword, but spares the session that the renewal's proof has opened.
// If the cluster refuses that, all sessions end.
func (p *expiredPasswords) reportNewPasswordAndKeepSession(
	ctx context.Context, renewal passwordRenewal, mark directory.PasswordMark,
) (isKept bool) {
	change := wire.PasswordChange{PasswordMark: mark.Encode()}
	_, err := p.Cluster.ChangePassword(client.WithStepUp(ctx, renewal.Proof.StepUp), renewal.Account, change)
	if err != nil {
		p.Log.Info("the sign-in needs its second factor again", "login", renewal.Person.Login, "reason", err)
		p.reportNewPassword(ctx, renewal.Account)
	}
	return err == nil
}

// canRenewalFinishStep reports whether the step takes the renewal's proof, and the cluster still has its session.
func (p *expiredPasswords) canRenewalFinishStep(
	w http.ResponseWriter, r *http.Request, renewal passwordRenewal, next stepRequest,
) bool {
	kind := wire.SessionSSO
	if next.For == accountPurpose {
		kind = wire.SessionAccount
	}

	a, err := p.Cluster.GetAccount(r.Context(), renewal.Account)
	hasSession := err == nil && a.FindSession(p.findKeyID(w, r, renewal.Proof.Key, kind)) != nil
	return hasSession && next.isMethodAllowed(renewal.Proof.Method)
}
