//go:build e2e || race

package models

import (
	"net/http"

	"strongroom.internal/appliance/tests/internal/site"
)

func beginAtOrdinaryClient(h *history, v visitor) prompt {
	first := v.browser.Authorise(site.ChatClient).EnterSSOPassword(v.name)
	if site.IsEnrolment(first) {
		h.fail("the password alone gets %q an enrolment: %v", v.name, first)
	}
	answer := func(c *credential) entry {
		last := h.answerStep(first, c)
		keep := func(c *credential) {
			access := h.keepAccessToken(last, c)
			h.keepSSOSession(v.browser, c, access)
		}
		return entry{outcome: h.judgePage(last, last.ReadRedirect().Has("code")), page: last, keep: keep}
	}
	return prompt{answer: answer, cancel: first.CancelSignIn}
}

// keepSSOSession copies the browser's cookies as they are now. Some sessions end at once, and with them their access token.
func (h *history) keepSSOSession(b *site.Browser, c *credential, access *proof) {
	p, copied, lastStep := h.oracle.addProof(c, site.SSOSessionLife), b.Clone(), h.stepCount+site.SSOArtefactSteps
	if h.isOneIn(4) {
		b.Clone().LogOut()
		p.end("the person has signed out")
	} else if h.isOneIn(4) {
		newest := h.site.ReadAccount(person).DistinctSessions()[0]
		h.site.RequireDone(h.site.Frontend.EndSession(h.site.T.Context(), person, newest.ID))
		p.end("staff have ended the session")
	}
	access.end(p.endReason)
	a := &artefact{name: "the single sign-on of " + c.name, asksDirectory: true}
	a.expect = func() expectation {
		return stricter(h.oracle.expectPerson(), h.oracle.expectProof(p))
	}
	a.try = func() outcome {
		a.isRetired = h.stepCount >= lastStep
		return outcome{opened: copied.Clone().HasSSOSession(site.ChatClient), answer: plainText("that to prompt=none")}
	}
	h.keepArtefact(a)
}

// keepAccessToken redeems the code with which the page leads back. Some clients redeem it twice.
func (h *history) keepAccessToken(last *site.Page, c *credential) *proof {
	p, lastStep := h.oracle.addProof(c, site.AccessTokenLife), h.stepCount+site.SSOArtefactSteps
	got := last.RequireTokens(site.ChatClient)
	if got.Claims["sub"] != h.site.Directory.ID(person) || got.Claims["strongroom_account"] != person {
		h.fail("the ID token has %v", got.Claims)
	}
	if h.isOneIn(4) {
		h.site.RequestTokens(site.ChatClient, last.ReadRedirect().Get("code"))
		p.end("its code was used twice")
	}
	a := &artefact{name: "the access token of " + c.name, asksDirectory: true}
	a.expect = func() expectation { return stricter(h.oracle.expectPerson(), h.oracle.expectProof(p)) }
	a.try = func() outcome {
		a.isRetired = h.stepCount >= lastStep
		answer := h.site.AskUserinfo(got.Access)
		if answer.Status != http.StatusOK && answer.Status != http.StatusUnauthorized {
			h.fail("userinfo doesn't decide: %v", answer)
		}
		return outcome{opened: answer.Status == http.StatusOK, answer: answer}
	}
	h.keepArtefact(a)
	return p
}
