//go:build e2e || race

package models

import (
	"crypto/sha256"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

func canIssuePass(h *history) bool { return canReset(h) && h.oracle.allowsCodes() }

func issuePass(h *history) {
	began := h.site.Clock.Now()
	c := &credential{kind: wire.KindTemporaryPass, life: h.oracle.startLifetime(site.PassLife)}
	c.backupCodes = h.site.IssuePass(person)
	h.oracle.endPass("a new pass has replaced it")
	h.addCredential(c)
	link := h.awaitVetoLink(wire.NoticePassIssued, began)
	h.keepArtefact(&artefact{
		name:      "the link of a veto against " + c.name,
		worksOnce: true,
		expect: func() expectation {
			if c.endReason != "" {
				return expectRefusal(c.endReason)
			}
			return expectOpening
		},
		try: func() outcome {
			answer := h.site.NewBrowser().OpenLink(link)
			stopped := answer.Shows("It is stopped")
			if stopped {
				h.oracle.endPass("the owner has stopped the pass")
			}
			return h.judgePage(answer, stopped)
		},
	})
}

// inviteToAdd ends no credential and no session.
func inviteToAdd(h *history) {
	began, token := h.site.Clock.Now(), site.NewToken()
	hash := sha256.Sum256([]byte(token.Reveal()))
	h.site.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: person, InvitationSHA256: hash[:]}}, Invite: true})
	i := h.oracle.addInvitation(h.site.MakeLink("/invitation", person, token), site.InvitationLife)
	h.keepInvitation(i)
	h.keepVeto(h.awaitVetoLink(wire.NoticeInvitationIssued, began), i)
}

func canOfficersResumeAccount(h *history) bool { return isAccountSuspended(h) && !isAccountDeleted(h) }

func resumeAccountAsOfficers(h *history) {
	h.site.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: person}}, Resume: true})
	h.oracle.resumeAccount()
}

func canOfficersResumeCredentials(h *history) bool {
	return hasSuspendedCredential(h) && !isAccountDeleted(h)
}

func resumeCredentialsAsOfficers(h *history) {
	lift := wire.Reset{Account: person}
	for _, c := range h.listSuspendedCredentials() {
		lift.Credentials, c.isSuspended = append(lift.Credentials, c.id), false
	}
	h.site.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{lift}, Resume: true})
	h.oracle.forgetTheft()
}

// suspendStolenPhone suspends about half of the credentials in one step.
func suspendStolenPhone(h *history) {
	request := wire.AccountSuspension{Suspended: true, Stolen: true}
	for i, c := range h.listActiveCredentials() {
		if i == 0 || h.isOneIn(2) {
			h.note("%s is suspended", c.name)
			request.Credentials = append(request.Credentials, c.id)
			c.isSuspended = true // all in one step, so none ends with another
		}
	}
	h.site.PutSuspension(person, request)
	h.oracle.account.isTheftReported = true
	h.oracle.endProofsAndTheirSeeds("a phone was reported stolen")
	for _, c := range h.oracle.listLiving(wire.KindBrowser, wire.KindAppPassword) {
		h.oracle.endCredential(c, "a phone was reported stolen")
	}
}

// awaitVetoLink returns the link of the first notice of a type since a time.
func (h *history) awaitVetoLink(noticeType string, since time.Time) string {
	warning := h.site.Notices.Await(func(n wire.Notice) bool {
		return n.Type == noticeType && !n.Timestamp.Before(since.Truncate(time.Millisecond))
	})
	return h.site.MakeLink("/veto", person, warning.Data.LinkToken)
}
