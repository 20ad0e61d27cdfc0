package portal

import (
	"cmp"
	"net/http"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/web"
	"strongroom.internal/appliance/internal/portal/push"
)

// secondFactor asks for the second factor of a step, and hands the result to the step's purpose.
type secondFactor struct {
	*site
	people    *people
	sessions  *sessions
	records   *browserRecords
	admission *admission

	Watcher     *push.Watcher
	ReceiptsFor string
	LogPolicy   string

	purposes        purposes
	openSignIns     *openSignIns
	trustedBrowsers *trustedBrowsers
	signIns         *client.Passkeys // begins sign-ins, and verifies their proofs
}

// step is the second factor of somebody whose first factor was checked. It travels in the forms of its page, sealed to the browser.
type step struct {
	stepRequest

	// handleDeviceForm sets these.
	hasAskedDevice  bool
	deviceSignature *wire.Signed // nil: the browser's own device hasn't signed

	// reopenStep sets these.
	isReopened bool
	onBegun    func(step) // takes the place of the first page; nil: that is shown

	provedAt time.Time // zero unless an earlier request has had the proof: see provedStep

	KeptRecovery string `json:",omitzero"` // the id of the recovery that the user has called their own

	// beginStep sets these.
	EndsRecovery bool   `json:",omitzero"` // a recovery is running, and the proof will cancel it
	SkipsTrust   bool   `json:",omitzero"` // the browser is trusted, but that doesn't count for this sign-in
	Why          string // the id of a text that tells the person what their passkey signs
	Attempt      client.Attempt
	Key          *wire.PasskeyGet // nil: no passkey is offered
	Tenant       string           // as the node has named it; only a portal of release 1.11 reads it
	Astray       bool             // there are passkeys, but the policy doesn't list the portal's origin
	OwnDevice    string           `json:",omitzero"` // the app in this browser, if it can allow the sign-in
	SignInNonce  string           `json:",omitzero"` // for that app, in base64
	SignIn       string
	SessionKey   keyRef `json:",omitzero"`
	Until        time.Time
	begunAt      time.Time // by the cluster's clock, like ExpiresAt
	ExpiresAt    time.Time
	Generations  string // see digestGenerations
	Channel      string // of the last code that was sent to a phone
	SentTo       string `json:",omitzero"` // the id of that phone, only for the button that sends again
	offeredMethods
}

var (
	noFactorPage         = notePage("note.no-factor")
	accountSuspendedPage = notePage("note.account-suspended")
)

func (p *secondFactor) addStepRoutes() {
	addRedrawer(p.site, "step", p.redrawStep)
	addRedrawer(p.site, "device-step", p.redrawDeviceStep)
	addRedrawer(p.site, "recovery-question", p.drawRecoveryQuestion)
	p.handleForm("/step/back", p.admission.leaveRefusedStep)
	p.handleForm(provedStepPath, p.handleProvedStepForm)
	p.handleForm(recoveryQuestionPath, p.handleRecoveryAnswer)
	p.handleForm("/step/device", p.handleDeviceForm)
	p.handleAnyonesForm("/step/state", p.awaitDenial)
	for path, next := range map[string]func(http.ResponseWriter, *http.Request, step){
		"/step/code": p.handleCodeForm, "/step/passkey": p.handlePasskeyForm, "/step/send": p.sendCode, "/step/cancel": p.cancelStep,
		"/step/ended": p.showEndedStep,
	} {
		p.handleForm(path, func(w http.ResponseWriter, r *http.Request) {
			var s step
			if !p.unseal(p.bindToBrowser(w, r, "step"), r.PostForm.Get("flow"), &s) || !p.purposes.canComplete(s.stepRequest) {
				p.answerUnsealedStep(w, r)
				return
			}
			next(w, r, s)
		})
	}
}

// register says what follows the steps that have this name in For.
func (p *secondFactor) register(name string, use purpose) { p.purposes[name] = use }

// handleCodeForm verifies the code that the user has entered.
// It doesn't use the form's Idempotency-Key, because a resubmitted form would then be accepted again.
func (p *secondFactor) handleCodeForm(w http.ResponseWriter, r *http.Request, s step) {
	q, ok := typed.ParseProof(cmp.Or(r.PostForm.Get("code"), r.PostForm.Get("backup")))
	if s.NoCodes {
		p.showStep(w, r, s, errorFlash("step.only-passkey"), http.StatusBadRequest)
		return
	} else if !ok {
		p.showStep(w, r, s, explainMalformedCode(findWayOfForm(r)), http.StatusBadRequest)
		return
	}
	if s.Change { // the cluster takes codes for a change under every policy, and the account may have changed since the step began
		if needed, err := p.needsPasskey(r, s.Account); err != nil {
			p.showStepFailure(w, r, s, nil, err)
			return
		} else if needed {
			p.admission.refuse(w, r, s.stepRequest, http.StatusForbidden, passkeyNowNeededPage)
			return
		}
	}

	if !q.BackupCode.IsZero() && !p.requireCompletable(w, r, s) {
		return
	}

	ctx := r.Context()
	// A step-up needs only a session cookie, so its wrong codes say nothing about the password.
	if !s.Change && p.purposes.findTerms(s.stepRequest).followsPassword {
		ctx = client.WithPasswordVerified(ctx)
	}
	answer, err := p.signIns.Verify(ctx, s.Attempt, q)
	if err != nil || answer.Outcome != wire.Accepted {
		p.showStepFailure(w, r, s, answer, err)
		return
	}
	p.completeStep(w, r, s, proofOfAnswer(answer, s.SignIn))
}

// completeStep passes a verified second factor to the step's purpose.
// If a page was shown, it asks the directory again: the user may have left while it was open.
func (p *secondFactor) completeStep(w http.ResponseWriter, r *http.Request, s step, by proof) {
	if by.StepUp != "" {
		r = p.withRetryOfProof(w, r, s, by)
	}
	by = p.addKeyToProof(w, r, by, s.SessionKey)

	var a *wire.Account
	if by.StepUp != "" {
		var ok bool
		if a, ok = p.admission.recheck(w, r, s.stepRequest, &by); !ok {
			return
		}
	}

	if s.EndsRecovery && a != nil && a.Recovery == nil { // an application's user has read it on the step's page
		p.storeFlash(w, r, errorFlash("recovery.stopped-by-sign-in").followedBy("note.recovery-stopped.body"))
	}

	mayTrustBrowser := by.StepUp != "" && !s.Change && !s.Fresh && by.Credential != passID
	if r.PostForm.Get("trust") != "" && mayTrustBrowser {
		p.trustedBrowsers.trustBrowser(w, r, s, by)
		r.PostForm.Del("trust") // a retry needn't do that again
	}

	p.Log.Info("second factor accepted",
		"for", s.For, "account", s.Login, "method", by.Method, "entry", by.Entry, "address", clientAddress(r))
	p.purposes[s.For].onProved(w, r, s.stepRequest, by, a)
}

// reuseProof completes a step with the proof of an earlier one, and shows no page of its own. The caller must have
// judged that the proof is recent and valid, and that the step takes its method.
//
// A proof that still has its StepUp gets the checks of a new one. One without goes straight to the purpose.
func (p *secondFactor) reuseProof(w http.ResponseWriter, r *http.Request, q stepRequest, by proof) {
	if by.StepUp == "" {
		p.purposes[q.For].onProved(w, r, q, by, nil)
		return
	}

	q.Login = p.people.findLogin(r.Context(), q.Account)
	p.completeStep(w, r, step{stepRequest: q}, by)
}

func (p *secondFactor) showStepFailure(w http.ResponseWriter, r *http.Request, s step, answer *wire.Answer, err error) {
	switch name := wire.ProblemName(err); {
	case name == "ended" || name == "not-found" || err == nil && answer.Outcome == wire.Ended:
		if !p.reopenStep(w, r, s) {
			p.showEndedStep(w, r, s)
		}
	case name == "refused-by-rule":
		p.showStep(w, r, s, p.admission.explainRefusalByRule(r, s.stepRequest), http.StatusBadRequest)
	case name == "step-up":
		p.showStep(w, r, s, errorFlash("step.pass.refused"), http.StatusBadRequest)
	case err != nil:
		said, status := p.logAndExplainError("asking for a second factor", err)
		if r.PostForm.Get("code") != "" {
			said = adviseNextCode(said, err)
		}
		p.showStep(w, r, s, said, status)
	case s.Channel != "" && r.URL.Path == "/step/send":
		p.showStep(w, r, s, s.explainCodeRefusal(answer, waySent).followedBy("code.last-may-work"), http.StatusBadRequest)
	default:
		p.showStep(w, r, s, s.explainCodeRefusal(answer, findWayOfForm(r)), http.StatusBadRequest)
	}
}

func (p *secondFactor) sendCode(w http.ResponseWriter, r *http.Request, s step) {
	q := wire.CodeRequest{SignIn: s.SignIn, Phone: r.PostForm.Get("phone"), Channel: r.PostForm.Get("channel")}
	if isCall := q.Channel == wire.ChannelVoice; s.NoCodes || isCall && s.NoCalls || !isCall && s.NoTexts {
		p.showStep(w, r, s, errorFlash("code.not-offered"), http.StatusBadRequest)
		return
	}
	q.Language = p.languageOf(r).Tag
	answer, err := p.Cluster.SendCode(web.Once(r), s.Account, q)
	if err != nil || answer.Outcome != wire.Sent {
		p.showStepFailure(w, r, s, answer, err)
		return
	}

	said := infoFlash(codeSentText)
	if s.Channel != "" { // otherwise, the page would look as before
		said = infoFlash("code.sent-again").followedBy(codeSentText)
	}
	s.Channel, s.SentTo = cmp.Or(q.Channel, wire.ChannelText), q.Phone
	p.showStep(w, r, s, said, http.StatusOK)
}

const codeSentText = "code.sent"

func (p *secondFactor) cancelStep(w http.ResponseWriter, r *http.Request, s step) {
	_ = p.Cluster.CancelSignIn(r.Context(), s.Account, s.SignIn) // otherwise it expires
	p.purposes.leave(w, r, s.stepRequest)
}
