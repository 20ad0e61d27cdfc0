package portal

import (
	"encoding/base64"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/push"
)

// begin begins a step and shows its page. In a trusted browser it goes straight to onProved. It tells whether the
// account exists, and can ring its phones, so call it only when the first factor was checked.
func (p *secondFactor) begin(w http.ResponseWriter, r *http.Request, q stepRequest) {
	p.beginStep(w, r, step{stepRequest: q})
}

// beginStep admits the user, chooses the methods, and begins the sign-in.
func (p *secondFactor) beginStep(w http.ResponseWriter, r *http.Request, s step) {
	a, ok := p.admission.requireAccount(w, r, &s.stepRequest)
	if !ok {
		return
	}
	r, ok = p.admission.applyRules(w, r, &s.stepRequest, a)
	if !ok {
		return
	}

	policy, err := p.fetchTenantPolicy(r)
	if err != nil {
		p.admission.failStep(w, r, s.stepRequest, "reading the policy", err)
		return
	}
	q, ok := p.chooseSignIn(w, r, &s, a, policy)
	if !ok {
		return
	}

	in, err := p.resumeOrBeginSignIn(w, r, &s, a, q)
	if err != nil {
		p.admission.failStep(w, r, s.stepRequest, "beginning a sign-in", err)
		return
	}
	if in.State == wire.SignInTrusted {
		trust := browserTrust{Browser: q.Browser.Reveal(), Credential: in.Credential}
		p.trustedBrowsers.setTrustCookie(w, s.Account, trust, in.Issued)
		p.completeStep(w, r, s, proofOfTrust(in))
		return
	}

	if q.Passkey != nil && in.Passkey != nil {
		s.Key, s.Tenant = &in.Passkey.Get, in.Passkey.Tenant
	}
	p.showFirstPage(w, r, s, a, in, policy.Offers)
}

// chooseSignIn adds the policy's demands to a step, and returns the sign-in to ask the cluster for. Unless ok, it has
// answered: with a refusal, or with the page on which the browser's own device signs.
func (p *secondFactor) chooseSignIn(
	w http.ResponseWriter, r *http.Request, s *step, a *wire.Account, policy tenantPolicy,
) (q wire.NewSignIn, ok bool) {
	q = describeSignIn(r)
	q.Service = s.nameService()
	if !policy.Offers.TrustedBrowsers { // so the page doesn't offer to trust one
		s.Fresh = true
	}

	s.applyPasskeyPolicy(a, policy.Passkeys, p.purposes.findTerms(s.stepRequest))
	if obstacle := s.askForPasskey(a, policy.Passkeys, &q); obstacle != nil {
		p.admission.refuseMethods(w, r, s.stepRequest, *obstacle)
		return q, false
	}
	if p.ReceiptsFor != "" { // no receipt can confirm a trusted browser
		s.Fresh = true
	}

	if s.Change {
		q.Purpose = wire.PurposeChange
		return q, true
	}
	if s.Fresh || !s.isMethodAllowed(methodBrowser) {
		return q, true
	}

	trust := p.trustedBrowsers.readTrust(r, s.Account)
	if trust.Token != "" { // a revoked one too, so that the log shows the try
		q.Browser, q.BrowserToken = wire.NewSecret(trust.Browser), wire.NewSecret(trust.Token)
	}
	device := p.findOwnDevice(r, a, policy.Offers)
	canDeviceSign := device != nil && policy.Offers.TrustedBrowsers && q.BrowserToken.IsZero()
	isTrusted := trust.Token != "" && !trust.isRevokedIn(a)

	if recovery := findRunningRecovery(a); recovery != nil && (canDeviceSign || isTrusted) {
		if s.KeptRecovery != recovery.ID {
			p.askAboutRecovery(w, r, *s, *recovery)
			return q, false
		}
		q.KeepRecovery = recovery.ID
	}

	if !canDeviceSign {
		return q, true
	}
	if !s.hasAskedDevice {
		p.showDeviceStep(w, r, *s, a, device)
		return q, false
	}
	q.Signed = s.deviceSignature
	return q, true
}

// resumeOrBeginSignIn sets the step's Attempt, SessionKey and Until.
func (p *secondFactor) resumeOrBeginSignIn(
	w http.ResponseWriter, r *http.Request, s *step, a *wire.Account, q wire.NewSignIn,
) (*wire.SignIn, error) {
	if in := p.openSignIns.resumeSignIn(w, r, s); in != nil {
		return in, nil
	}

	if s.NoCodes || !s.isMethodAllowed(methodOTP) {
		q.Device.Kind = push.CodelessKind
	}
	wish := p.purposes.findTerms(s.stepRequest).opens
	wish.continues, wish.password = s.Continues, s.Person.Password
	q.Session, s.SessionKey = p.sessions.requestSessions(w, r, a, wish)

	// Not a.Account: a lying node could have answered with an account whose passkey it has.
	in, attempt, err := p.signIns.Begin(r.Context(), s.Account, q)
	if err != nil {
		return nil, err
	}

	provers := []string{p.trustedBrowsers.readTrust(r, s.Account).Credential, p.readCookie(r, deviceCookie)}
	if in.State == wire.SignInTrusted {
		provers = append(provers, in.Credential)
	}
	p.records.addSignIn(w, r, a, newSignIn{id: in.ID, session: q.Session, provers: provers})

	if in.State != wire.SignInTrusted {
		s.Attempt, s.Until = attempt, time.Now().Add(in.ExpiresAt.Sub(in.BegunAt))
		p.openSignIns.rememberSignIn(w, r, *s)
	}
	return in, nil
}

// showFirstPage offers the methods that can finish an open sign-in, or refuses the step if there is none.
func (p *secondFactor) showFirstPage(
	w http.ResponseWriter, r *http.Request, s step, a *wire.Account, in *wire.SignIn, offers wire.Offers,
) {
	s.SignIn, s.offeredMethods = in.ID, s.offerMethods(a, in)
	s.EndsRecovery = a.Recovery != nil
	s.SkipsTrust = !s.Change && s.Service != "" && p.trustedBrowsers.isTrustedBy(r, s.Account, a)
	if s.DeviceCodes {
		s.DeviceTitles = listDeviceTitles(a, s.Login, p.languageOf(r))
	}
	if device := p.findOwnDevice(r, a, offers); device != nil && s.DeviceCodes && !s.NoCodes {
		s.OwnDevice, s.SignInNonce = device.ID, base64.StdEncoding.EncodeToString(in.Nonce)
	}
	if s.offeredMethods.isEmpty() {
		s.NoCodes = true
	}

	hasMethod := !s.NoCodes || s.Key != nil
	if !hasMethod {
		_ = p.Cluster.CancelSignIn(r.Context(), s.Account, s.SignIn) // otherwise it expires
		p.admission.refuseMethods(w, r, s.stepRequest, s.explainNoMethod(a))
		return
	}

	s.begunAt, s.ExpiresAt, s.Generations = in.BegunAt, in.ExpiresAt, digestGenerations(a)
	if s.onBegun != nil {
		s.onBegun(s)
		return
	}
	if s.onShown != nil {
		s.onShown(s.Until)
	}
	p.showStep(w, r, s, infoFlash(s.Notice), http.StatusOK)
}

// describeSignIn has what trusted devices show about a sign-in in this browser.
func describeSignIn(r *http.Request) wire.NewSignIn {
	browser := &wire.Device{Kind: "browser", Name: nameBrowser(r)}
	q := wire.NewSignIn{Purpose: wire.PurposeBrowser, Device: browser}
	if at := clientAddress(r); at.IsValid() {
		q.Address = at.String()
	}
	return q
}
