//go:build e2e || race

package models

import (
	"time"

	"strongroom.internal/appliance/tests/internal/site"
)

// The actions of this file change the person's entry in the directory, try the doors, and undo the change. The checks that follow
// show that the account has lost no factor.

const newName = "anna"

// expectPerson is about a door that asks the directory.
func (o *oracle) expectPerson() expectation {
	if o.leftReason != "" {
		return expectRefusal(o.leftReason)
	}
	return expectOpening
}

func disableAndEnable(h *history) {
	h.site.Directory.Disable(person)
	h.tryAsLeaver("the person is disabled in the directory")
	h.site.Directory.Enable(person)
}

func endAndProlong(h *history) {
	h.site.Directory.SetEndDate(person, time.Now().Add(-time.Hour))
	h.tryAsLeaver("the person's end date has passed")
	h.site.Directory.SetEndDate(person, time.Now().Add(site.Day))
}

func (h *history) tryAsLeaver(reason string) {
	visits := h.planVisitsThroughDirectory()
	h.oracle.leftReason = reason
	h.site.NewBrowser().EnterPassword(person) // so that the portal sees it
	h.oracle.blockUser(reason)
	for _, v := range visits {
		h.tryVisit(v)
	}
	for _, a := range h.artefacts {
		if a.asksDirectory && !a.isRetired {
			h.tryArtefact(a)
		}
	}
	h.oracle.leftReason = ""
}

func (h *history) planVisitsThroughDirectory() []visit {
	return h.planWorkingVisits(func(d *door) bool { return d.asksDirectory })
}

// planWorkingVisits returns a visit that has to work for each of some doors.
func (h *history) planWorkingVisits(isChosen func(*door) bool) (visits []visit) {
	for _, d := range doors {
		working := site.Filter(h.oracle.listWorking(d), func(c *credential) bool {
			return !kinds[c.kind].needsMessage && c.device == nil
		})
		if isChosen(d) && len(working) > 0 {
			visits = append(visits, visit{door: d, spelling: ownSpelling, credential: pick(h, working)})
		}
	}
	return visits
}

func hasID(h *history) bool { return h.oracle.account.hasID }

// synchroniseLeaver shows that one run closes the doors without a directory, and that the next one lifts no other suspension.
func synchroniseLeaver(h *history) {
	synchroniser, wasSuspended := h.site.NewSynchroniser(h.site.LDAPTable()), isAccountSuspended(h)
	visits := h.planWorkingVisits(func(d *door) bool { return !d.asksDirectory })
	h.site.Directory.Disable(person)
	synchroniser.RunOnce()
	if !wasSuspended {
		h.oracle.suspendAccount()
	}
	for _, v := range visits {
		h.tryVisit(v)
	}
	h.site.Directory.Enable(person)
	synchroniser.RunOnce()
	h.oracle.account.isSuspended = wasSuspended
}

func canRename(h *history) bool {
	return h.oracle.account.hasID && len(h.oracle.listWorking(oidcDoor)) > 0
}

// renameAndGiveNameAway has a newcomer take the name at once.
func renameAndGiveNameAway(h *history) {
	h.site.Directory.Rename(person, newName)
	h.site.Directory.Add(person)
	for _, v := range h.planVisitsThroughDirectory() {
		if !v.door.offersEnrolment || !h.oracle.config.EnrolWithPassword { // the newcomer may enrol there
			v.spelling = spelling{text: person, isSomebodyElses: true}
			h.tryVisit(v)
		}
		v.spelling = spelling{text: newName}
		h.tryVisit(v)
	}
	h.site.Directory.Delete(person)
	h.site.Directory.Rename(newName, person)
}
