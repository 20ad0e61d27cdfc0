//go:build e2e || race

package models

import (
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// readDeviceCode mostly chooses Allow for the sign-in that waits. Otherwise, and if that is refused, it returns an offline code.
func readDeviceCode(h *history, c *credential, began time.Time) string {
	if h.waitingSignIn == nil || h.isOneIn(3) {
		return readAppCode(h, c, began)
	}
	if code := c.device.Allow(h.waitingSignIn); code != "" {
		if why := h.oracle.explainDeadDevice(c); why != "" {
			h.fail("%s gets a code for Allow, although %s", c.name, why)
		}
		return code
	}
	if h.isSignInSurelyOpen && h.oracle.explainDeadDevice(c) == "" {
		h.fail("%s can't allow a sign-in that has just begun", c.name)
	}
	return readAppCode(h, c, began)
}

// explainDeadDevice is empty if a device can decide sign-ins.
func (o *oracle) explainDeadDevice(c *credential) string {
	switch {
	case c.endReason != "":
		return c.endReason
	case o.account.isSuspended || c.isSuspended:
		return "it or the account is suspended"
	case o.account.isKeysOnly:
		return "the account is keys only"
	case o.noWebDevices:
		return "the policy refuses web devices"
	}
	return ""
}

// showSignInToDevice lets the device that answers a prompt find the sign-in that the prompt has begun.
func (h *history) showSignInToDevice(p prompt, began time.Time) prompt {
	signIn, step := h.site.FindNewestSignIn(person, began), h.stepCount
	answer := p.answer
	p.answer = func(c *credential) entry {
		h.waitingSignIn, h.isSignInSurelyOpen = signIn, step == h.stepCount
		defer func() { h.waitingSignIn = nil }()
		return answer(c)
	}
	return p
}

// wantsTextOnRequest reports that the person has to type the word for a text message, because the account has a device.
func wantsTextOnRequest(c *credential, promptText string) bool {
	return c.kind == wire.KindPhone && strings.Contains(promptText, "type sms")
}

func canAddDevice(h *history) bool {
	return canAdd(wire.KindDevice, 1)(h) && !h.oracle.noWebDevices
}

func addDevice(h *history) {
	s := h.openAnySession()
	added := h.signIfAsked(&s, s.ChangeAccount(site.Fields{"do": "add-device"})).ScanDeviceCode()
	added.SetPush(!h.isOneIn(3))
	h.addCredential(&credential{
		kind: wire.KindDevice, device: added, app: added.Offline, deviceBrowser: added.OpenInBrowser().Browser,
	})
}

func hasDevice(h *history) bool { return len(h.oracle.listLiving(wire.KindDevice)) > 0 }

// changePush ends nothing, so the oracle isn't told.
func changePush(h *history) {
	c := pick(h, h.oracle.listLiving(wire.KindDevice))
	c.device.SetPush(false)
	c.device.SetPush(h.isOneIn(2))
}

func (h *history) listWorkingDevices() []*credential {
	return site.Filter(h.oracle.listWorking(vpnDoor), func(c *credential) bool { return c.kind == wire.KindDevice })
}

func hasWorkingDevice(h *history) bool { return len(h.listWorkingDevices()) > 0 }

// denySignIn tries a right code after Don't Allow.
func denySignIn(h *history) {
	c := pick(h, h.listWorkingDevices())
	v := visit{door: pick(h, site.Filter(doors, func(d *door) bool { return d.beginsSignIn })), spelling: ownSpelling}
	h.note("at %s", v.door.name)
	h.makeRoomForWrongCode(c)
	began := h.site.Clock.Now()
	waiting := h.beginVisit(v)
	if signIn := h.site.FindNewestSignIn(person, began); signIn == nil || !c.device.Deny(signIn) {
		h.fail("%s can't deny the sign-in %+v", c.name, signIn)
	}
	h.compare("an offline code of "+c.name, expectRefusal("the sign-in was denied"), waiting.answer(c).outcome)
	h.recordUse(c, false)
}

func (h *history) listLosableDevices() []*credential {
	return site.Filter(h.listRemovable(), func(c *credential) bool { return c.kind == wire.KindDevice })
}

func canLoseDevice(h *history) bool { return len(h.listLosableDevices()) > 0 }

func loseDevice(h *history) {
	c := pick(h, h.listLosableDevices())
	h.site.RequireDone(h.site.Frontend.ChangeCredential(h.t.Context(),
		person, c.id, wire.CredentialChange{State: wire.StateLost}))

	reason := c.name + " was reported lost"
	open := site.Filter(h.oracle.proofs, func(p *proof) bool { return p.credential == nil && p.endReason == "" })
	h.oracle.endProofsAndTheirSeeds(reason)
	for _, signIn := range open { // another factor can still finish them
		signIn.endReason = ""
	}
	for _, ended := range append(h.oracle.listLiving(wire.KindBrowser, wire.KindAppPassword), c) {
		h.oracle.endCredential(ended, reason)
	}
}

func canRefuseWebDevices(h *history) bool { return hasDevice(h) && !h.oracle.noWebDevices }

func areWebDevicesRefused(h *history) bool { return h.oracle.noWebDevices }

// toggleWebDevices ends the proofs of devices. A prompt offers only what the policy allowed when it began.
func toggleWebDevices(h *history) {
	h.oracle.noWebDevices = !h.oracle.noWebDevices
	h.site.ChangePolicy(func(p *wire.Policy) { p.NoWebDevices = h.oracle.noWebDevices })
	h.oracle.doubtOpenSignIns()
	for _, c := range h.oracle.listLiving(wire.KindDevice) {
		h.oracle.endProofsOf(c, "the policy has refused web devices since")
	}
}
