//go:build e2e || race

package models

import (
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// passwordInvitationLife is that of the invitation which the portal makes with enrol_with_password.
const passwordInvitationLife = time.Hour

func canInvite(h *history) bool { return !hadFactor(h) && !isAccountSuspended(h) }

// invitePerson also creates the account, for the first time or again. Some accounts get no id.
func invitePerson(h *history) {
	invite := h.site.Invite
	if !h.isOneIn(4) {
		h.note("with the person's id")
		invite, h.oracle.account.hasID = h.site.InviteWithID, true
	}
	h.keepInvitation(h.oracle.addInvitation(invite(person), site.InvitationLife))
}

func canEnrolWithPassword(h *history) bool { return h.oracle.mayEnrolWithPassword() }

// EnrolWithPassword stops halfway, with a seed on the screen or an open invitation.
func enrolWithPassword(h *history) {
	name := h.chooseSpelling(portalDoor)
	h.note("as %q", name.text)
	offer := h.site.NewBrowser().EnterPassword(name.text)
	h.compare("the password of a newcomer", expectOpening, h.judgePage(offer, site.IsEnrolment(offer)))
	h.oracle.account.hasID = true
	h.oracle.leaveSignInOpen()
	useApp, found := offer.FindForm("/invitation", nil)
	link := useApp.Hidden.Get("link")
	i := h.oracle.addInvitation(link, passwordInvitationLife)
	if !found { // with passkey_required
		h.finishInvitedPasskey(offer)
		return
	}
	h.keepInvitation(i)
	if canScanInvitation(h) && h.isOneIn(2) {
		h.scanSeed(offer.Submit("/invitation", nil), i)
	}
}

func canUseInvitation(h *history) bool { return h.oracle.hasInvitation() && !isAccountSuspended(h) }

func canScanInvitation(h *history) bool { return canUseInvitation(h) && h.oracle.allowsCodes() }

func scanInvitation(h *history) {
	h.scanSeed(h.site.NewBrowser().OpenLink(h.oracle.invitation.link), h.oracle.invitation)
}

// ScanSeed adds the seed that a page shows, from an invitation or from none. Half of the time, its first code follows at once.
func (h *history) scanSeed(qrCode *site.Page, from *invitation) *credential {
	c := &credential{kind: wire.KindAuthenticator, app: qrCode.ScanSeed(), isUnconfirmed: true, invitation: from}
	if from == nil {
		c.life = h.oracle.startLifetime(site.UnconfirmedLife)
	} else {
		h.oracle.endInvitedSeed("its invitation has shown another seed")
	}
	h.addCredential(c)
	kept := h.keepQRCode(qrCode, c)
	if h.isOneIn(2) {
		h.note("and its first code")
		h.tryArtefact(kept)
	}
	return c
}

func (h *history) listConfirmableSeeds() []*credential {
	return site.Filter(h.oracle.listLiving(), func(c *credential) bool {
		return c.isUnconfirmed && h.oracle.expectFirstCode(c).verdict == mustOpen
	})
}

func canConfirmSeed(h *history) bool { return len(h.listConfirmableSeeds()) > 0 }

// confirmSeed types the first code at RADIUS. useArtefact types it into the page that has shown the seed.
func confirmSeed(h *history) {
	c := pick(h, h.listConfirmableSeeds())
	h.note("%s", c.name)
	h.tryVisit(visit{door: wifiDoor, spelling: ownSpelling, credential: c})
}

func createInvitedPasskey(h *history) {
	h.finishInvitedPasskey(h.site.NewBrowser().OpenLinkForPasskey(h.oracle.invitation.link))
}

func (h *history) finishInvitedPasskey(offer *site.Page) {
	key := site.NewPasskey()
	last := offer.CreatePasskey(key)
	if last.Name() == "step" {
		last = last.UsePasskey(key)
	}
	last.RequireText("Your passkey is set up")
	h.oracle.leaveSignInOpen()
	h.oracle.endInvitation("the invitation was used")
	h.addCredential(&credential{kind: wire.KindPasskey, passkey: key})
	h.addBackupCodes(last.ReadBackupCodes())
}

// addCredential tells the oracle of a credential that the account has just got.
func (h *history) addCredential(c *credential) {
	c.id = h.site.FindNewestCredential(person, c.kind)
	h.oracle.addCredential(c)
	h.note("the person gets %s", c.name)
}

// addBackupCodes does nothing without codes.
func (h *history) addBackupCodes(codes []string) {
	if len(codes) > 0 {
		h.addCredential(&credential{kind: wire.KindBackupCodes, backupCodes: codes})
	}
}
