package tests

import (
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
)

// deskOrigin is in the policy's officer_origins. Nothing is served there.
const deskOrigin = "https://desk.localhost"

// payrollDoor isn't among doors, because it asks nothing of a person without a passkey.
var payrollDoor = &door{
	name:            "a client with require_passkey",
	kinds:           []string{wire.KindPasskey},
	begin:           beginAtPayroll,
	asksDirectory:   true,
	beginsSignIn:    true,
	offersEnrolment: true,
	demandsPasskey:  true,
}

func beginAtPayroll(h *history, v visitor) prompt {
	first := v.browser.authorise(payrollClient).enterSSOPassword(v.name)
	answer := func(c *credential) entry {
		last := h.answerStep(first, c)
		return entry{outcome: h.judgePage(last, last.readRedirect().Has("code"))}
	}
	return prompt{answer: answer, cancel: first.cancelSignIn}
}

func checkDemandForPasskey(h *history) {
	if passkeys := h.oracle.listLiving(wire.KindPasskey); len(passkeys) > 0 {
		h.tryVisit(visit{door: payrollDoor, spelling: ownSpelling, credential: pick(h, passkeys)})
	}
}

// weighNewPasskey makes a passkey worth what has added it.
func (o *oracle) weighNewPasskey(key *passkeytest.Key, signer *credential) *credential {
	c := &credential{kind: wire.KindPasskey, passkey: key, wait: signer.wait}
	if signer.kind != wire.KindPasskey {
		c.wait = o.startLifetime(passkeyWait)
	}
	c.olderPasskeys = filter(o.listLiving(wire.KindPasskey), func(older *credential) bool { return !older.isWaiting() })
	return c
}

func (c *credential) isWaiting() bool { return c.wait != nil && !c.wait.isOver() }

func (c *credential) isWaitingBesideOlderPasskey() bool {
	return c.isWaiting() && slices.ContainsFunc(c.olderPasskeys, (*credential).isFactor)
}

func (o *oracle) doubtProofsOf(c *credential) {
	for _, p := range o.proofs {
		p.isInDoubt = p.isInDoubt || p.credential == c
	}
}

func hasWorkingPasskey(h *history) bool { return len(h.listWorkingPasskeys()) > 0 }

func bringAnswerFromDesk(h *history) {
	step := h.site.newBrowser().enterPassword(person)
	last := step.answerFromOrigin("/step/passkey", pick(h, h.listWorkingPasskeys()).passkey, deskOrigin)
	h.compare("a passkey's answer", expectRefusal("it was made at the help desk"), h.judgePage(last, last.name() == "account"))
	step.cancelSignIn()
}

// reportNewPassword leaves the directory alone, like one that doesn't date its passwords.
func reportNewPassword(h *history) {
	const reason = "the password was changed"
	h.site.requireDone(h.site.frontend.ChangePassword(h.t.Context(), person, wire.PasswordChange{}))
	h.oracle.endAllProofs(reason)
	for _, c := range h.oracle.listLiving(wire.KindAppPassword) {
		h.oracle.endCredential(c, reason)
	}
}

func endAllSessions(h *history) {
	h.site.requireDone(h.site.frontend.EndSession(h.t.Context(), person, wire.AllSessions))
	for _, c := range h.oracle.listLiving(wire.KindBrowser) {
		h.oracle.endCredential(c, "all sessions were ended")
	}
	h.oracle.endAllProofs("all sessions were ended")
}

func (h *history) listWorkingPasses() []*credential {
	return filter(h.oracle.listWorking(portalDoor), func(c *credential) bool { return c.kind == wire.KindTemporaryPass })
}

func canSuspendWithPass(h *history) bool {
	return len(h.listWorkingPasses()) > 0 && len(h.listSigners()) > 0
}

func suspendWithPass(h *history) {
	c := pick(h, h.listSigners())
	last := h.openSession(h.listWorkingPasses()[0]).changeAccount(fields{"do": "suspend", "id": c.id})
	h.compare("the suspension of "+c.name, expectRefusal("a pass only signs in"), h.judgePage(last, last.shows("It is suspended")))
	last.cancelSignIn()
}

// tightenPolicyBriefly leaves no time for a try in between, which might be what ends a proof.
func tightenPolicyBriefly(h *history) {
	if h.isOneIn(2) {
		requirePasskeys(h)
		stopRequiringPasskeys(h)
		return
	}
	h.note("no_browser_trust")
	h.site.tightenPolicyBriefly(func(p *wire.Policy) { p.NoBrowserTrust = true })
	for _, c := range h.oracle.listLiving(wire.KindBrowser, wire.KindDevice) {
		h.oracle.endProofsOf(c, "the policy has refused trusted browsers since")
	}
}

func (o *oracle) forgetTheft() {
	o.account.isTheftReported = false
	for _, c := range o.credentials {
		c.isAddedAfterTheft = false
	}
}

func canAddAfterTheft(h *history) bool {
	return h.oracle.account.isTheftReported && canAdd(wire.KindAuthenticator, 3)(h)
}

func addAppAndReset(h *history) {
	addApp(h)
	if canConfirmSeed(h) {
		confirmSeed(h)
	}
	resetCredential(h)
}

func approveOwnReset(h *history) {
	got := h.judgeCall(&wire.Answer{Outcome: wire.Done}, h.site.approveAsNewOfficer(person, person))
	h.compare("an officer's approval", expectRefusal("the account has their name"), got)
}
