package demo

import (
	"context"
	"net/http"

	"strongroom.internal/api/demo/app"
	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
)

// Two-factor authentication is turned on from the phone, step by step, or from the account page. For two weeks, a link
// in a mail turns it off again.

// protectionProgress is how far the phone has come with turning protection on.
type protectionProgress struct {
	device *app.Device
	phone  string // id of the number that waits for its code; empty: none does
}

func (h *home) setProtectionProgress(to protectionProgress) {
	h.update(func(x *state) { x.protectionSetup = to })
}

// newProtectionOnRequest asks to turn protection on from a device. A new device becomes trusted in the same step.
func newProtectionOnRequest(d *app.Device) *wire.ProtectionChange {
	on := &wire.ProtectionChange{Mode: wire.ProtectionTwoFactor, Device: d.About()}
	if id := d.ID(); id != "" {
		on.Device = &wire.Device{ID: id}
	}
	return on
}

// protectionPage is the phone's: how the account is protected, and the next step.
func (s *Site) protectionPage(w http.ResponseWriter, r *http.Request, h *home) {
	now := h.snapshot()
	d, x := now.phone, now.protectionSetup
	v := view{Title: "Two-factor authentication", Page: "phone-protection", Pane: panePhone}
	a, err := s.api.GetAccount(r.Context(), h.person.Account)
	if err != nil {
		v.Said, a = errorFlash(s.explainError("reading an account", err)), &wire.Account{}
	}
	step := ""
	switch {
	case !isPasswordEnough(a.Protection.Mode):
	case len(a.Protection.Missing) == 0:
		step = "on"
	case x.device == d && x.phone != "":
		step = "code"
	default:
		step = "number"
	}
	v.Data = map[string]any{
		"Protection": a.Protection, "Step": step, "Trusted": d.ID() != "", "SignedIn": d.ID() != "" || x.device == d,
		"Account": h.person.Account, "Number": h.number, "Tab": "protection",
	}
	s.renderPage(w, r, http.StatusOK, v)
}

// submitProtectionStep handles one form of turning protection on. On a phone that is not trusted, the first step asks for the
// password.
func (s *Site) submitProtectionStep(_ http.ResponseWriter, r *http.Request, h *home) flash {
	now := h.snapshot()
	d, x := now.phone, now.protectionSetup
	if x.device != d {
		_, right := s.homes.checkPassword(h.person.Account, r.PostFormValue("password"))
		if d.ID() == "" && !right {
			return errorFlash("That password is not right.")
		}
		x = protectionProgress{device: d}
		h.setProtectionProgress(x)
	}
	if r.PostFormValue("step") == "over" { // with another number
		h.setProtectionProgress(protectionProgress{device: d})
		return flash{}
	}
	answer, err := s.sendProtectionStep(web.Once(r), h, x, r.PostFormValue)
	done := ""
	if err == nil && answer.Protection != nil {
		done = "Two-factor authentication is on, and this phone is trusted."
		s.completeEnrolment(h, d, answer.Issued)
		h.setProtectionProgress(protectionProgress{})
	}
	return s.flashForAnswer("turning protection on", answer, err, done)
}

func (s *Site) sendProtectionStep(ctx context.Context, h *home, x protectionProgress, form func(string) string) (*wire.Answer, error) {
	account := h.person.Account
	switch form("step") {
	case "number":
		answer, err := s.api.AddCredential(ctx, account, newPhoneCredential(form("number"), "", form("channel")))
		if err == nil && answer.Issued != nil {
			h.setProtectionProgress(protectionProgress{x.device, answer.Issued.Credential})
		}
		return answer, err
	case "send":
		return s.api.SendCode(ctx, account, wire.CodeRequest{Phone: x.phone, Channel: form("channel")})
	case "code": // confirms the number and turns protection on, or does neither
		code := wire.NewSecret(stripSeparators(form("code")))
		return s.api.ConfirmCredential(ctx, account, x.phone, wire.Confirmation{
			Code: code, Protection: newProtectionOnRequest(x.device),
		})
	}
	return s.api.PutProtection(ctx, account, *newProtectionOnRequest(x.device))
}

// turnOffPage is where the link in the mail leads. It does nothing yet, because programs follow links before people do.
func (s *Site) turnOffPage(w http.ResponseWriter, r *http.Request, h *home) {
	s.showMailLinkPage(w, r, h, "undo", "Turn two-factor authentication off")
}

func (s *Site) vetoPage(w http.ResponseWriter, r *http.Request, h *home) {
	s.showMailLinkPage(w, r, h, "stop", "Stop a deletion or a recovery")
}

func (s *Site) submitVeto(_ http.ResponseWriter, r *http.Request, h *home) flash {
	_, err := s.api.Veto(web.Once(r), h.person.Account, wire.Veto{LinkToken: wire.NewSecret(r.PostFormValue("token"))})
	if err != nil {
		return errorFlash(s.explainError("stopping it", err))
	}
	return infoFlash("It is stopped.")
}

func (s *Site) showMailLinkPage(w http.ResponseWriter, r *http.Request, h *home, page, title string) {
	token := r.URL.Query().Get("token")
	if token == "" || len(token) > maxToken {
		redirectTo(w, r, "/messages")
		return
	}
	s.renderPage(w, r, http.StatusOK, view{
		Title: title, Page: page, Pane: paneMessages, Data: map[string]any{"Token": token, "Account": h.person.Account},
	})
}

const maxToken = 64

func (s *Site) turnProtectionOff(_ http.ResponseWriter, r *http.Request, h *home) flash {
	answer, err := s.api.PutProtection(web.Once(r), h.person.Account, wire.ProtectionChange{
		Mode: wire.ProtectionOff, LinkToken: wire.NewSecret(r.PostFormValue("token")),
	})
	if err != nil {
		return errorFlash(s.explainError("turning protection off", err))
	}
	words := "Two-factor authentication is off."
	for _, lost := range answer.Lost {
		words += lostWords[lost]
	}
	return infoFlash(words)
}

// lostWords is what people read of a capability that they give up.
var lostWords = map[string]string{
	"code_required":        " The password alone opens the account again.",
	"two_factor_assurance": " Services that ask for two-factor authentication refuse it.",
	"permanence":           " A person who has the password can change everything.",
}
