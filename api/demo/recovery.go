package demo

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"strongroom.internal/api/web"
	"strongroom.internal/api/wire"
)

// A person without a phone recovers the account on the Mac, and waits for days. All devices and phones of the account
// are told, and each of them can stop it.

// evidence that this service takes, in the order of the page. The fourth kind is a trusted device.
var evidence = []struct{ Kind, given string }{
	{"phone_code", "a code on a trusted number"},
	{"email", "the link in the mail"},
	{"password", "the password"},
	{"device", "a trusted device"},
}

// recoveryPages are the pages of recoveries that are under way.
var recoveryPages = map[string]string{wire.RecoveryWaiting: "recovery", wire.RecoveryReady: "recovery-ready"}

func (s *Site) recoveryPage(w http.ResponseWriter, r *http.Request, h *home) {
	x, err := s.api.GetRecovery(r.Context(), h.person.Account, "latest")
	if isProblem(err, "not-found") {
		redirectTo(w, r, "/mac/forgot")
		return
	}
	if err != nil {
		s.renderPage(w, r, http.StatusOK, view{
			Title: "Recovery", Page: "forgot", Pane: paneMac, Data: h.currentPerson(),
			Said: errorFlash(s.explainError("reading a recovery", err)),
		})
		return
	}
	type help struct{ Kind, Sooner string }
	var given []string
	var helps []help
	for _, e := range evidence {
		if slices.Contains(x.Evidence, e.Kind) {
			given = append(given, e.given)
		} else if hours, ok := x.Hours[e.Kind]; ok && e.Kind != "device" {
			helps = append(helps, help{e.Kind, describeTimeSaved(hours)})
		}
	}
	s.renderPage(w, r, http.StatusOK, view{
		Title: "Recover your account", Page: cmp.Or(recoveryPages[x.State], "recovery-over"), Pane: paneMac,
		Data: map[string]any{"Recovery": x, "Helps": helps, "Given": given, "Account": h.person.Account},
	})
}

func describeTimeSaved(hours int) string {
	switch {
	case hours == 0:
		return ""
	case hours%24 != 0:
		return fmt.Sprintf("up to %d hours sooner", hours)
	case hours == 24:
		return "up to a day sooner"
	}
	return fmt.Sprintf("up to %d days sooner", hours/24)
}

func (s *Site) startRecovery(w http.ResponseWriter, r *http.Request, h *home) {
	answer, err := s.api.StartRecovery(web.Once(r), h.person.Account)
	to := "/mac/forgot"
	switch {
	case err != nil:
		h.setFlash(paneMac, errorFlash(s.explainError("starting a recovery", err)))
	case answer.Outcome == wire.TooSoon:
		h.setFlash(paneMac, errorFlash("None can be started before "+formatDateTime(answer.RetryAt)+
			": the owner stopped one, or one was started not long ago."))
	default:
		to = "/mac/recovery"
	}
	redirectTo(w, r, to)
}

// recoveryFormHandler handles a form about the recovery that is under way.
func (s *Site) recoveryFormHandler(do func(r *http.Request, h *home, id string) flash) homeHandler {
	return formHandler("/mac/recovery", func(_ http.ResponseWriter, r *http.Request, h *home) flash {
		return do(r, h, r.PostFormValue("recovery"))
	}, paneMac)
}

func (s *Site) withdrawRecovery(r *http.Request, h *home, id string) flash {
	err := s.api.WithdrawRecovery(web.Once(r), h.person.Account, id)
	return s.flashForAnswer("withdrawing a recovery", nil, err, "The recovery was stopped.")
}

func (s *Site) sendRecoveryCode(r *http.Request, h *home, id string) flash {
	answer, err := s.api.SendCode(web.Once(r), h.person.Account, wire.CodeRequest{
		Recovery: id, Phone: r.PostFormValue("phone"), Channel: r.PostFormValue("channel"),
	})
	return s.flashForAnswer("sending a code", answer, err, "")
}

func (s *Site) confirmRecoveryByCode(r *http.Request, h *home, id string) flash {
	return s.sendRecoveryEvidence(r, h, id, wire.Decision{Code: typedCode(r)})
}

// confirmRecoveryByPassword checks the password, and vouches for it to the cluster.
func (s *Site) confirmRecoveryByPassword(r *http.Request, h *home, id string) flash {
	if _, right := s.homes.checkPassword(h.person.Account, r.PostFormValue("password")); !right {
		return errorFlash("That is not the password.")
	}
	return s.sendRecoveryEvidence(r, h, id, wire.Decision{Vouched: "password"})
}

func (s *Site) sendRecoveryEvidence(r *http.Request, h *home, id string, q wire.Decision) flash {
	q.Decision = wire.Confirm
	answer, err := s.api.DecideRecovery(web.Once(r), h.person.Account, id, q)
	done := ""
	if err == nil && answer.Recovery != nil {
		done = "Thank you. The recovery can be completed from " + formatDateTime(answer.Recovery.ReadyAt) + " on."
	}
	return s.flashForAnswer("giving evidence for a recovery", answer, err, done)
}

// completeRecovery binds the account to the Mac, and sets a new password. It asks for the grant and redeems it at once.
func (s *Site) completeRecovery(r *http.Request, h *home, id string) flash {
	text := r.PostFormValue("new")
	if words := passwordProblem(text); words != "" {
		return errorFlash(words)
	}
	claim, err := s.api.ClaimRecovery(r.Context(), h.person.Account, id)
	switch {
	case err != nil || claim.Outcome == wire.Ended:
		return s.flashForAnswer("claiming a recovery", claim, err, "")
	case claim.Outcome == wire.TooSoon:
		return errorFlash("It can be completed from " + formatDateTime(claim.RetryAt) + " on.")
	case claim.Issued == nil:
		return errorFlash("There has to be some evidence first.")
	}
	mac := h.snapshot().mac
	answer, err := s.api.CompleteRecovery(web.Once(r), h.person.Account, id, wire.Completion{
		Grant: claim.Issued.Grant, Device: *mac.About(),
	})
	if err != nil {
		return errorFlash(s.explainError("completing a recovery", err))
	}
	s.completeEnrolment(h, mac, answer.Issued)
	s.storePasswordAndEndSessions(h, text, nil)
	return infoFlash("The account is yours again. Only this Mac is trusted now.")
}

// stopRecovery has the phone sign the veto of its owner.
func (s *Site) stopRecovery(_ http.ResponseWriter, r *http.Request, h *home) flash {
	if err := h.snapshot().phone.StopRecovery(r.Context(), s.api, r.PostFormValue("recovery")); err != nil {
		return errorFlash(s.explainError("stopping a recovery", err))
	}
	s.saveHome(h)
	return infoFlash("The recovery was stopped. Nobody can start one for a while.")
}

// recoveryLinkPage is where the link in the mail leads.
func (s *Site) recoveryLinkPage(w http.ResponseWriter, r *http.Request, h *home) {
	s.showMailLinkPage(w, r, h, "speak", "Recover your account")
}

func (s *Site) confirmRecoveryByMail(_ http.ResponseWriter, r *http.Request, h *home) flash {
	id := h.findRecoveryByToken(r.PostFormValue("token"))
	if id == "" {
		return errorFlash(web.Explain(&wire.Problem{Type: "link"}))
	}
	return s.sendRecoveryEvidence(r, h, id, wire.Decision{Vouched: "email"})
}
