//go:build e2e || race

package models

import (
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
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
	first := v.browser.Authorise(site.PayrollClient).EnterSSOPassword(v.name)
	answer := func(c *credential) entry {
		last := h.answerStep(first, c)
		return entry{outcome: h.judgePage(last, last.ReadRedirect().Has("code"))}
	}
	return prompt{answer: answer, cancel: first.CancelSignIn}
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
		c.wait = o.startLifetime(site.PasskeyWait)
	}
	c.olderPasskeys = site.Filter(o.listLiving(wire.KindPasskey), func(older *credential) bool { return !older.isWaiting() })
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
	step := h.site.NewBrowser().EnterPassword(person)
	last := step.AnswerFromOrigin("/step/passkey", pick(h, h.listWorkingPasskeys()).passkey, deskOrigin)
	h.compare("a passkey's answer", expectRefusal("it was made at the help desk"), h.judgePage(last, last.Name() == "account"))
	step.CancelSignIn()
}

// reportNewPassword leaves the directory alone, like one that doesn't date its passwords.
func reportNewPassword(h *history) {
	const reason = "the password was changed"
	// The oracle doesn't count the history's wrong codes towards a warning, so the account has to tell of one.
	if watch := h.site.ReadAccount(person).PasswordWatch; h.oracle.account.isAtRisk || watch != nil && watch.AtRisk {
		h.oracle.account.isAtRisk = false
		h.oracle.endProofsAndTheirSeeds(reason)
		for _, c := range h.oracle.listLiving(wire.KindBrowser) {
			h.oracle.endCredential(c, reason+" while the account was at risk")
		}
	}

	h.site.RequireDone(h.site.Frontend.ChangePassword(h.t.Context(), person, wire.PasswordChange{}))
	h.oracle.endAllProofs(reason)
	for _, c := range h.oracle.listLiving(wire.KindAppPassword) {
		h.oracle.endCredential(c, reason)
	}
}

func endAllSessions(h *history) {
	h.site.RequireDone(h.site.Frontend.EndSession(h.t.Context(), person, wire.AllSessions))
	for _, c := range h.oracle.listLiving(wire.KindBrowser) {
		h.oracle.endCredential(c, "all sessions were ended")
	}
	h.oracle.endAllProofs("all sessions were ended")
}

func (h *history) listWorkingPasses() []*credential {
	return site.Filter(h.oracle.listWorking(portalDoor), func(c *credential) bool { return c.kind == wire.KindTemporaryPass })
}

func canSuspendWithPass(h *history) bool {
	return len(h.listWorkingPasses()) > 0 && len(h.listSigners()) > 0
}

func suspendWithPass(h *history) {
	c := pick(h, h.listSigners())
	last := h.openSession(h.listWorkingPasses()[0]).ChangeAccount(site.Fields{"do": "suspend", "id": c.id})
	h.compare("the suspension of "+c.name, expectRefusal("a pass only signs in"),
		h.judgePage(last, last.Shows("It is suspended")))
	last.CancelSignIn()
}

// TightenPolicyBriefly leaves no time for a try in between, which might be what ends a proof.
func tightenPolicyBriefly(h *history) {
	if h.isOneIn(2) {
		requirePasskeys(h)
		stopRequiringPasskeys(h)
		return
	}
	h.note("no_browser_trust")
	h.site.TightenPolicyBriefly(func(p *wire.Policy) { p.NoBrowserTrust = true })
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
	got := h.judgeCall(&wire.Answer{Outcome: wire.Done}, h.site.ApproveAsNewOfficer(person, person))
	h.compare("an officer's approval", expectRefusal("the account has their name"), got)
}
