//go:build e2e || race

package models

import (
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// Waits of the manual, with the default policy.
const (
	undoLife      = 14 * site.Day
	recoveryWait  = 14 * site.Day
	recoveryPause = 7 * site.Day
)

// expectOwnDevice is about a device that signs its own sign-in. It counts where a trusted browser would.
func (o *oracle) expectOwnDevice(d *door, c *credential) expectation {
	if o.passkeyRequired {
		return expectRefusal("the policy requires a passkey")
	}
	return o.expectSignIn(d, c)
}

// checkOwnDevice has one of the devices that the person ever had sign in on itself.
func checkOwnDevice(h *history) {
	devices := site.Filter(h.oracle.credentials, func(c *credential) bool { return c.device != nil })
	if d := pick(h, []*door{portalDoor, oidcDoor}); len(devices) > 0 && h.canVisit(d) {
		h.signInOnDevice(d, pick(h, devices))
	}
}

func (h *history) signInOnDevice(d *door, c *credential) {
	own := site.OwnApp{TrustedDevice: c.device, Browser: c.deviceBrowser}
	own.Browser.Restart()
	var first *site.Page
	if d == portalDoor {
		first = own.Browser.EnterPassword(person)
	} else {
		first = own.Browser.OpenPrompt(person)
	}
	last := own.SignIfAsked(first)
	opened := last.Name() == "account" || last.ReadRedirect().Has("code")
	h.compare("the signature of "+c.name+" at "+d.name, h.oracle.expectOwnDevice(d, c), h.judgePage(last, opened))
	last.CancelSignIn()
	if opened && d == portalDoor && h.isOneIn(3) {
		h.keepSession(own.Browser, h.oracle.addProof(c, site.SessionLife))
	}
}

// protectionLink is the link that turns protection off. It ends with the account.
type protectionLink struct {
	life              *lifetime
	isUsed, isInDoubt bool
}

func canTurnOnProtection(h *history) bool {
	hasPhone := slices.ContainsFunc(h.listActiveCredentials(), func(c *credential) bool { return c.kind == wire.KindPhone })
	return h.oracle.account.protectionLink == nil && h.oracle.allowsCodes() && hasPhone && hasWorkingDevice(h)
}

func turnOnProtection(h *history) {
	s := h.openAnySession()
	link := h.signIfAsked(&s, s.ChangeAccount(site.Fields{"do": "protection-on"})).
		RequireText("protection is on").ReadElement("code", "undo-link")
	state := &protectionLink{life: h.oracle.startLifetime(undoLife)}
	h.oracle.account.protectionLink = state
	h.keepArtefact(&artefact{
		name:      "the link that turns protection off",
		worksOnce: true,
		expect:    func() expectation { return h.oracle.expectProtectionLink(state) },
		try: func() outcome {
			answer := h.site.NewBrowser().OpenLink(link)
			if answer.Shows("protection is off") {
				state.isUsed, h.oracle.account.protectionLink = true, nil
			}
			return h.judgePage(answer, answer.Shows("protection is off"))
		},
	})
}

func (o *oracle) expectProtectionLink(l *protectionLink) expectation {
	switch {
	case l.isUsed:
		return expectRefusal("it was used before")
	case l != o.account.protectionLink:
		return expectRefusal("the account was erased")
	case l.life.isOver():
		return expectRefusal("its two weeks are over")
	case l.isInDoubt || !l.life.isSurelyRunning() || o.account.isSuspended || o.account.isKeysOnly:
		return expectEither
	}
	return expectOpening
}

// doubtProtectionLink is for events of which the manual doesn't say what they do to protection.
func (o *oracle) doubtProtectionLink() {
	if o.account.protectionLink != nil {
		o.account.protectionLink.isInDoubt = true
	}
}

func canRecover(h *history) bool {
	return isAccountActive(h) && h.oracle.allowsCodes() && !h.oracle.noWebDevices && len(h.listSigners()) > 0
}

// StartRecovery first lets the pause after any earlier one pass. The checks after each step sign in, which stops a
// recovery. So one step has all of it.
func (h *history) startRecovery() (link string) {
	h.passTime(recoveryPause + time.Hour)
	return h.site.NewBrowser().StartRecovery(person, rig.Password).ReadRecoveryLink()
}

func recoverAccount(h *history) {
	link := h.startRecovery()
	h.passTime(recoveryWait + time.Hour)
	own, answer := h.site.FinishRecovery(link, rig.Password)
	h.compare("the link of a recovery that is ready", expectOpening, outcome{opened: answer.Binding != nil, answer: answer})
	h.oracle.completeRecovery()
	h.wrongCodes = 0
	h.addCredential(&credential{kind: wire.KindDevice, device: own.TrustedDevice, app: own.Offline, deviceBrowser: own.Browser})
	h.keepRecoveryLink(link, "it was used before")
}

// completeRecovery leaves only the phones. The manual says nothing of the proofs that they gave.
func (o *oracle) completeRecovery() {
	const reason = "the account was recovered"
	o.endEnrolments(reason)
	o.doubtProtectionLink()
	for _, c := range o.listLiving() {
		if c.kind != wire.KindPhone {
			o.endCredential(c, reason)
		}
	}
	for _, p := range o.proofs {
		p.isInDoubt = true
		if p.credential == nil {
			p.end(reason)
		}
	}
}

// stopRecovery is an owner who stops a stranger's recovery: on a device, or by signing in.
func stopRecovery(h *history) {
	link := h.startRecovery()
	if devices := h.listWorkingDevices(); len(devices) > 0 && h.isOneIn(2) {
		c := pick(h, devices)
		h.site.RequireProblem(site.OwnApp{TrustedDevice: c.device, Browser: c.deviceBrowser}.DecideRecovery(wire.Cancel), "")
	} else {
		h.openAnySession()
	}
	h.passTime(recoveryWait + time.Hour)
	h.keepRecoveryLink(link, "the owner has stopped it")
}

// keepRecoveryLink keeps a link that has ended, with the password.
func (h *history) keepRecoveryLink(link, endReason string) {
	a := &artefact{name: "the link of a recovery"}
	a.expect = func() expectation { return expectRefusal(endReason) }
	a.try = func() outcome {
		a.isRetired = h.isOneIn(4)
		_, answer := h.site.FinishRecovery(link, rig.Password)
		return outcome{opened: answer.Binding != nil, answer: answer}
	}
	h.keepArtefact(a)
}
