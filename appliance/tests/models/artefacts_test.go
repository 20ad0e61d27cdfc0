//go:build e2e || race

package models

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// artefact is something that a browser, a mailbox or a client keeps, and that might open a door later. Each function keep… in
// this file makes one kind of them.
type artefact struct {
	name   string
	expect func() expectation
	// try uses it, and tells the oracle what that has changed.
	try func() outcome
	// worksOnce says that only an action tries it while it may work. Otherwise, it would never live to see an event.
	worksOnce bool
	// credential is needed to use it; nil if none is.
	credential *credential
	// asksDirectory says that it stops working while the person has left.
	asksDirectory bool
	// isRetired says that it isn't tried any more. It is set with the first try after its end, if a try is costly.
	isRetired bool
}

func (h *history) keepArtefact(a *artefact) *artefact {
	a.name = fmt.Sprintf("%s (from step %d)", a.name, h.stepCount)
	h.artefacts = append(h.artefacts, a)
	return a
}

func (h *history) tryArtefact(a *artefact) {
	h.t.Helper()
	if a.credential != nil && !h.makeRoomForWrongCode(a.credential) {
		return
	}
	want := a.expect()
	h.compare(a.name, want, a.try())
}

// listUnusedArtefacts returns those that work once, and may still do so.
func (h *history) listUnusedArtefacts() []*artefact {
	return site.Filter(h.artefacts, func(a *artefact) bool {
		return a.worksOnce && !a.isRetired && a.expect().verdict != mustRefuse
	})
}

// keepSession copies the browser's cookies as they are now.
func (h *history) keepSession(b *site.Browser, p *proof) {
	copied := b.Clone()
	h.keepArtefact(&artefact{
		name:          "the session of " + p.credential.name,
		asksDirectory: true,
		expect:        func() expectation { return stricter(h.oracle.expectPerson(), h.oracle.expectProof(p)) },
		try: func() outcome {
			home := copied.Clone().Get("/") // the portal deletes the cookie of a session that has ended
			return h.judgePage(home, home.Name() == "account")
		},
	})
}

const (
	// authorisationCodeLife goes by the portal's clock, so it leaves the code a minute to spare. ticketLife goes by the node's.
	authorisationCodeLife = time.Minute
	ticketLife            = time.Hour
)

func (h *history) keepAuthorisationCode(code string, c *credential) {
	p := h.oracle.addProof(c, ticketLife)
	issued := time.Now()
	a := h.keepArtefact(&artefact{
		name:      "the authorisation code of " + c.name,
		worksOnce: true,
		expect: func() expectation {
			if time.Since(issued) > authorisationCodeLife {
				return stricter(h.oracle.expectProof(p), expectEither)
			}
			return h.oracle.expectProof(p)
		},
		try: func() outcome {
			token := h.site.RedeemCode(code)
			if token == nil {
				return outcome{answer: plainText("invalid_grant")}
			}
			if token.Account != person {
				h.fail("the ID token is for the account %q", token.Account)
			}
			p.end("it was redeemed before")
			return outcome{opened: true, answer: plainText("an ID token")}
		},
	})
	if h.isOneIn(2) {
		h.tryArtefact(a)
	}
}

// keepStepUp keeps a sign-in with which a front-end can make backup codes.
func (h *history) keepStepUp(signIn string, c *credential) {
	p := h.oracle.addProof(c, site.SignInLife)
	p.isInDoubt = true // a finished sign-in gives its place to a new one
	a := &artefact{name: "the step-up of " + c.name, worksOnce: true}
	a.expect = func() expectation { return h.oracle.expectOpenSignIn(p) }
	a.try = func() outcome {
		a.isRetired = p.life.isOver()
		ctx := client.WithStepUp(h.t.Context(), signIn)
		answer, err := h.site.Frontend.AddCredential(ctx, person, wire.NewCredential{BackupCodes: true})
		got := h.judgeCall(answer, err)
		if got.opened && p.endReason == "" {
			h.addBackupCodes(strings.Fields(answer.Issued.BackupCodes.Reveal()))
			h.oracle.spareProofAtHand(p)
		}
		return got
	}
	h.keepArtefact(a)
}

// keepPrompt begins a visit, and leaves it waiting for its credential.
func (h *history) keepPrompt(v visit) {
	p := h.oracle.addProof(nil, site.SignInLife)
	waiting := h.beginVisit(v)
	h.oracle.leaveSignInOpen()
	a := &artefact{name: "the open prompt for " + v.String(), worksOnce: true, credential: v.credential}
	a.expect = func() expectation { return stricter(h.oracle.expectOpenSignIn(p), h.oracle.expectVisit(v)) }
	a.try = func() outcome {
		a.isRetired = p.life.isOver()
		got := waiting.answer(v.credential)
		h.recordUse(v.credential, got.opened)
		p.isInDoubt = true
		if got.opened {
			p.end("it was finished before")
			if got.keep != nil {
				got.keep(v.credential)
			}
		}
		return got.outcome
	}
	h.keepArtefact(a)
}

// keepInvitation keeps the link. The actions that enrol are the ones that use it.
func (h *history) keepInvitation(i *invitation) {
	h.keepArtefact(&artefact{
		name:          "the link of an invitation",
		asksDirectory: true,
		expect:        func() expectation { return stricter(h.oracle.expectPerson(), h.oracle.expectInvitation(i)) },
		try: func() outcome {
			var answer *site.Page
			if h.oracle.expectInvitation(i).verdict == mustRefuse && h.isOneIn(2) {
				answer = h.site.NewBrowser().OpenLink(i.link)
			} else {
				answer = h.site.NewBrowser().OpenLinkForPasskey(i.link) // which changes nothing until a key is made
			}
			if site.IsEnrolment(answer) {
				h.oracle.leaveSignInOpen()
			}
			return h.judgePage(answer, site.IsEnrolment(answer))
		},
	})
}

// keepVeto keeps the link with which the owner stops a reset.
func (h *history) keepVeto(link string, i *invitation) {
	h.keepArtefact(&artefact{
		name:      "the link of a veto",
		worksOnce: true,
		expect: func() expectation {
			if i.endReason != "" {
				return expectRefusal(i.endReason)
			}
			return expectOpening
		},
		try: func() outcome {
			answer := h.site.NewBrowser().OpenLink(link)
			stopped := answer.Shows("It is stopped")
			if stopped {
				h.oracle.endInvitation("the owner has stopped the reset")
			}
			return h.judgePage(answer, stopped)
		},
	})
}

// keepQRCode keeps the page that has shown a seed, and that asks for its first code.
func (h *history) keepQRCode(qrCode *site.Page, c *credential) *artefact {
	a := &artefact{name: "the page with the QR code of " + c.name, worksOnce: true, credential: c}
	a.expect = func() expectation { return h.oracle.expectFirstCode(c) }
	var firstCodes []string
	a.try = func() outcome {
		a.isRetired = c.endReason != "" // the seed itself is still tried
		if !c.isUnconfirmed && qrCode.Reload().Name() == "enrol" {
			h.fail("the browser's history shows the seed of %s, which is in use", c.name)
		}
		answer := qrCode.Submit("/enrol", site.Fields{"code": readAppCode(h, c, time.Time{})})
		confirmed := answer.Name() == "backup-codes"
		if confirmed && !c.isUnconfirmed && slices.Equal(answer.ReadBackupCodes(), firstCodes) {
			return h.judgePage(answer, false) // as after a double click, it is the page of the first answer
		}
		if confirmed {
			firstCodes = answer.ReadBackupCodes()
		}

		h.recordUse(c, confirmed)
		h.addBackupCodes(answer.ReadBackupCodes())
		if !confirmed && c.isUnconfirmed {
			h.oracle.leaveSignInOpen()
		}
		return h.judgePage(answer, confirmed)
	}
	return h.keepArtefact(a)
}

func (h *history) keepUsedBackupCode(code string) {
	if !h.isOneIn(4) {
		return
	}
	h.keepArtefact(&artefact{
		name:   "a backup code",
		expect: func() expectation { return expectRefusal("it was used before") },
		try: func() outcome {
			reply := h.site.JoinWiFi(person, rig.Password+","+code)
			return outcome{opened: reply.IsAccept(), answer: reply}
		},
	})
}
