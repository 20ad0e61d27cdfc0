//go:build e2e || race

package models

import (
	"slices"

	"strongroom.internal/appliance/tests/internal/site"
)

// checks run after each action, in this order. Artefacts come first, because new sign-ins take the places of old ones.
var checks = []func(*history){
	checkArtefacts,
	checkCredentials,
	checkDoors,
	checkDemandForPasskey,
	checkOwnDevice,
	checkAccountNames,
	leavePromptOpen,
}

// checkArtefacts tries everything that was kept, except what the try would use up.
func checkArtefacts(h *history) {
	for _, a := range slices.Backward(h.artefacts) {
		if !a.isRetired && (!a.worksOnce || a.expect().verdict == mustRefuse) {
			h.tryArtefact(a)
		}
	}
}

// checkCredentials tries each credential that must be refused, and those that work if their kind says so.
func checkCredentials(h *history) {
	for _, c := range slices.Backward(h.oracle.credentials) {
		v := visit{door: findCheapestDoor(c.kind), spelling: ownSpelling, credential: c}
		if kinds[c.kind].isTriedAtEachStep && !c.isUnconfirmed || h.oracle.expectVisit(v).verdict == mustRefuse {
			h.tryVisit(v)
		}
	}
}

// checkDoors tries each door with a credential that must be refused there, and with one that has to work.
func checkDoors(h *history) {
	for _, d := range doors {
		h.knockInVain(d)
		h.enterDoor(d)
	}
}

// knockInVain prefers a credential that hasn't ended, because its refusal depends on the door.
func (h *history) knockInVain(d *door) {
	refused := site.Filter(h.oracle.credentials, func(c *credential) bool {
		return slices.Contains(d.kinds, c.kind) && h.oracle.expectSignIn(d, c).verdict == mustRefuse
	})
	if living := site.Filter(refused, func(c *credential) bool { return c.endReason == "" }); len(living) > 0 {
		refused = living
	} else if len(refused) == 0 || !h.isOneIn(3) {
		return
	}
	h.tryVisit(visit{door: d, spelling: h.chooseSpelling(d), credential: pick(h, refused)})
}

// checkAccountNames checks that no spelling has got the person a second account.
func checkAccountNames(h *history) {
	want := []string{colleague}
	if h.oracle.account.exists {
		want = []string{person, colleague}
	}
	if got := slices.Sorted(slices.Values(h.site.ListAccounts())); !slices.Equal(got, want) {
		h.fail("the tenant has the accounts %q, and should have %q", got, want)
	}
}

// leavePromptOpen gives the next action a sign-in to end, or to leave alone.
func leavePromptOpen(h *history) {
	d := pick(h, site.Filter(doors, func(d *door) bool { return d.beginsSignIn }))
	answerLater := site.Filter(h.oracle.listWorking(d), func(c *credential) bool {
		return c.isFactor() && !kinds[c.kind].needsMessage
	})
	if len(answerLater) > 0 && h.isOneIn(2) {
		h.keepPrompt(visit{door: d, spelling: ownSpelling, credential: pick(h, answerLater)})
	}
}
