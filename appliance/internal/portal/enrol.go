package portal

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/web"
	"strongroom.internal/appliance/internal/portal/deviceapp"
	"strongroom.internal/appliance/internal/portal/push"
)

// enrolmentFlow leads a person from an invitation to their first credential and its backup codes.
type enrolmentFlow struct {
	*site
	people          *people
	browsers        *browsers
	selfInvitations *selfInvitations
	detours         *detours
	sessions        *sessions
	secondFactor    *secondFactor
	deviceSetup     *deviceSetup
	protection      *protection
	rules           *accessRules
	admission       *admission

	PasskeyIsEnough bool

	// addPasskey is a callback that adds the form's passkey to the account of the browser's session.
	addPasskey func(w http.ResponseWriter, r *http.Request, signIn string)
}

// enrolment is an authenticator app whose seed was shown, and that waits for its first code. It is sealed into the form.
// The seed is not in it.
type enrolment struct {
	Account, Credential string
	Login               string
	Person              personRef
	Link                string     // of the invitation, which can show another seed; empty on "my account"
	ShownIn             sessionRef `json:",omitzero"`
}

var usedInvitationPage = notePage("note.invitation-used")

// firstProofStep asks for the first proof of a new credential.
const firstProofStep = "first-key"

// untriedPasskeyStep names a step that only leads back to trying a first passkey.
// Without that try, the user gets no backup codes.
const untriedPasskeyStep = "untried-key"

func (p *enrolmentFlow) addEnrolRoutes() {
	addRedrawer(p.site, "enrol", p.redrawSeed)
	addRedrawer(p.site, "passkey", p.redrawPasskeyCreation)
	p.handleForm("/enrol", p.handleFirstCode)
	p.handleForm("/passkey", p.savePasskey)

	p.secondFactor.register(firstProofStep, purpose{
		describe: describeFirstProofStep,
		onProved: p.finishPasskeyEnrolment,
		onLeft: func(w http.ResponseWriter, r *http.Request, s stepRequest) {
			p.showUntriedPasskey(w, r, s.Account)
		},
	})
	p.secondFactor.register(untriedPasskeyStep, purpose{
		onLeft: func(w http.ResponseWriter, r *http.Request, s stepRequest) { p.tryFirstPasskey(w, r, s.Account) },
	})
	p.secondFactor.register(nextPasskeyStep, purpose{
		describe: func(stepRequest) terms { return terms{skipsRules: true} },
		onProved: p.saveWaitingPasskey,
		onLeft: func(w http.ResponseWriter, r *http.Request, s stepRequest) {
			p.leaveEnrolment(w, r, s.Account, enrolledPage)
		},
	})
}

// firstProofWish lets a first proof continue the browser's session, and sign in to the application that waits.
var firstProofWish = sessionWish{accountIfSignedIn: true, servesDetour: true}

func describeFirstProofStep(stepRequest) terms {
	return terms{
		skipsRules: true,
		opens:      firstProofWish,
		page:       pageTerms{title: "step.title.first-key", lead: "step.first-key", hidesLostWay: true},
	}
}

// finishPasskeyEnrolment follows the first proof of an invitation's passkey.
func (p *enrolmentFlow) finishPasskeyEnrolment(
	w http.ResponseWriter, r *http.Request, s stepRequest, by proof, _ *wire.Account,
) {
	a, err := p.Cluster.GetAccount(r.Context(), s.Account)
	if err != nil {
		p.showCallError(w, r, "reading an account", err)
		return
	}
	p.finishEnrolment(w, r, a, issuedCodes{Login: s.Login, Enrolled: withPasskey, Proof: by})
}

// newAuthenticatorRequest returns the request that adds an authenticator app.
// It labels the entry with the login, because the account may be named by an id. A label can't contain a colon.
func (p *enrolmentFlow) newAuthenticatorRequest(login string) wire.NewCredential {
	const maxLabel = 128
	q := wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: p.Company}}
	if len(login) <= maxLabel && !strings.Contains(login, ":") {
		q.Name = strings.TrimSpace(login)
	}
	return q
}

func (p *enrolmentFlow) redeemInvitation(w http.ResponseWriter, r *http.Request, l letters.Link) (wrong bool) {
	login, err := p.people.checkOwnerByName(r.Context(), l.Account, personRef{})
	if directory.RefusalOf(err) != "" { // the token isn't checked yet, so the page must not say why
		p.showMessage(w, r, http.StatusForbidden, usedInvitationPage)
		return true
	} else if err != nil {
		p.showCallError(w, r, "asking the directory", err)
		return false
	}
	if _, ok := p.unsealInvitation(l); l.IsSealed() && !ok {
		p.showMessage(w, r, http.StatusForbidden, usedInvitationPage)
		return true
	}
	if !p.admission.requireEnrolmentAllowed(w, r, l) {
		return false
	}

	token := p.selfInvitations.readInvitationToken(l)
	isRight, err := p.claimBrowserForInvitation(w, r, l.Account, token)
	if err != nil {
		p.showCallError(w, r, "reading an account", err)
		return false
	}

	login = p.people.replaceIDWithLogin(r.Context(), login)
	with := p.fetchInvitationOffer(r).choose(r.PostForm.Get("with"))
	// A newcomer who comes from the app gets here with their password, and goes back there.
	if isFromApp := r.URL.Path == "/" && p.deviceSetup.isComingFromApp(r); isFromApp || with == withDevice {
		link := deviceapp.SetupLink{Account: l.Account, Invitation: l.Token}
		if isRight {
			link.Login = login // which a stranger must not learn
		}
		p.deviceSetup.showDeviceSetup(w, r, deviceSetupPage{Login: cmp.Or(link.Login, l.Account), Link: link.URL("")}, isFromApp || isPhone(r))
		return false
	}
	if with == withPasskey {
		return p.showInvitationError(w, r, l, p.beginPasskeyCreation(w, r, passkeyCreation{Account: l.Account, Login: login, Link: l.Invitation(p.URL)}))
	}
	q := p.newAuthenticatorRequest(login)
	q.Invitation = token
	answer, err := p.Cluster.AddCredential(web.Once(r), l.Account, q)
	if err == nil {
		e := enrolment{Account: l.Account, Login: login, Credential: answer.Issued.Credential, Link: l.Invitation(p.URL)}
		p.showSeed(w, r, e, answer.Issued, flash{})
	}
	return p.showInvitationError(w, r, l, err)
}

// showInvitationError shows why an invitation didn't work, if there is an error. Only the problems that it names need a right token. All
// other refusals get one page, so that they tell nothing about the name.
func (p *enrolmentFlow) showInvitationError(w http.ResponseWriter, r *http.Request, l letters.Link, err error) (wrong bool) {
	switch wire.ProblemName(err) {
	case "invitation-waits":
		page := notePage("note.invitation-later")
		if a, err := p.Cluster.GetAccount(r.Context(), l.Account); err == nil && a.Invitation != nil {
			page = notePage("note.invitation-waits", "time", a.Invitation.ReadyAt.Add(time.Minute))
		}
		p.showMessage(w, r, http.StatusConflict, page)
	case "not-eligible":
		p.showMessage(w, r, http.StatusForbidden, accountSuspendedPage)
	case "policy", "limit":
		p.showCallError(w, r, "redeeming an invitation", err)
	default:
		if client.IsRejection(err) {
			p.showMessage(w, r, http.StatusForbidden, usedInvitationPage)
			return true
		} else if err != nil {
			p.showCallError(w, r, "redeeming an invitation", err)
		}
	}
	return false
}

// seedPage is the state of the page with the QR code.
type seedPage struct {
	enrolment
	URI          string // empty after a wrong code, or if the form was sent twice
	OffersDevice bool

	endsRecovery bool // redrawSeed sets it
}

var (
	qrCodeOverPage = notePage("note.qr-code-over")
	appIsSetUpPage = notePage("note.app-set-up")
)

// showSeed asks for the first code.
func (p *enrolmentFlow) showSeed(w http.ResponseWriter, r *http.Request, e enrolment, issued *wire.Issued, said flash) {
	offersDevice := e.Link != "" && p.fetchInvitationOffer(r).Device // a newcomer who came with their password has had no choice yet
	p.drawSeed(w, r, seedPage{enrolment: e, URI: issued.URI.Reveal(), OffersDevice: offersDevice}, said)
}

func (p *enrolmentFlow) drawSeed(w http.ResponseWriter, r *http.Request, page seedPage, said flash) {
	var waits []string
	if page.Link == "" { // an invited app doesn't wait
		outlook := p.rules.readOutlook(r.Context(), page.Account)
		waits = letters.DescribeWaits(p.languageOf(r), outlook.Waits)
	}

	p.renderPage(w, r, view{
		Page: "enrol", Title: "enrol.title", Said: said, State: page, Outlook: waits, EndsRecovery: page.endsRecovery,
		Flow: p.seal(p.bindToBrowser(w, r, "enrolment"), time.Now().Add(enrolmentLifetime), page.enrolment),
		Data: map[string]any{"Account": page.Login, "Link": page.Link, "URI": wire.NewSecret(page.URI), "OffersDevice": page.OffersDevice},
	})
}

// redrawSeed shows the page with the QR code again. It never shows a seed that is already in use.
func (p *enrolmentFlow) redrawSeed(w http.ResponseWriter, r *http.Request, page seedPage, v view) {
	if page.URI == "" { // the page has no secret, so its form needn't wait for the cluster
		r = withRetryPage(r, func(said flash, _ int) { p.drawSeed(w, r, page, said) })
	}

	a, err := p.Cluster.GetAccount(r.Context(), page.Account)
	if err != nil {
		p.showCallError(w, r, "reading an account", err)
		return
	}
	switch k := findCredential(a, page.Credential); {
	case (k == nil || k.Unused) && page.URI != "" && p.sessions.hasSessionEnded(w, r, page.ShownIn):
		p.showMessage(w, r, http.StatusGone, pageGonePage)
	case k == nil:
		p.showQRCodeOver(w, r, page.enrolment, a)
	case !k.Unused:
		p.keptPages.leaveFinishedPage(w, r, appIsSetUpPage)
	case p.requireSeedAllowed(w, r, page.enrolment, a):
		page.endsRecovery = a.Recovery != nil
		p.drawSeed(w, r, page, v.Said)
	}
}

// showQRCodeOver says that a seed has ended, as after a second tab. If its invitation still works, it offers another.
func (p *enrolmentFlow) showQRCodeOver(w http.ResponseWriter, r *http.Request, e enrolment, a *wire.Account) {
	if l, isInvited := letters.ParseLink(e.Link); !isInvited || !hasInvitation(a, p.selfInvitations.readInvitationToken(l)) {
		p.showMessage(w, r, http.StatusBadRequest, qrCodeOverPage)
		return
	}
	p.renderPage(w, r, view{Page: "enrol-again", Title: qrCodeOverPage.Title, Status: http.StatusBadRequest, Data: e.Link})
}

// requireSeedAllowed applies the rules again to an app that waits for its first code. Unless ok, it has answered.
func (p *enrolmentFlow) requireSeedAllowed(
	w http.ResponseWriter, r *http.Request, e enrolment, a *wire.Account,
) (ok bool) {
	if l, isInvited := letters.ParseLink(e.Link); isInvited {
		return p.admission.requireEnrolmentAllowed(w, r, l)
	}
	_, ok = p.admission.require(w, r, stepRequest{For: accountPurpose, Account: e.Account, Person: e.Person}, a)
	return ok
}

func (p *enrolmentFlow) handleFirstCode(w http.ResponseWriter, r *http.Request) {
	var e enrolment
	if !p.unseal(p.bindToBrowser(w, r, "enrolment"), r.PostForm.Get("flow"), &e) {
		p.showMessage(w, r, http.StatusBadRequest, qrCodeOverPage)
		return
	}

	r = withRetryPage(r, func(said flash, _ int) { p.showSeed(w, r, e, &wire.Issued{}, said) })
	if _, ok := p.people.requireOwner(w, r, e.Account, e.Person); !ok {
		return
	}
	a, err := p.Cluster.GetAccount(r.Context(), e.Account)
	if err != nil {
		p.showCallError(w, r, "reading an account", err)
		return
	}
	switch k := findCredential(a, e.Credential); {
	case !a.SuspendedAt.IsZero():
		p.showMessage(w, r, http.StatusForbidden, accountSuspendedPage)
	case k == nil:
		p.showQRCodeOver(w, r, e, a)
	case !k.Unused: // otherwise, this form would sign in without a password
		p.answerSecondFirstCode(w, r)
	case p.requireSeedAllowed(w, r, e, a):
		if by, said := p.checkFirstCode(w, r, e, a); said.Bad {
			p.showSeed(w, r, e, &wire.Issued{}, said)
		} else {
			hasPasskey := slices.ContainsFunc(a.Credentials, credential.IsAllowedPasskey)
			offersPasskey := e.Link != "" && !hasPasskey && p.fetchInvitationOffer(r).PasskeyLater
			p.finishEnrolment(w, r, a, issuedCodes{Login: e.Login, Enrolled: withApp, Proof: by, OffersPasskey: offersPasskey})
		}
	}
}

// answerSecondFirstCode answers a form whose app is set up already, as after a double click. The backup codes of the first
// click may still be waiting.
func (p *enrolmentFlow) answerSecondFirstCode(w http.ResponseWriter, r *http.Request) {
	if p.readCookie(r, issuedCodesCookie) != "" {
		http.Redirect(w, r, issuedCodesPath, http.StatusSeeOther)
		return
	}
	p.showMessage(w, r, http.StatusBadRequest, appIsSetUpPage)
}

// checkFirstCode verifies the code in a sign-in, because making backup codes needs one.
func (p *enrolmentFlow) checkFirstCode(w http.ResponseWriter, r *http.Request, e enrolment, a *wire.Account) (proof, flash) {
	q, ok := typed.ParseProof(r.PostForm.Get("code"))
	if !ok || q.Code.IsZero() {
		return proof{}, errorFlash("enrol.six-digits")
	}
	var answer *wire.Answer
	var key keyRef
	begin := describeSignIn(r)
	begin.Purpose, begin.Device.Kind = wire.PurposeChange, push.CodelessKind
	begin.Service = nameOwnService()
	wish := firstProofWish
	wish.password = e.Person.Password
	begin.Session, key = p.sessions.requestSessions(w, r, a, wish)
	in, _, err := p.secondFactor.signIns.Begin(r.Context(), e.Account, begin)
	if err == nil {
		p.secondFactor.records.addSignIn(w, r, a, newSignIn{id: in.ID, session: begin.Session})
		q.SignIn, q.Credential = in.ID, e.Credential
		if answer, err = p.Cluster.Verify(r.Context(), e.Account, q); err == nil && answer.Outcome == wire.Accepted {
			p.Log.Info("enrolled", "account", e.Login, "credential", e.Credential, "entry", answer.Entry, "address", clientAddress(r))
			return p.addKeyToProof(w, r, proofOfAnswer(answer, in.ID), key), flash{}
		}
		_ = p.Cluster.CancelSignIn(r.Context(), e.Account, in.ID) // otherwise it expires
	}
	if err != nil {
		said, _ := p.logAndExplainError("checking a first code", err)
		return proof{}, adviseNextCode(said, err)
	}
	if answer.Outcome == wire.Wrong {
		return proof{}, errorFlash("enrol.wrong-code")
	}
	return proof{}, explainRefusal(answer)
}

// finishEnrolment makes backup codes for an account that has none. issued says what was enrolled, and has its first proof.
func (p *enrolmentFlow) finishEnrolment(w http.ResponseWriter, r *http.Request, a *wire.Account, issued issuedCodes) {
	by := issued.Proof
	issued.Account, issued.Record = a.Account, newProofRecord(a, by)
	if s, ok := p.sessions.findSessionForFirstProof(w, r, a); ok { // so it goes on when the former app is removed
		if proved, err := p.Cluster.GetAccount(r.Context(), a.Account); err == nil && p.sessions.takeProof(w, r, &s, proved, by) {
			p.sessions.setSessionCookie(w, r, s)
			issued.ShownIn = s.ref()
		}
	}
	p.detours.addProofToDetour(w, r, a, by)
	if !slices.ContainsFunc(a.Credentials, credential.HasBackupCodes) {
		answer, err := p.Cluster.AddCredential(client.WithStepUp(r.Context(), by.StepUp), a.Account, wire.NewCredential{BackupCodes: true})
		if issued.Failed = err != nil; issued.Failed {
			p.Log.Error("making backup codes", "error", err)
		} else {
			issued.Codes = answer.Issued.BackupCodes.Reveal()
		}
	}
	p.redirectToIssuedCodes(w, r, issued)
}

// findLastAddition returns when the account's newest credential of a kind was added; zero if it has none.
func findLastAddition(a *wire.Account, kind string) (last time.Time) {
	for _, k := range a.Credentials {
		if k.Kind == kind && k.AddedAt.After(last) {
			last = k.AddedAt
		}
	}
	return last
}
