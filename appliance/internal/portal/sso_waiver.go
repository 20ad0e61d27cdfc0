package portal

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// waivers offers to enrol to those whom the policy's enrol_until covers, and lets them go on without.
type waivers struct {
	*site
	rules     *accessRules
	requests  *oidcRequests
	enrolment *enrolmentFlow
	admission *admission
	sessions  *sessions
	records   *browserRecords

	purposes purposes

	Directory *directory.Directory
	Mail      *mail.Server
	sender    letters.Sender
}

// waiverOffer travels in the forms of its page, sealed to the browser.
type waiverOffer struct {
	Step     step
	Made     time.Time
	DaysLeft int
	Key      keyRef `json:",omitzero"` // of the session that gives one token; zero if this application needs a second factor

	EnrolsHere, CanMail bool
}

// HasExpiredPassword is true for somebody who needs a new password. The waiver doesn't cover that: the new password
// would open more than the applications for which operators have signed.
func (o waiverOffer) HasExpiredPassword() bool { return o.Step.For == renewalPurpose }

const (
	waiverPath    = "/waiver"
	waiverPurpose = "waiver"
	// waiverOfferLife leaves enough of promptMinutes for the code and its access token.
	waiverOfferLife = promptMinutes*time.Minute - oidc.CodeLife - oidc.DefaultTokenLife
	// mailPause keeps a second click from ending the link that is on its way.
	mailPause            = 10 * time.Minute
	mailedInvitationLife = 7 * 24 * time.Hour
)

func (p *waivers) addWaiverRoutes() {
	p.handleForm(waiverPath, p.handleOfferForm)
	addRedrawer(p.site, "waiver", func(w http.ResponseWriter, r *http.Request, offer waiverOffer, v view) {
		p.showOffer(w, r, offer, v.Said)
	})
}

// offerEnrolment shows the offer to enrol to a user who is exempt from the second factor.
// The portal must just have checked their password. For any other user it writes no response.
func (p *waivers) offerEnrolment(w http.ResponseWriter, r *http.Request, s stepRequest, a *wire.Account) (answered bool) {
	if a.Waiver == nil || a.Person == nil || a.Person.ID != s.Person.ID {
		return false
	}
	if _, ok := p.admission.requireOwner(w, r, s, a); !ok {
		return true
	}
	d, ok := p.admission.require(w, r, s, a)
	if !ok {
		return true
	}
	offer := waiverOffer{Step: step{stepRequest: s}, Made: time.Now(), DaysLeft: access.CountDaysLeft(a.Waiver)}
	person, err := p.Directory.FindByID(r.Context(), s.Person.ID)
	if err == nil && s.For == promptPurpose {
		offer.EnrolsHere = p.requests.canEnrolAtPrompt(requestOfStep(s))
		offer.Key, err = p.waiveSignIn(w, r, s, a, person, d)
	}
	if err != nil {
		p.admission.failStep(w, r, s, "asking for a waiver", err)
		return true
	}
	if offer.Key == (keyRef{}) && slices.ContainsFunc(a.Credentials, credential.IsUnspentPass) {
		return false
	}
	offer.CanMail = p.Mail != nil && mail.CheckAddress(person.Address) == nil
	change, err := p.rules.decide(r.Context(), p.admission.newEnroller(r, s, a))
	if err != nil || change.Cause != access.NotRefused {
		offer.EnrolsHere, offer.CanMail = false, false
	}
	p.showOffer(w, r, offer, flash{})
	return true
}

// waiveSignIn has the cluster accept a sign-in without a second factor, and returns its session key.
// The key is zero if the user needs a second factor here.
func (p *waivers) waiveSignIn(
	w http.ResponseWriter, r *http.Request, s stepRequest, a *wire.Account, person directory.Person, d access.Decision,
) (keyRef, error) {
	q := requestOfStep(s)
	waiver, err := p.rules.gate.FindWaiver(r.Context(), d.List, access.Request{Application: p.rules.findApplication(q.Client), Person: person}, s.Account)
	if waiver == nil || q.DemandsFactor || d.FindRuleAgainst(wire.Waived) != "" {
		return keyRef{}, err
	}
	key := keyRef{Salt: rand.Text(), TokenKind: wire.SessionPrompt}
	session := &wire.NewSession{
		Key: p.guard.DeriveSessionKey(w, r, key.Salt).PublicKey(), Uses: []wire.SessionUse{{Kind: wire.SessionPrompt, Minutes: promptMinutes}},
	}
	request := wire.Verification{Waiver: &wire.WaiverRequest{Application: q.Client, Person: person.ID, Session: session}}
	ctx := client.WithBrowser(client.WithAddress(r.Context(), clientAddress(r).String()), nameBrowser(r))
	answer, err := p.Cluster.Verify(d.AddTo(ctx), s.Account, request)
	if err != nil || answer.Outcome != wire.Waived {
		return keyRef{}, err
	}
	p.records.addSignIn(w, r, a, newSignIn{session: session})
	p.Log.Info("second factor waived", "client", q.Client, "account", person.Login, "entry", answer.Entry, "address", clientAddress(r))
	return key, nil
}

func (p *waivers) showOffer(w http.ResponseWriter, r *http.Request, offer waiverOffer, said flash) {
	p.renderPage(w, r, view{
		Page: "waiver", Title: "waiver.title", Said: said, Back: offer.Step.Back, Data: offer, State: offer,
		Flow: p.seal(p.bindToBrowser(w, r, waiverPurpose), offer.Made.Add(wayBackLife), offer),
	})
}

func (p *waivers) handleOfferForm(w http.ResponseWriter, r *http.Request) {
	var offer waiverOffer
	isSealed := p.unseal(p.bindToBrowser(w, r, waiverPurpose), r.PostForm.Get("flow"), &offer)
	s := offer.Step.stepRequest
	if !isSealed || !p.purposes.canLeave(s) {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}
	if r.PostForm.Get("do") == "cancel" {
		p.purposes.leave(w, r, s)
		return
	}
	a, err := p.Cluster.GetAccount(r.Context(), s.Account)
	switch {
	case err != nil && wire.ProblemName(err) != "not-found":
		p.admission.failStep(w, r, s, "reading an account", err)
	case err != nil || a.Waiver == nil || a.Person == nil || a.Person.ID != s.Person.ID:
		p.admission.refuse(w, r, s, http.StatusBadRequest, signInOverPage)
	case time.Since(offer.Made) > waiverOfferLife:
		p.admission.expire(w, r, s)
	default:
		if _, ok := p.admission.requireOwner(w, r, s, a); ok {
			p.followChoice(w, r, offer, a)
		}
	}
}

func (p *waivers) followChoice(w http.ResponseWriter, r *http.Request, offer waiverOffer, a *wire.Account) {
	s := offer.Step.stepRequest
	q := requestOfStep(s)
	if r.PostForm.Get("do") == "later" && s.For == promptPurpose && offer.Key != (keyRef{}) {
		if !p.admission.requireProofAllowed(w, r, s, a, proof{Method: wire.Waived}) {
			return
		}
		q.Session.Began = offer.Made
		p.requests.issueCode(w, r, authorisationCode{Grant: oidc.Grant{Request: q, Method: wire.Waived, At: offer.Made}, Person: s.Person}, offer.Key)
		return
	}
	person, err := p.Directory.FindByID(r.Context(), s.Person.ID)
	switch {
	case err != nil:
		p.admission.failStep(w, r, s, "asking the directory", err)
	case s.For == promptPurpose && p.requests.canEnrolAtPrompt(q):
		n := newcomer{person: person, account: s.Account, from: s, request: &q, hasAcceptedOffer: true}
		if !p.enrolment.inviteNewcomer(w, r, n) {
			p.admission.refuse(w, r, s, http.StatusForbidden, invitationNeededPage)
		}
	default:
		if !p.admission.requireForEnrolment(w, r, s, a) {
			return
		}
		if s.For == accountPurpose {
			p.sessions.rememberNewcomer(w, r, a, s.Person)
		}
		said := p.mailInvitation(r, person, a)
		offer.CanMail = said.Bad
		p.showOffer(w, r, offer, said)
	}
}

// mailInvitation claims the mail as the synchronisation does, so that two of them don't end each other's link.
func (p *waivers) mailInvitation(r *http.Request, person directory.Person, a *wire.Account) flash {
	if p.Mail == nil || mail.CheckAddress(person.Address) != nil || a.Directory == nil {
		return errorFlash("waiver.not-mailed")
	}
	if i := a.Invitation; i != nil && (i.Reset || a.Directory.Mails > 0 && time.Since(i.ReadyAt) < mailPause) {
		return infoFlash("waiver.has-link")
	}
	claim := wire.NewInvitation{Mail: a.Directory.Mails + 1, ExpiresAt: time.Now().Add(mailedInvitationLife)}
	switch err := p.claimAndSend(r.Context(), person, a.Account, claim); {
	case wire.ProblemName(err) == "exists":
		return infoFlash("waiver.has-link")
	case err != nil:
		p.Log.Error("mailing an invitation", "login", person.Login, "error", err)
		return errorFlash("waiver.not-mailed")
	}
	return infoFlash("waiver.mailed")
}

func (p *waivers) claimAndSend(ctx context.Context, person directory.Person, account string, claim wire.NewInvitation) error {
	if err := p.Mail.Ready(ctx); err != nil { // first, because a new link ends the one before it
		return err
	}
	answer, err := p.Cluster.Invite(ctx, account, claim)
	if err != nil {
		return err
	}
	if err = errors.New("the cluster's answer with the invitation token was lost"); answer.Issued != nil {
		to := letters.Addressee{Login: person.Login, Name: person.DisplayName, Language: person.Language}
		to.Outlook = p.rules.readOutlook(ctx, account)
		m := p.sender.InvitationMail(letters.Link{Account: account, Token: answer.Issued.Invitation}, to, answer.Issued.ExpiresAt)
		m.To = person.Address
		err = p.Mail.Send(ctx, m)
	}
	if err != nil && !errors.Is(err, mail.ErrUnknownOutcome) {
		claim.Unsent = true
		_, _ = p.Cluster.Invite(context.WithoutCancel(ctx), account, claim) // otherwise they can ask again after mailPause
	}
	return err
}
