//go:build e2e || race

package models

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// door is a way in.
type door struct {
	name  string
	kinds []string // the kinds of credential that it takes
	// begin gives the right password, or says that it was checked.
	begin func(h *history, v visitor) prompt

	asksDirectory    bool // the directory says whose name was typed
	beginsSignIn     bool // begin takes one of the account's places for sign-ins
	sendsText        bool // begin sends a code to the account's phone
	offersEnrolment  bool // with enrol_with_password
	addsFirstPasskey bool // with passkey_required, it takes a code from a person who has no passkey
	demandsPasskey   bool
	isForChanges     bool // it signs nobody in, and takes only the account's own name
}

// visitor is who comes to a door.
type visitor struct {
	name    string
	browser *site.Browser
}

// prompt is a door that waits for the second factor.
type prompt struct {
	answer func(c *credential) entry
	cancel func() // nil if the person can only walk away
}

// entry is the outcome of an answer to a prompt.
type entry struct {
	outcome
	page   *site.Page        // the portal's last one; nil at other doors
	stepUp string            // the sign-in of a step-up; empty at other doors
	keep   func(*credential) // keeps what the door has given as an artefact; nil if it gives nothing
}

var pageKinds = append([]string{wire.KindBrowser, wire.KindTemporaryPass}, factorKinds...)

var (
	portalDoor = &door{
		name:             "My account",
		kinds:            pageKinds,
		begin:            beginAtPortal,
		asksDirectory:    true,
		beginsSignIn:     true,
		offersEnrolment:  true,
		addsFirstPasskey: true,
	}
	oidcDoor = &door{
		name:          "OpenID Connect",
		kinds:         pageKinds,
		begin:         beginAtOIDC,
		asksDirectory: true,
		beginsSignIn:  true,
	}
	ssoDoor = &door{
		name:            "an ordinary OpenID client",
		kinds:           pageKinds,
		begin:           beginAtOrdinaryClient,
		asksDirectory:   true,
		beginsSignIn:    true,
		offersEnrolment: true,
	}
	vpnDoor = &door{
		name:          "RADIUS with a challenge",
		kinds:         typedKinds,
		begin:         beginAtVPN,
		asksDirectory: true,
		beginsSignIn:  true,
		sendsText:     true,
	}
	wifiDoor = &door{
		name:          "RADIUS with one field",
		kinds:         []string{wire.KindAuthenticator, wire.KindBackupCodes, wire.KindTemporaryPass, wire.KindAppPassword, wire.KindDevice},
		begin:         beginAtWiFi,
		asksDirectory: true,
	}
	pluginDoor = &door{
		name:         "privacyIDEA",
		kinds:        typedKinds,
		begin:        beginAtPlugin,
		beginsSignIn: true,
		sendsText:    true,
	}
	stepUpDoor = &door{
		name:         "a front-end's step-up, through the agent",
		kinds:        []string{wire.KindAuthenticator, wire.KindBackupCodes, wire.KindTemporaryPass, wire.KindDevice},
		begin:        beginStepUp,
		beginsSignIn: true,
		isForChanges: true,
	}
)

// doors has the cheapest first: see findCheapestDoor.
var doors = []*door{wifiDoor, oidcDoor, portalDoor, ssoDoor, vpnDoor, pluginDoor, stepUpDoor}

func findCheapestDoor(kind string) *door {
	return doors[slices.IndexFunc(doors, func(d *door) bool { return slices.Contains(d.kinds, kind) })]
}

func beginAtPortal(h *history, v visitor) prompt {
	first := v.browser.EnterPassword(v.name)
	if site.IsEnrolment(first) {
		h.fail("the password alone gets %q an enrolment: %v", v.name, first)
	}
	answer := func(c *credential) entry {
		last := h.answerStep(first, c)
		keep := func(c *credential) { h.keepSession(v.browser, h.oracle.addProof(c, site.SessionLife)) }
		return entry{outcome: h.judgePage(last, last.Name() == "account"), page: last, keep: keep}
	}
	return prompt{answer: answer, cancel: first.CancelSignIn}
}

func beginAtOIDC(h *history, v visitor) prompt {
	first := v.browser.OpenPrompt(v.name)
	if site.IsEnrolment(first) {
		h.fail("an OpenID request gets %q an enrolment: %v", v.name, first)
	}
	answer := func(c *credential) entry {
		last := h.answerStep(first, c)
		code := last.ReadRedirect().Get("code")
		keep := func(c *credential) { h.keepAuthorisationCode(code, c) }
		return entry{outcome: h.judgePage(last, code != ""), page: last, keep: keep}
	}
	return prompt{answer: answer, cancel: first.CancelSignIn}
}

// judgePage takes no fault and no rate limit for a refusal: they say nothing about what was tried.
func (h *history) judgePage(p *site.Page, opened bool) outcome {
	h.t.Helper()
	if p.Status >= http.StatusInternalServerError || p.Status == http.StatusTooManyRequests {
		h.fail("the portal doesn't decide: %v", p)
	}
	return outcome{opened: opened, answer: p}
}

func beginAtVPN(h *history, v visitor) prompt {
	began := h.site.Clock.Now()
	first := h.site.BeginVPN(v.name)
	return prompt{answer: func(c *credential) entry {
		last := first
		if wantsTextOnRequest(c, first.Message) {
			last = first.EnterCode("sms")
		}
		if last.IsChallenge() {
			last = last.EnterCode(kinds[c.kind].readSecret(h, c, began))
		}
		return entry{outcome: outcome{opened: last.IsAccept(), answer: last}}
	}}
}

func beginAtWiFi(h *history, v visitor) prompt {
	return prompt{answer: func(c *credential) entry {
		text := kinds[c.kind].readSecret(h, c, time.Time{})
		if c.kind != wire.KindAppPassword {
			text = rig.Password + "," + text
		}
		reply := h.site.JoinWiFi(v.name, text)
		return entry{outcome: outcome{opened: reply.IsAccept(), answer: reply}}
	}}
}

func beginAtPlugin(h *history, v visitor) prompt {
	began := h.site.Clock.Now()
	first := h.site.BeginPlugin(v.name)
	return prompt{answer: func(c *credential) entry {
		last := first
		if wantsTextOnRequest(c, first.Detail.Message) {
			last = first.EnterCode("sms")
		}
		if last.IsChallenge() {
			last = last.EnterCode(kinds[c.kind].readSecret(h, c, began))
		}
		if last.IsChallenge() { // in the place of one that has expired
			h.recordBegin(true)
			h.oracle.leaveSignInOpen()
		}
		return entry{outcome: outcome{opened: last.IsAccept(), answer: last}}
	}}
}

func beginStepUp(h *history, v visitor) prompt {
	ctx := h.t.Context()
	signIn, err := h.site.Frontend.BeginSignIn(ctx, v.name, wire.NewSignIn{Purpose: wire.PurposeChange})
	if err != nil {
		refusal := h.judgeCall(nil, err)
		return prompt{answer: func(*credential) entry { return entry{outcome: refusal} }}
	}
	answer := func(c *credential) entry {
		verification, _ := typed.ParseProof(kinds[c.kind].readSecret(h, c, time.Time{}))
		verification.SignIn = signIn.ID
		got := h.judgeCall(h.site.VerifyThroughAgent(v.name, verification))
		return entry{outcome: got, stepUp: signIn.ID, keep: func(c *credential) { h.keepStepUp(signIn.ID, c) }}
	}
	return prompt{answer: answer, cancel: func() { _ = h.site.Frontend.CancelSignIn(ctx, v.name, signIn.ID) }}
}

// judgeCall takes a problem for a refusal only if the cluster has decided about the person.
func (h *history) judgeCall(answer *wire.Answer, err error) outcome {
	h.t.Helper()
	if err != nil && !client.IsRejection(err) {
		h.fail("the cluster doesn't decide: %v", err)
	}
	if err != nil {
		return outcome{answer: plainText(err.Error())}
	}
	return outcome{opened: answer.Outcome == wire.Accepted || answer.Outcome == wire.Done, answer: plainText(answer.Outcome)}
}

type plainText string

func (t plainText) String() string { return fmt.Sprintf("%q", string(t)) }
