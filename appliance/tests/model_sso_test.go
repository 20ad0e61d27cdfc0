package tests

import (
	"net/http"
	"time"
)

const (
	ssoSessionLife  = 10 * time.Hour
	accessTokenLife = 5 * time.Minute
	// ssoArtefactSteps is for how many steps a session or an access token is tried.
	ssoArtefactSteps = 4
)

func beginAtOrdinaryClient(h *history, v visitor) prompt {
	first := v.browser.authorise(chatClient).enterSSOPassword(v.name)
	if isEnrolment(first) {
		h.fail("the password alone gets %q an enrolment: %v", v.name, first)
	}
	answer := func(c *credential) entry {
		last := h.answerStep(first, c)
		keep := func(c *credential) {
			access := h.keepAccessToken(last, c)
			h.keepSSOSession(v.browser, c, access)
		}
		return entry{outcome: h.judgePage(last, last.readRedirect().Has("code")), page: last, keep: keep}
	}
	return prompt{answer: answer, cancel: first.cancelSignIn}
}

// keepSSOSession copies the browser's cookies as they are now. Some sessions end at once, and with them their access token.
func (h *history) keepSSOSession(b *browser, c *credential, access *proof) {
	p, copied, lastStep := h.oracle.addProof(c, ssoSessionLife), b.clone(), h.stepCount+ssoArtefactSteps
	if h.isOneIn(4) {
		b.clone().logOut()
		p.end("the person has signed out")
	} else if h.isOneIn(4) {
		newest := h.site.readAccount(person).DistinctSessions()[0]
		h.site.requireDone(h.site.frontend.EndSession(h.site.t.Context(), person, newest.ID))
		p.end("staff have ended the session")
	}
	access.end(p.endReason)
	a := &artefact{name: "the single sign-on of " + c.name, asksDirectory: true}
	a.expect = func() expectation {
		return stricter(h.oracle.expectPerson(), h.oracle.expectProof(p))
	}
	a.try = func() outcome {
		a.isRetired = h.stepCount >= lastStep
		return outcome{opened: copied.clone().hasSSOSession(chatClient), answer: plainText("that to prompt=none")}
	}
	h.keepArtefact(a)
}

// keepAccessToken redeems the code with which the page leads back. Some clients redeem it twice.
func (h *history) keepAccessToken(last *page, c *credential) *proof {
	p, lastStep := h.oracle.addProof(c, accessTokenLife), h.stepCount+ssoArtefactSteps
	got := last.requireTokens(chatClient)
	if got.claims["sub"] != h.site.directory.ID(person) || got.claims["strongroom_account"] != person {
		h.fail("the ID token has %v", got.claims)
	}
	if h.isOneIn(4) {
		h.site.requestTokens(chatClient, last.readRedirect().Get("code"))
		p.end("its code was used twice")
	}
	a := &artefact{name: "the access token of " + c.name, asksDirectory: true}
	a.expect = func() expectation { return stricter(h.oracle.expectPerson(), h.oracle.expectProof(p)) }
	a.try = func() outcome {
		a.isRetired = h.stepCount >= lastStep
		answer := h.site.askUserinfo(got.access)
		if answer.status != http.StatusOK && answer.status != http.StatusUnauthorized {
			h.fail("userinfo doesn't decide: %v", answer)
		}
		return outcome{opened: answer.status == http.StatusOK, answer: answer}
	}
	h.keepArtefact(a)
	return p
}
