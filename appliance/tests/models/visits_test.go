//go:build e2e || race

package models

import (
	"fmt"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
)

// spelling is a way to type the person's name.
type spelling struct {
	text            string
	isCapitalised   bool // lower_case makes it the account's name
	isFolded        bool // fold_names does
	isMailAddress   bool
	isSomebodyElses bool
}

var (
	ownSpelling    = spelling{text: person}
	otherSpellings = []spelling{
		{text: "ANN", isCapitalised: true, isFolded: true},
		{text: "ａｎｎ", isFolded: true},
		{text: "ªnn"},
		{text: " ann "},
		{text: "ann@mail.example", isMailAddress: true},
	}
)

// listOtherSpellings returns those that the site's directory accepts.
func (h *history) listOtherSpellings() []spelling {
	return site.Filter(otherSpellings, func(s spelling) bool { return !s.isMailAddress || !h.site.Config.FilterByUIDOnly })
}

func (h *history) chooseSpelling(d *door) spelling {
	if d.isForChanges || !h.isOneIn(3) {
		return ownSpelling
	}
	return pick(h, h.listOtherSpellings())
}

// visit is one attempt to get in.
type visit struct {
	door       *door
	spelling   spelling
	credential *credential
}

func (v visit) String() string {
	return fmt.Sprintf("%s as %q at %s", v.credential.name, v.spelling.text, v.door.name)
}

func (o *oracle) expectVisit(v visit) expectation {
	return stricter(o.expectSignIn(v.door, v.credential), o.expectSpelling(v.door, v.spelling))
}

// canVisit is false where the door would enrol the person. That is an action of its own, because it replaces the invitation.
func (h *history) canVisit(d *door) bool {
	return !d.offersEnrolment || !h.oracle.mayEnrolWithPassword()
}

// beginVisit uses the credential's own browser if it has one, and otherwise a new one.
func (h *history) beginVisit(v visit) prompt {
	b := h.site.NewBrowser()
	if v.credential != nil && v.credential.browser != nil {
		b = v.credential.browser
		b.Restart()
	}
	h.recordBegin(v.door.sendsText)
	began := h.site.Clock.Now()
	p := v.door.begin(h, visitor{name: v.spelling.text, browser: b})
	if v.credential != nil && v.credential.device != nil && v.door.beginsSignIn {
		return h.showSignInToDevice(p, began)
	}
	return p
}

// recordBegin also lets the time pass that has to lie between two texts.
func (h *history) recordBegin(sendsText bool) {
	h.site.Clock.Advance(2 * time.Second)
	if sendsText {
		h.oracle.countText()
	}
}

// tryVisit makes a visit, and compares its outcome with the oracle.
func (h *history) tryVisit(v visit) entry {
	h.t.Helper()
	want := h.oracle.expectVisit(v)
	waitsInVain := want.verdict != mustOpen && kinds[v.credential.kind].needsMessage && v.door.sendsText
	if waitsInVain || !h.canVisit(v.door) || !h.makeRoomForWrongCode(v.credential) {
		return entry{}
	}
	p := h.beginVisit(v)
	got := p.answer(v.credential)
	h.compare(v.String(), want, got.outcome)
	h.recordUse(v.credential, got.opened)
	switch {
	case got.opened || !v.door.beginsSignIn:
	case p.cancel != nil:
		p.cancel()
	default:
		h.oracle.leaveSignInOpen()
	}
	return got
}

// enterDoor signs in with any credential that has to work there. It does nothing if there is none.
func (h *history) enterDoor(d *door) {
	h.t.Helper()
	working := h.oracle.listWorking(d)
	if len(working) == 0 {
		return
	}
	c := pick(h, working)
	got := h.tryVisit(visit{door: d, spelling: h.chooseSpelling(d), credential: c})
	if got.opened && got.keep != nil && h.isOneIn(2) {
		got.keep(c)
	}
}

// abandonSignIns leaves more sign-ins open than an account has places for. Then the person comes to another door.
func abandonSignIns(h *history) {
	possible := site.Filter(doors, func(d *door) bool { return d.beginsSignIn && len(h.oracle.listWorking(d)) > 0 })
	abandoned := pick(h, possible)
	count := site.MaxOpenSignIns + 1 + h.random.IntN(3)
	h.note("%d at %s", count, abandoned.name)
	for range count {
		h.beginVisit(visit{door: abandoned, spelling: ownSpelling})
		h.oracle.leaveSignInOpen()
	}
	h.enterDoor(pick(h, possible))
}

// useArtefact uses something that works once.
func useArtefact(h *history) {
	a := pick(h, h.listUnusedArtefacts())
	h.note("%s", a.name)
	h.tryArtefact(a)
}
