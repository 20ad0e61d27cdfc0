package demo

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

// panel is a part of the account page. The template panel-<name>.html shows it.
type panel struct {
	Name, Title string
	kind        string // of the credentials that it shows; empty: data says what it shows
	data        func(ctx context.Context, s *Site, h *home, a *wire.Account) (any, error)
}

var panels = []panel{
	{Name: "protection", Title: "Two-factor authentication", data: loadProtectionPanel},
	{Name: "devices", Title: "Devices", data: loadDevicesPanel},
	{Name: "browsers", Title: "Trusted browsers", kind: wire.KindBrowser},
	{Name: "phones", Title: "Phone numbers", kind: wire.KindPhone},
	{Name: "passkeys", Title: "Passkeys", kind: wire.KindPasskey},
	{Name: "authenticators", Title: "Authenticator apps", kind: wire.KindAuthenticator},
	{Name: "app_passwords", Title: "App passwords", kind: wire.KindAppPassword},
	{Name: "password", Title: "Password"},
	{Name: "notices", Title: "Recent activity", data: loadNoticesPanel},
}

func newPhoneCredential(number, name, channel string) wire.NewCredential {
	return wire.NewCredential{Name: name, Phone: &wire.Phone{Number: wire.NewSecret(stripSeparators(number)), Channel: channel}}
}

// changeAccount does what a form of the account page asks for. It posts to /account/<panel>/<change>.
func (s *Site) changeAccount(w http.ResponseWriter, r *http.Request, h *home) {
	x, ok := s.requireSignIn(w, r, h)
	if !ok {
		return
	}
	ctx, account, form := x.stepUpContext(r), h.person.Account, r.PostFormValue
	id := form("id")
	done, answer, err := "", (*wire.Answer)(nil), error(nil)
	switch r.PathValue("change") {
	case "remove":
		done = "It was removed. Nothing of it works any more."
		answer, err = s.api.RemoveCredential(ctx, account, id, wire.Removal{})
		if err == nil && answer.Outcome == wire.TooSoon {
			answer, done = nil, "Nothing else proves that the account is yours. It can be removed from "+formatDateTime(answer.RetryAt)+" on."
		}
	case "remove-all":
		done = "They were all removed. None of them works any more."
		err = s.api.RemoveCredentials(ctx, account, wire.Removals{Kind: form("kind")})
	case "rename":
		name := form("name")
		done = "The name was changed."
		answer, err = s.api.ChangeCredential(ctx, account, id, wire.CredentialChange{Name: &name})
	case "first":
		done = "This number is now offered first."
		answer, err = s.api.ChangeCredential(ctx, account, id, wire.CredentialChange{Position: new(int)})
	case "report":
		done = "Nothing of the device is trusted any more. It stays in the list until you remove it."
		answer, err = s.api.ChangeCredential(ctx, account, id, wire.CredentialChange{State: form("state")})
	case "add-phone":
		done = "That number is there already."
		answer, err = s.api.AddCredential(ctx, account, newPhoneCredential(form("number"), form("name"), form("channel")))
	case "send":
		answer, err = s.api.SendCode(ctx, account, wire.CodeRequest{Phone: id, Channel: form("channel")})
	case "confirm":
		done = "The number is confirmed."
		answer, err = s.api.ConfirmCredential(ctx, account, id, wire.Confirmation{Code: typedCode(r)})
	case "protect":
		done = "Two-factor authentication is on. We sent you a mail with a link that turns it off again."
		mac := h.snapshot().mac
		if answer, err = s.api.PutProtection(ctx, account, *newProtectionOnRequest(mac)); err == nil {
			s.completeEnrolment(h, mac, answer.Issued)
		}
	default:
		http.NotFound(w, r)
		return
	}
	h.setFlash(paneAccount, s.flashForAnswer("changing an account", answer, err, done))
	h.notifyChanged(paneBrowser, paneMac, panePhone)
	redirectTo(w, r, "/account#"+r.PathValue("panel"))
}

// requireSignIn redirects a person who isn't signed in to the sign-in page.
func (s *Site) requireSignIn(w http.ResponseWriter, r *http.Request, h *home) (x session, ok bool) {
	x = s.sessions.get(r)
	if ok = x.signedIn && x.account == h.person.Account; !ok {
		redirectTo(w, r, "/mac")
	}
	return x, ok
}

func (s *Site) accountPage(w http.ResponseWriter, r *http.Request, h *home) {
	if _, ok := s.requireSignIn(w, r, h); !ok {
		return
	}
	type shown struct {
		panel
		Data any
	}
	var list []shown
	a, err := s.api.GetAccount(r.Context(), h.person.Account)
	for _, p := range panels {
		if err != nil {
			break
		}
		x := shown{panel: p}
		if p.data != nil {
			x.Data, err = p.data(r.Context(), s, h, a)
		} else {
			x.Data = credentialsOfKind(a, p.kind)
		}
		list = append(list, x)
	}
	v := view{
		Title: "Your account", Page: "account", Pane: paneAccount,
		Data: map[string]any{"Person": h.currentPerson(), "Panels": list},
	}
	if err != nil {
		v.Said = errorFlash(s.explainError("reading an account", err))
	}
	s.renderPage(w, r, http.StatusOK, v)
}

func credentialsOfKind(a *wire.Account, kind string) []wire.Credential {
	return slices.DeleteFunc(slices.Clone(a.Credentials), func(k wire.Credential) bool { return k.Kind != kind })
}

type shownDevice struct {
	wire.Credential
	Here, Held bool   // the Mac that this page is on; the phone in the person's hand
	WhyNot     string // why it shows no codes
}

func loadDevicesPanel(ctx context.Context, s *Site, h *home, a *wire.Account) (any, error) {
	now := h.snapshot()
	var devices []shownDevice
	for _, k := range credentialsOfKind(a, wire.KindDevice) {
		x := shownDevice{Credential: k, Here: k.ID == now.mac.ID(), Held: k.ID == now.phone.ID()}
		if k.State == wire.StateActive && !k.Device.ShowsCodes {
			words, err := s.explainIneligibility(ctx, k.Device, "")
			if err != nil {
				return nil, err
			}
			x.WhyNot = cmp.Or(words, "Devices of this kind show none.")
		}
		devices = append(devices, x)
	}
	return devices, nil
}

// explainIneligibility says why a device, or the account on that device, can't have protection. It returns "" if it can.
func (s *Site) explainIneligibility(ctx context.Context, d *wire.Device, account string) (string, error) {
	if d.Platform == "" {
		return "Its system is not known.", nil
	}
	e, err := s.api.GetEligibility(ctx, wire.EligibilityQuery{
		Platform: d.Platform, Version: d.SystemVersion, Account: account,
	})
	if err != nil || e.Eligible {
		return "", err
	}
	words := ""
	for _, reason := range e.Reasons {
		words += describeIneligibleReason(reason, d, e.Minimum)
	}
	return words, nil
}

func describeIneligibleReason(reason string, d *wire.Device, minimum string) string {
	switch reason {
	case "version_below_minimum":
		return d.Platform + " " + d.SystemVersion + " is older than " + minimum + "."
	case "platform_not_listed":
		return "Systems like this one are not known here."
	case "version_not_readable":
		return "The version of its system can't be read."
	case "class_excluded":
		return "Accounts like this one can't have it."
	}
	return ""
}

func loadProtectionPanel(ctx context.Context, s *Site, h *home, a *wire.Account) (any, error) {
	mac := h.snapshot().mac
	shown := struct {
		wire.Protection
		Trusted  bool   // the Mac that this page is on
		Obstacle string // why it can't be turned on here
	}{Protection: a.Protection, Trusted: mac.ID() != ""}
	if a.Protection.Mode != wire.ProtectionOff {
		return shown, nil
	}
	var err error
	shown.Obstacle, err = s.explainIneligibility(ctx, mac.About(), a.Account)
	return shown, err
}

const freshProofMaxAge = 10 * time.Minute

// hasFreshProof reports whether the person has just shown a second factor: a code, or the key of a trusted Mac, which signs
// now.
func (s *Site) hasFreshProof(ctx context.Context, h *home, x session) (bool, error) {
	if time.Since(x.provedAt) < freshProofMaxAge {
		return true, nil
	}
	proof := signTrustChallenge(h.snapshot().mac, x.account)
	if proof == nil {
		return false, nil
	}
	answer, err := s.api.Verify(ctx, x.account, wire.Verification{Signed: proof})
	return err == nil && answer.Outcome == wire.Accepted, err
}

// requireFreshProof is requireSignIn for a change that adds a way into the account.
func (s *Site) requireFreshProof(w http.ResponseWriter, r *http.Request, h *home) (x session, ok bool) {
	if x, ok = s.requireSignIn(w, r, h); !ok {
		return x, false
	}
	fresh, err := s.hasFreshProof(r.Context(), h, x)
	switch {
	case fresh:
		return x, true
	case err != nil:
		h.setFlash(paneAccount, errorFlash(s.explainError("checking a trusted Mac", err)))
	default:
		h.setFlash(paneAccount, errorFlash("For this, sign in with a code first, or on a trusted Mac."))
	}
	redirectTo(w, r, "/account")
	return x, false
}

// issueSecretHandler adds a credential whose secret is shown once: an app password, or the seed of an authenticator app. The
// page that answers the form shows it, and nothing keeps it.
func (s *Site) issueSecretHandler(page, title string, credential func(r *http.Request, h *home) wire.NewCredential) homeHandler {
	return func(w http.ResponseWriter, r *http.Request, h *home) {
		x, ok := s.requireFreshProof(w, r, h)
		if !ok {
			return
		}
		answer, err := s.api.AddCredential(x.stepUpContext(r), x.account, credential(r, h))
		if err != nil {
			h.setFlash(paneAccount, errorFlash(s.explainError("adding a credential", err)))
			redirectTo(w, r, "/account")
			return
		}
		h.notifyChanged(paneAccount)
		s.renderPage(w, r, http.StatusOK, view{Title: title, Page: page, Data: answer.Issued})
	}
}

func newAppPassword(r *http.Request, _ *home) wire.NewCredential {
	return wire.NewCredential{Name: r.PostFormValue("name"), AppPassword: &wire.AppPassword{Service: mailService}}
}

func newAuthenticator(*http.Request, *home) wire.NewCredential {
	return wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: "Example"}}
}
