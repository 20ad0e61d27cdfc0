package tests

import (
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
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
	b := h.site.newBrowser()
	f, _ := b.get("/invitation").findForm("/invitation", nil)
	for _, request := range []struct{ path, with string }{
		{"/invitation", ""},
		{"/veto", ""},
		{"/invitation", "passkey"},
		{"/invitation", ""},
	} {
		link := h.site.makeLink(request.path, name, newToken())
		answer := b.post(request.path, f.fillIn(fields{"link": link, "with": request.with}))
		if isEnrolment(answer) || answer.shows("It is stopped") {
			h.fail("a wrong link for %q gets %v", name, answer)
		}
		answers = append(answers, fmt.Sprintf("at %s %v", request.path, answer))
	}
	return answers
}

// listPluginCredentials returns those that work at the plugin without a message.
func (h *history) listPluginCredentials() []*credential {
	return filter(h.oracle.listWorking(pluginDoor), func(c *credential) bool { return !kinds[c.kind].needsMessage })
}

func canUsePlugin(h *history) bool { return len(h.listPluginCredentials()) > 0 }

// sendForeignTransactions checks that a transaction id is bound to its account, and to the connector that began its sign-in.
func sendForeignTransactions(h *history) {
	h.recordBegin(true)
	own := h.site.beginPlugin(person).Detail.Transaction
	h.oracle.leaveSignInOpen()
	colleaguesCode := readAppCode(h, h.colleagueApp, time.Time{})
	h.requireRejection("another account", pluginRequest{name: colleague, code: colleaguesCode, transaction: own})

	c := pick(h, h.listPluginCredentials())
	h.sendPersonsCode("another account", c, h.site.beginPlugin(colleague).Detail.Transaction)
	for _, d := range doors {
		if d == pluginDoor || !d.beginsSignIn {
			continue
		}
		h.beginVisit(visit{door: d, spelling: ownSpelling})
		h.oracle.leaveSignInOpen()
		open := h.site.readAccount(person).SignIns
		newest := slices.MaxFunc(open, func(a, b wire.SignIn) int { return a.BegunAt.Compare(b.BegunAt) })
		h.sendPersonsCode(d.name, c, newest.ID)
	}
}

func (h *history) sendPersonsCode(origin string, c *credential, transaction string) {
	h.makeRoomForWrongCode(c)
	code := kinds[c.kind].readSecret(h, c, time.Time{})
	h.requireRejection(origin, pluginRequest{name: person, code: code, transaction: transaction})
	h.recordUse(c, false)
}

func (h *history) requireRejection(origin string, request pluginRequest) {
	if reply := h.site.askPrivacyIDEA(request); reply.isAccept() || reply.isChallenge() {
		h.fail("privacyIDEA answers a transaction id of %s with %v", origin, reply)
	}
}
