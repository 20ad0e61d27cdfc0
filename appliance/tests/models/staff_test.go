//go:build e2e || race

package models

import (
	"context"
	"errors"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func suspendAccount(h *history) {
	h.site.SuspendAccount(person)
	h.oracle.suspendAccount()
}

func resumeAccount(h *history) {
	h.site.ResumeAccount(person)
	h.oracle.resumeAccount()
}

// suspendAndResumeAccount leaves no time for a try in between, which might be what ends a proof.
func suspendAndResumeAccount(h *history) {
	suspendAccount(h)
	resumeAccount(h)
}

// listActiveCredentials returns those that can be suspended.
func (h *history) listActiveCredentials() []*credential {
	return site.Filter(h.oracle.listLiving(), func(c *credential) bool { return !c.isSuspended && !c.isUnconfirmed })
}

func (h *history) listSuspendedCredentials() []*credential {
	return site.Filter(h.oracle.listLiving(), func(c *credential) bool { return c.isSuspended })
}

func hasActiveCredential(h *history) bool { return len(h.listActiveCredentials()) > 0 }

func hasSuspendedCredential(h *history) bool { return len(h.listSuspendedCredentials()) > 0 }

func suspendCredential(h *history) { h.suspendAtHelpDesk(pick(h, h.listActiveCredentials())) }

func resumeCredential(h *history) { h.resumeAtHelpDesk(pick(h, h.listSuspendedCredentials())) }

func suspendAndResumeCredential(h *history) {
	c := pick(h, h.listActiveCredentials())
	h.suspendAtHelpDesk(c)
	h.resumeAtHelpDesk(c)
}

func hasOneRequiredPasskey(h *history) bool {
	return isPasskeyRequired(h) && len(h.listWorkingPasskeys()) == 1
}

func suspendLastPasskey(h *history) { h.suspendAtHelpDesk(h.listWorkingPasskeys()[0]) }

func (h *history) suspendAtHelpDesk(c *credential) {
	h.note("%s is suspended", c.name)
	h.site.SuspendCredential(person, c.id)
	h.oracle.suspendCredential(c)
}

func (h *history) resumeAtHelpDesk(c *credential) {
	h.note("%s is resumed", c.name)
	h.site.ResumeCredential(person, c.id)
	c.isSuspended = false
	if !hasSuspendedCredential(h) {
		h.oracle.forgetTheft()
	}
}

func canReset(h *history) bool { return hadFactor(h) && !isAccountDeleted(h) }

func isShutOut(h *history) bool {
	return canReset(h) && !isAccountSuspended(h) && !h.oracle.hasInvitation() && len(h.listSigners()) == 0
}

func canResetCredential(h *history) bool { return canReset(h) && len(h.oracle.listLiving()) > 0 }

func resetAccount(h *history) {
	began := h.site.Clock.Now()
	link := h.site.ResetAccount(person)
	h.oracle.resetAccount(h.oracle.listLiving())
	h.keepLinksOfReset(link, began)
}

func resetCredential(h *history) {
	c := pick(h, h.oracle.listLiving())
	h.note("%s", c.name)
	began := h.site.Clock.Now()
	link := h.site.ResetAccount(person, c.id)
	h.oracle.resetAccount([]*credential{c})
	h.keepLinksOfReset(link, began)
}

func (h *history) keepLinksOfReset(link string, began time.Time) {
	i := h.oracle.addInvitation(link, site.InvitationLife)
	h.keepInvitation(i)
	h.keepVeto(h.awaitVetoLink(wire.NoticeResetStarted, began), i)
	started := h.judgeCall(h.site.Frontend.StartRecovery(h.t.Context(), person))
	h.compare("the start of a recovery", expectRefusal("the owner hasn't been back since the reset"), started)
}

func canDelete(h *history) bool { return hasAccount(h) && !isAccountDeleted(h) }

// deleteAccount is a deletion to which the owner hasn't agreed.
func deleteAccount(h *history) {
	answer := h.site.DeleteAccount(person)
	switch {
	case answer.Outcome == wire.Done && !h.oracle.hasFactor():
		h.note("it is erased at once")
		h.oracle.eraseAccount()
	case answer.Outcome == wire.TooSoon && hadFactor(h):
		h.oracle.deleteLeaver()
	default:
		h.fail("a deletion gets the answer %+v", answer)
	}
}

func awaitErasure(h *history) { h.passDeadline(h.oracle.account.erasure) }

func requirePasskeys(h *history) { h.setPasskeyRequired(true) }

func stopRequiringPasskeys(h *history) { h.setPasskeyRequired(false) }

func (h *history) setPasskeyRequired(required bool) {
	h.site.ChangePolicy(func(p *wire.Policy) { p.PasskeyRequired = required })
	h.oracle.setPasskeyRequired(required)
}

func letTimePass(h *history) {
	h.passTime(pick(h, []time.Duration{
		11 * time.Minute, 2 * time.Hour, 6 * site.Day, 8 * site.Day, 29 * site.Day, 31 * site.Day,
	}))
}

func (h *history) listUnfinishedEnrolments() (lives []*lifetime) {
	for _, c := range h.oracle.listLiving() {
		switch {
		case c.isUnconfirmed && c.invitation != nil:
			lives = append(lives, c.invitation.life)
		case c.isUnconfirmed:
			lives = append(lives, c.life)
		}
	}
	return lives
}

func hasUnfinishedEnrolment(h *history) bool { return len(h.listUnfinishedEnrolments()) > 0 }

func letEnrolmentExpire(h *history) { h.passDeadline(pick(h, h.listUnfinishedEnrolments())) }

// maxStepDuration is more than the clock advances during one step, for its codes.
const maxStepDuration = 40 * time.Minute

// passNearDeadlines lets all expire that might do so in the middle of a step.
func (h *history) passNearDeadlines() {
	for {
		deadlines := h.oracle.listDeadlines()
		near := slices.IndexFunc(deadlines, func(l *lifetime) bool { return l.timeLeft() < maxStepDuration })
		if near < 0 {
			return
		}
		h.advanceClock(max(deadlines[near].timeLeft(), 0) + time.Minute)
	}
}

func (h *history) passDeadline(l *lifetime) { h.passTime(l.timeLeft() + time.Minute) }

func (h *history) passTime(duration time.Duration) {
	h.advanceClock(duration)
	h.passNearDeadlines()
}

// advanceClock also waits for the leader to erase the account, if that is due.
func (h *history) advanceClock(duration time.Duration) {
	h.note("%v pass", duration)
	h.site.Clock.Advance(duration)
	if h.oracle.account.erasure.isOver() {
		rig.Eventually(h.t, func(context.Context) error {
			if slices.Contains(h.site.ListAccounts(), person) {
				return errors.New("the deleted account is still there")
			}
			return nil
		})
	}
	h.oracle.endExpired()
}
