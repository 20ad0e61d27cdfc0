package demo

import (
	"context"
	"net/http"
	"strings"

	"strongroom.internal/api/web"
)

// homeHandler handles a request of a visitor who has a home.
type homeHandler func(w http.ResponseWriter, r *http.Request, h *home)

// formAction does what a form asks for, and returns a message about the result.
type formAction func(w http.ResponseWriter, r *http.Request, h *home) flash

// formHandler runs an action, and redirects to a page that shows its message. After a success, the other panes reload.
func formHandler(to string, do formAction, others ...pane) homeHandler {
	return func(w http.ResponseWriter, r *http.Request, h *home) {
		said := do(w, r, h)
		if said.Text != "" {
			h.setFlash(paneForPath(r.URL.Path), said)
		}
		if !said.Bad {
			h.notifyChanged(others...)
		}
		redirectTo(w, r, to)
	}
}

func (s *Site) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+FrontendHook, s.frontend)
	mux.Handle("POST "+GatewayHook, s.gateway)
	mux.Handle("GET "+stylePath, style)
	mux.Handle("GET /icon.svg", web.Icon())

	pages := http.NewServeMux()
	pages.HandleFunc("GET /{$}", s.stagePage)
	pages.HandleFunc("POST /start", s.requireCSRFToken(s.createPerson))
	for pattern, f := range map[string]homeHandler{
		"GET /events": s.streamPaneChanges,

		"GET /mac":          s.macPage,
		"GET /mac/forgot":   s.forgotPage,
		"GET /mac/recovery": s.recoveryPage,
		"GET /browser":      s.browserPage,

		"GET /legacy": s.legacyPage,

		"GET /account": s.accountPage,

		"GET /phone":          s.phonePage,
		"GET /phone/settings": s.settingsPage,
		"GET /phone/setup":    s.setupPage,

		"GET /phone/protection": s.protectionPage,
		"GET /phone/password":   s.phonePasswordPage,

		"GET /messages":          s.messagesPage,
		"GET /messages/undo":     s.turnOffPage,
		"GET /messages/stop":     s.vetoPage,
		"GET /messages/recovery": s.recoveryLinkPage,
	} {
		pages.HandleFunc(pattern, s.requireHome(f))
	}
	mac, browser := s.macTerminal(), s.browserTerminal()
	for pattern, f := range map[string]homeHandler{
		"POST /stage/mac":   s.replaceMac,
		"POST /stage/phone": s.replacePhone,
		"POST /stage/move":  s.moveMac,

		"POST /mac/password": s.passwordHandler(mac),
		"POST /mac/code":     s.codeHandler(mac),
		"POST /mac/passkey":  s.passkeyHandler(mac),
		"POST /mac/send":     s.sendCodeHandler(mac),
		"POST /mac/cancel":   s.cancelHandler(mac),
		"POST /mac/sign-out": formHandler("/mac", s.signOutOfMac),
		"POST /mac/decide":   formHandler("/mac", s.decisionAction(paneMac), paneMac, panePhone),
		"POST /mac/update":   formHandler("/mac", s.updateMac, paneAccount),
		"POST /legacy":       formHandler("/legacy", s.submitLegacyPassword, paneAccount), // it shows when an app password was last used

		"POST /mac/recovery/start":    s.startRecovery,
		"POST /mac/recovery/withdraw": s.recoveryFormHandler(s.withdrawRecovery),
		"POST /mac/recovery/send":     s.recoveryFormHandler(s.sendRecoveryCode),
		"POST /mac/recovery/code":     s.recoveryFormHandler(s.confirmRecoveryByCode),
		"POST /mac/recovery/password": s.recoveryFormHandler(s.confirmRecoveryByPassword),
		"POST /mac/recovery/complete": s.recoveryFormHandler(s.completeRecovery),

		"POST /browser/password": s.passwordHandler(browser),
		"POST /browser/code":     s.codeHandler(browser),
		"POST /browser/passkey":  s.passkeyHandler(browser),
		"POST /browser/send":     s.sendCodeHandler(browser),
		"POST /browser/cancel":   s.cancelHandler(browser),
		"POST /browser/sign-out": formHandler("/browser", s.signOutOfBrowser, paneAccount),

		"POST /account/{panel}/{change}":     s.changeAccount,
		"POST /account/app_passwords/create": s.issueSecretHandler("app-password", "App password", newAppPassword),
		"POST /account/authenticators/add":   s.issueSecretHandler("authenticator", "Authenticator app", newAuthenticator),
		"POST /account/passkeys/offer":       s.offerPasskey,
		"POST /account/passkeys/add":         s.addPasskey,
		"POST /account/password/change":      s.changePassword,

		"POST /phone/decide": formHandler("/phone", s.decisionAction(panePhone), paneMac, panePhone),
		"POST /phone/setup":  formHandler("/phone", s.beginPhoneSetup),
		"POST /phone/code":   formHandler("/phone", s.submitSetupCode),

		"POST /phone/protection": formHandler("/phone/protection", s.submitProtectionStep, panePhone, paneMac, paneAccount),
		"POST /phone/password":   formHandler("/phone/password", s.resetPassword),
		"POST /phone/recovery":   formHandler("/phone", s.stopRecovery, panePhone, paneMac, paneAccount),

		"POST /messages/answer":   formHandler("/messages", s.answerCall, paneMessages),
		"POST /messages/undo":     formHandler("/messages", s.turnProtectionOff, panePhone, paneMac, paneAccount),
		"POST /messages/stop":     formHandler("/messages", s.submitVeto, panePhone, paneMac, paneAccount),
		"POST /messages/recovery": formHandler("/messages", s.confirmRecoveryByMail, paneMac),
	} {
		pages.HandleFunc(pattern, s.requireCSRFToken(s.requireHome(f)))
	}
	// The tokens in the forms are enough. This refuses earlier, if the browser says that another site asks.
	mux.Handle("/", http.NewCrossOriginProtection().Handler(pages))
	return web.Harden(mux)
}

// requireHome sends visitors without a home to the page where they get one.
func (s *Site) requireHome(next homeHandler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h := s.visitorHome(r)
		if h == nil {
			http.Redirect(w, r, "/", http.StatusSeeOther)
			return
		}
		if r.URL.Path == "/events" {
			next(w, r, h)
			return
		}
		ctx, cancel := context.WithTimeout(h.withCallTrace(r.Context()), callTimeout)
		defer cancel()
		next(w, r.WithContext(ctx), h)
	}
}

// requireCSRFToken refuses forms that weren't on one of our pages.
func (s *Site) requireCSRFToken(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if c, err := r.Cookie(browserCookie); err != nil || !s.csrf.ReadForm(w, r, c.Value) {
			s.renderPage(w, r, http.StatusForbidden, view{
				Title: "Not accepted", Page: "note",
				Said: errorFlash("This form is not from a page of this site, or this site was restarted meanwhile. Go back, load the " +
					"page again and send it once more."),
			})
			return
		}
		if h := s.visitorHome(r); h != nil {
			h.setFlash(paneForPath(r.URL.Path), flash{})
		}
		next(w, r)
	}
}

func paneForPath(path string) pane {
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if first == "legacy" {
		return paneMac
	}
	return pane(first)
}

func redirectTo(w http.ResponseWriter, r *http.Request, to string) {
	http.Redirect(w, r, to, http.StatusSeeOther)
}
