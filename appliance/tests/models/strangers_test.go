//go:build e2e || race

package models

import (
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// typePasswordUnderEachSpelling is somebody who has only the password of a person who has had a factor.
func typePasswordUnderEachSpelling(h *history) {
	for _, name := range h.listOtherSpellings() {
		h.beginVisit(visit{door: portalDoor, spelling: name}).cancel() // the door itself fails on an enrolment
	}
}

// sendWrongLinks compares the answers for the person's name with those for a name that has no account.
func sendWrongLinks(h *history) {
	withAccount, without := h.collectAnswersToWrongLinks(person), h.collectAnswersToWrongLinks("nobody")
	for i := range withAccount {
		if withAccount[i] != without[i] {
			h.fail("a wrong link tells who has an account: one name gets %s, and the other %s", withAccount[i], without[i])
		}
	}
}

// collectAnswersToWrongLinks sends all with the hidden fields of one form, as a script would.
func (h *history) collectAnswersToWrongLinks(name string) (answers []string) {
	b := h.site.NewBrowser()
	f, _ := b.Get("/invitation").FindForm("/invitation", nil)
	for _, request := range []struct{ path, with string }{
		{"/invitation", ""},
		{"/veto", ""},
		{"/invitation", "passkey"},
		{"/invitation", ""},
	} {
		link := h.site.MakeLink(request.path, name, site.NewToken())
		answer := b.Post(request.path, f.FillIn(site.Fields{"link": link, "with": request.with}))
		if site.IsEnrolment(answer) || answer.Shows("It is stopped") {
			h.fail("a wrong link for %q gets %v", name, answer)
		}
		answers = append(answers, fmt.Sprintf("at %s %v", request.path, answer))
	}
	return answers
}

// listPluginCredentials returns those that work at the plugin without a message.
func (h *history) listPluginCredentials() []*credential {
	return site.Filter(h.oracle.listWorking(pluginDoor), func(c *credential) bool { return !kinds[c.kind].needsMessage })
}

func canUsePlugin(h *history) bool { return len(h.listPluginCredentials()) > 0 }

// sendForeignTransactions checks that a transaction id is bound to its account, and to the connector that began its sign-in.
func sendForeignTransactions(h *history) {
	h.recordBegin(true)
	own := h.site.BeginPlugin(person).Detail.Transaction
	h.oracle.leaveSignInOpen()
	colleaguesCode := readAppCode(h, h.colleagueApp, time.Time{})
	h.requireRejection("another account", site.PluginRequest{Name: colleague, Code: colleaguesCode, Transaction: own})

	c := pick(h, h.listPluginCredentials())
	h.sendPersonsCode("another account", c, h.site.BeginPlugin(colleague).Detail.Transaction)
	for _, d := range doors {
		if d == pluginDoor || !d.beginsSignIn {
			continue
		}
		h.beginVisit(visit{door: d, spelling: ownSpelling})
		h.oracle.leaveSignInOpen()
		open := h.site.ReadAccount(person).SignIns
		newest := slices.MaxFunc(open, func(a, b wire.SignIn) int { return a.BegunAt.Compare(b.BegunAt) })
		h.sendPersonsCode(d.name, c, newest.ID)
	}
}

func (h *history) sendPersonsCode(origin string, c *credential, transaction string) {
	h.makeRoomForWrongCode(c)
	code := kinds[c.kind].readSecret(h, c, time.Time{})
	h.requireRejection(origin, site.PluginRequest{Name: person, Code: code, Transaction: transaction})
	h.recordUse(c, false)
}

func (h *history) requireRejection(origin string, request site.PluginRequest) {
	if reply := h.site.AskPrivacyIDEA(request); reply.IsAccept() || reply.IsChallenge() {
		h.fail("privacyIDEA answers a transaction id of %s with %v", origin, reply)
	}
}
