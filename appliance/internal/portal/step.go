package portal

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/portal/push"
)

// secondFactor asks for the second factor of a step, and hands the result to the flow that began it.
type secondFactor struct {
	*site
	people   *people
	detours  *detours
	sessions *sessions
	rules    *accessRules
	waivers  *waivers

	Watcher     *push.Watcher
	ReceiptsFor string
	LogPolicy   string

	openSignIns     *openSignIns
	signIns         *client.Passkeys                // begins sign-ins, and verifies codes
	passkeyVerifier atomic.Pointer[client.Passkeys] // verifies passkeys, always with a receipt
	stepCallbacks   map[string]stepCallbacks        // what follows the second factor, by step.For

	// A callback into a flow that is built later.
	reopenPrompt func(http.ResponseWriter, *http.Request, step) (answered bool)
}

// step is the second factor of somebody whose first factor was checked. It travels in the forms of its page, sealed to the browser.
type step struct {
	For     string // its key in secondFactor.stepCallbacks
	Account string
	Name    string // shown to the person; default: their login
	Person  personRef
	Notice  string   // the id of a text for the top of the first page
	Service string   // trusted devices show it; default: the title of "My account"
	Carry   string   // for the callbacks, up to 64 KiB
	Back    string   // as in view
	Change  bool     // a step-up: a trusted browser isn't enough
	Fresh   bool     // a sign-in for which a trusted browser isn't enough
	NoCodes bool     // only a passkey counts. beginStep also sets it if the account or the policy says so
	Refused []string // the methods of a proof that don't count

	Continues string `json:",omitzero"` // the id of the session on "my account" that steps up

	Why          string              // the id of a text that tells the person what their passkey signs
	changeToSign *wire.PasskeyChange // the change that a passkey has to sign, if any

	// handleDeviceForm sets these.
	hasAskedDevice  bool
	deviceSignature *wire.Signed // nil: the browser's own device hasn't signed

	onBegun    func(step) // takes the place of the first page; nil: that is shown
	isReopened bool       // by reopenPrompt, in this request

	isJustFound   bool          // the directory has given Person in this request
	provedAccount *wire.Account // as this request has read it after the proof, or nil

	// beginStep sets these.
	Login       string // for the log
	Attempt     client.Attempt
	Key         *wire.PasskeyGet // nil: no passkey is offered
	Tenant      string           // as the node has named it
	Astray      bool             // there are passkeys, but the policy doesn't list the portal's origin
	OwnDevice   string           `json:",omitzero"` // the app in this browser, if it can allow the sign-in
	SignInNonce string           `json:",omitzero"` // for that app, in base64
	SignIn      string
	SessionKey  keyRef `json:",omitzero"`
	Until       time.Time
	begunAt     time.Time // by the cluster's clock, like ExpiresAt
	ExpiresAt   time.Time
	Generations string // see digestGenerations
	Channel     string // of the last code that was sent to a phone
	offeredMethods
}

// stepCallbacks answer the last request of a step.
type stepCallbacks struct {
	// onProved is called at most once for a step: the cluster finishes a sign-in once.
	onProved func(w http.ResponseWriter, r *http.Request, s step, by proof)
	// onCancelled is called if the person gives up.
	onCancelled func(w http.ResponseWriter, r *http.Request, s step)
}

var (
	noFactorPage         = notePage("note.no-factor")
	accountSuspendedPage = notePage("note.account-suspended")
)

func (p *secondFactor) addStepRoutes() {
	addRedrawer(p.site, "step", p.redrawStep)
	addRedrawer(p.site, "device-step", p.redrawDeviceStep)
	p.handleForm("/step/back", p.leaveRefusedStep)
	p.handleForm("/step/device", p.handleDeviceForm)
	p.handleForm("/step/state", p.awaitDenial)
	for path, next := range map[string]func(http.ResponseWriter, *http.Request, step){
		"/step/code": p.handleCodeForm, "/step/passkey": p.handlePasskeyForm, "/step/send": p.sendCode, "/step/cancel": p.cancelStep,
		"/step/ended": p.showEndedStep,
	} {
		p.handleForm(path, func(w http.ResponseWriter, r *http.Request) {
			var s step
			if !p.unseal(p.bindToBrowser(w, r, "step"), r.PostForm.Get("flow"), &s) || p.stepCallbacks[s.For].onProved == nil {
				p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
				return
			}
			next(w, r, s)
		})
	}
}

// beginStep begins a step and shows its page. In a trusted browser it goes straight to onProved. It tells whether the account
// exists, and can ring its phones, so call it only when the first factor was checked.
func (p *secondFactor) beginStep(w http.ResponseWriter, r *http.Request, s step) {
	a, err := p.Cluster.GetAccount(r.Context(), s.Account)
	switch {
	case err != nil && problemName(err) != "not-found":
		p.failStep(w, r, s, "reading an account", err)
		return
	case err == nil && !a.SuspendedAt.IsZero():
		p.rules.reportRefusal(r, s, wire.RefusalSuspended)
		p.refuseStep(w, r, s, http.StatusForbidden, accountSuspendedPage)
		return
	case err == nil && p.waivers.offerEnrolment(w, r, s, a):
		return
	case err != nil || !slices.ContainsFunc(a.Credentials, credential.IsFactor) && !slices.ContainsFunc(a.Credentials, credential.IsUnspentPass):
		if _, ok := p.rules.requireAdmission(w, r, s, a); ok { // otherwise they would enrol in vain
			p.rules.reportRefusal(r, s, wire.RefusalNoFactor)
			p.refuseStep(w, r, s, http.StatusForbidden, s.explainNoFactor())
		}
		return
	}
	login, ok := p.requireOwnerOfStep(w, r, s, a)
	if !ok {
		return
	}
	s.Name, s.Login = cmp.Or(s.Name, login), login
	if r, ok = p.rules.applyToStep(w, r, &s, a); !ok {
		return
	}
	policy, err := p.fetchTenantPolicy(r)
	if err != nil {
		p.failStep(w, r, s, "reading the policy", err)
		return
	}
	q := p.describeSignIn(r)
	if policy.StatesOffers {
		q.Service = p.nameServiceOfStep(r, s)
	}
	s.Fresh = s.Fresh || policy.StatesOffers && !policy.Offers.TrustedBrowsers // so the page doesn't offer to trust one
	if obstacle := s.chooseMethods(a, policy.Passkeys, &q); obstacle != nil {
		p.refuseMethods(w, r, s, *obstacle)
		return
	}
	if s.Fresh = s.Fresh || p.ReceiptsFor != ""; s.Change { // no receipt can confirm a trusted browser
		q.Purpose = wire.PurposeChange
	} else if !s.Fresh && s.isMethodAllowed(methodBrowser) {
		q.Browser, q.BrowserToken = p.readTrustCookie(r, s.Account)
		switch device := p.findOwnDevice(r, a, policy.Offers); {
		case device == nil || !policy.Offers.TrustedBrowsers || !q.BrowserToken.IsZero():
		case s.hasAskedDevice:
			q.Signed = s.deviceSignature
		default:
			p.showDeviceStep(w, r, s, a, device)
			return
		}
	}
	in, err := p.resumeOrBeginSignIn(w, r, &s, a, q)
	if err != nil {
		p.failStep(w, r, s, "beginning a sign-in", err)
		return
	}
	if in.State == wire.SignInTrusted {
		p.setTrustCookie(w, s.Account, q.Browser, in.Issued)
		p.completeStep(w, r, s, proofOfTrust(in))
		return
	}
	s.SignIn, s.offeredMethods = in.ID, s.offerMethods(a, in)
	if s.DeviceCodes {
		s.DeviceTitles = listDeviceTitles(a, login, p.languageOf(r))
	}
	if device := p.findOwnDevice(r, a, policy.Offers); device != nil && s.DeviceCodes && !s.NoCodes {
		s.OwnDevice, s.SignInNonce = device.ID, base64.StdEncoding.EncodeToString(in.Nonce)
	}
	if q.Passkey != nil && in.Passkey != nil {
		s.Key, s.Tenant = &in.Passkey.Get, in.Passkey.Tenant
	}
	if s.NoCodes = s.NoCodes || s.offeredMethods.isEmpty(); s.NoCodes && s.Key == nil {
		_ = p.Cluster.CancelSignIn(r.Context(), s.Account, s.SignIn) // otherwise it expires
		p.refuseMethods(w, r, s, s.explainNoMethod(a))
		return
	}
	s.begunAt, s.ExpiresAt, s.Generations = in.BegunAt, in.ExpiresAt, digestGenerations(a)
	if s.onBegun != nil {
		s.onBegun(s)
		return
	}
	p.showStep(w, r, s, infoFlash(s.Notice), http.StatusOK)
}

// resumeOrBeginSignIn sets the step's Attempt, SessionKey and Until.
func (p *secondFactor) resumeOrBeginSignIn(w http.ResponseWriter, r *http.Request, s *step, a *wire.Account, q wire.NewSignIn) (*wire.SignIn, error) {
	if in := p.openSignIns.resumeSignIn(w, r, s); in != nil {
		return in, nil
	}
	if s.NoCodes || !s.isMethodAllowed(methodOTP) {
		q.Device.Kind = push.CodelessKind
	}
	q.Session, s.SessionKey = p.sessions.requestSessions(w, r, a, *s)

	name := a.Account
	if p.ReceiptsFor != "" { // a lying node could have answered with an account whose passkey it has
		name = s.Account
	}
	in, attempt, err := p.beginSignIn(r, name, q)
	if err == nil && in.State != wire.SignInTrusted {
		s.Attempt, s.Until = attempt, time.Now().Add(in.ExpiresAt.Sub(in.BegunAt))
		p.openSignIns.rememberSignIn(w, r, *s)
	}
	return in, err
}

// nameServiceOfStep returns what trusted devices and the log call the application of a step.
func (p *secondFactor) nameServiceOfStep(r *http.Request, s step) string {
	return cmp.Or(s.Service, cutShownName(p.languageOf(r).Text("account.title")))
}

// describeSignIn has what trusted devices show about a sign-in in this browser.
func (p *secondFactor) describeSignIn(r *http.Request) wire.NewSignIn {
	browser := &wire.Device{Kind: "browser", Name: nameBrowser(r, p.languageOf(r))}
	q := wire.NewSignIn{Purpose: wire.PurposeBrowser, Device: browser}
	if at := clientAddress(r); at.IsValid() {
		q.Address = at.String()
	}
	return q
}

// beginSignIn makes room if the account has too many open sign-ins, as the cluster does from feature level 5 on. Otherwise, some closed
// windows would lock its owner out.
func (p *secondFactor) beginSignIn(r *http.Request, account string, q wire.NewSignIn) (*wire.SignIn, client.Attempt, error) {
	in, attempt, err := p.signIns.Begin(r.Context(), account, q)
	if problemName(err) != "limit" {
		return in, attempt, err
	}
	a, unread := p.Cluster.GetAccount(r.Context(), account)
	if unread != nil || len(a.SignIns) == 0 {
		return in, attempt, err
	}
	oldest := slices.MinFunc(a.SignIns, func(x, y wire.SignIn) int { return x.BegunAt.Compare(y.BegunAt) })
	_ = p.Cluster.CancelSignIn(r.Context(), account, oldest.ID) // the next call tells
	return p.signIns.Begin(r.Context(), account, q)
}

const notACodeText = "code.not-a-code"

// handleCodeForm verifies the code that the user has entered.
// It doesn't use the form's Idempotency-Key, because a resubmitted form would then be accepted again.
func (p *secondFactor) handleCodeForm(w http.ResponseWriter, r *http.Request, s step) {
	q, ok := typed.ParseProof(cmp.Or(r.PostForm.Get("code"), r.PostForm.Get("backup")))
	if s.NoCodes {
		p.showStep(w, r, s, errorFlash("step.only-passkey"), http.StatusBadRequest)
		return
	} else if !ok {
		p.showStep(w, r, s, errorFlash(notACodeText), http.StatusBadRequest)
		return
	}
	if s.Change { // the cluster takes codes for a change under every policy, and the account may have changed since the step began
		if needed, err := p.needsPasskey(r, s.Account); err != nil {
			p.showStepFailure(w, r, s, nil, err)
			return
		} else if needed {
			p.refuseStep(w, r, s, http.StatusForbidden, passkeyNowNeededPage)
			return
		}
	}

	ctx := r.Context()
	if s.followsPassword() {
		ctx = client.WithPasswordVerified(ctx)
	}
	answer, err := p.signIns.Verify(ctx, s.Attempt, q)
	if err != nil || answer.Outcome != wire.Accepted {
		p.showStepFailure(w, r, s, answer, err)
		return
	}
	p.completeStep(w, r, s, proofOfAnswer(answer, s.SignIn, s.Channel))
}

// completeStep passes a verified second factor to the flow that began the step.
// If a page was shown, it asks the directory again: the user may have left while it was open.
func (p *secondFactor) completeStep(w http.ResponseWriter, r *http.Request, s step, by proof) {
	by = p.addKeyToProof(w, r, by, s.SessionKey)
	if by.StepUp != "" {
		a, err := p.Cluster.GetAccount(r.Context(), s.Account)
		if err != nil {
			p.failStep(w, r, s, "reading an account", err)
			return
		}
		if _, ok := p.requireOwnerOfStep(w, r, s, a); !ok || !p.weighPasskey(w, r, s, a, &by) {
			return
		}
		if s.For == "prompt" && !p.rules.requireTokenAllowed(w, r, s, a, by) {
			return
		}
		s.provedAccount = a
	}
	if r.PostForm.Get("trust") != "" && by.StepUp != "" && !s.Change && !s.Fresh && by.Credential != passID {
		p.trustBrowser(w, r, s, by)
	}
	p.Log.Info("second factor accepted", "for", s.For, "account", s.Login, "method", by.Method, "entry", by.Entry, "address", clientAddress(r))
	p.stepCallbacks[s.For].onProved(w, r, s, by)
}

// readProvedAccount returns the account of a step as it is after its proof.
func (p *secondFactor) readProvedAccount(r *http.Request, s step) (*wire.Account, error) {
	if s.provedAccount != nil {
		return s.provedAccount, nil
	}
	return p.Cluster.GetAccount(r.Context(), s.Account)
}

func (p *secondFactor) showStepFailure(w http.ResponseWriter, r *http.Request, s step, answer *wire.Answer, err error) {
	switch name := problemName(err); {
	case name == "ended" || name == "not-found" || err == nil && answer.Outcome == wire.Ended:
		if !p.reopenPrompt(w, r, s) {
			p.showEndedStep(w, r, s)
		}
	case name == "refused-by-rule":
		p.showStep(w, r, s, p.explainRefusalByRule(r, s), http.StatusBadRequest)
	case name == "step-up":
		p.showStep(w, r, s, errorFlash("step.pass.refused"), http.StatusBadRequest)
	case err != nil:
		said, status := p.logAndExplainError("asking for a second factor", err)
		if r.PostForm.Get("code") != "" {
			said = adviseNextCode(said, err)
		}
		p.showStep(w, r, s, said, status)
	case s.Channel != "" && r.URL.Path == "/step/send":
		p.showStep(w, r, s, explainCodeRefusal(answer).followedBy("code.last-may-work"), http.StatusBadRequest)
	default:
		p.showStep(w, r, s, explainCodeRefusal(answer), http.StatusBadRequest)
	}
}

// explainCodeRefusal says why a code wasn't accepted or sent, and what to do.
func explainCodeRefusal(a *wire.Answer) flash {
	switch a.Outcome {
	case wire.Wrong, wire.Spent, wire.Expired:
		return errorFlash("code.wrong-or-used")
	case wire.Locked, wire.Limit:
		return explainRefusal(a).followedBy("code.backup-works")
	}
	return explainRefusal(a)
}

func (p *secondFactor) sendCode(w http.ResponseWriter, r *http.Request, s step) {
	q := wire.CodeRequest{SignIn: s.SignIn, Phone: r.PostForm.Get("phone"), Channel: r.PostForm.Get("channel")}
	if isCall := q.Channel == wire.ChannelVoice; s.NoCodes || isCall && s.NoCalls || !isCall && s.NoTexts {
		p.showStep(w, r, s, errorFlash("code.not-offered"), http.StatusBadRequest)
		return
	}
	q.Language = p.languageOfCode(r)
	answer, err := p.Cluster.SendCode(web.Once(r), s.Account, q)
	if err != nil || answer.Outcome != wire.Sent {
		p.showStepFailure(w, r, s, answer, err)
		return
	}
	s.Channel = cmp.Or(q.Channel, wire.ChannelText)
	p.showStep(w, r, s, infoFlash(codeSentText), http.StatusOK)
}

const codeSentText = "code.sent"

func (p *secondFactor) cancelStep(w http.ResponseWriter, r *http.Request, s step) {
	_ = p.Cluster.CancelSignIn(r.Context(), s.Account, s.SignIn) // otherwise it expires
	p.stepCallbacks[s.For].onCancelled(w, r, s)
}

// digestGenerations returns a digest that changes whenever an account's proofs are revoked.
// It is empty below feature level 5.
func digestGenerations(a *wire.Account) string {
	var generations string
	for _, k := range a.Credentials {
		if credential.IsFactor(k) {
			generations += k.Generation
		}
	}
	if generations == "" {
		return ""
	}
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(generations)))
}

// followsPassword reports whether the user has just passed the first factor, at the portal or at an OpenID client.
// A step-up needs only a session cookie, so its wrong codes say nothing about the password.
func (s step) followsPassword() bool {
	isInSSOSession := s.For == "prompt" && requestOfStep(s).Session.ID != ""
	return !s.Change && !isInSSOSession
}
