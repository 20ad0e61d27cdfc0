package portal

import (
	"errors"
	"net/http"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/web"
)

// lossResponse is what "Report lost" does. No response sends a prompt to the lost device, whose finder would see where
// its owner is.
type lossResponse int

const (
	markLost    lossResponse = iota + 1 // which is final, and so needs a fresh proof
	suspendLost                         // which needs none
	askForProof                         // only if that can't reach the device
)

func (p *myAccount) chooseLossResponse(r *http.Request, c accountChange, lost *wire.Credential) lossResponse {
	isKeysOnly := c.account.Protection.KeysOnly
	switch {
	case lost.Kind == wire.KindAuthenticator: // the cluster has no state "lost" for it
		return suspendLost
	case c.steppedUp || !isKeysOnly && p.hasRecentProof(r, c, maxProofAge):
		return markLost
	case isKeysOnly || lost.State != wire.StateActive:
		return askForProof
	}
	return suspendLost
}

// handleLossReport answers "Report lost" for a trusted device, a passkey or an authenticator app.
func (p *myAccount) handleLossReport(w http.ResponseWriter, r *http.Request, c accountChange) {
	lost := findCredential(c.account, c.form.Get("id"))
	if lost == nil || lost.Device == nil && lost.Passkey == nil && lost.Kind != wire.KindAuthenticator {
		p.redirectHome(w, r, errorFlash("account.refused.gone"))
		return
	}

	switch response, refusal := p.chooseLossResponse(r, c, lost), c.refusalReason(); {
	case !lost.ReportedAt.IsZero(): // as after a double click
		p.redirectHome(w, r, infoFlash("account.done.lost"))
	case response == suspendLost && c.By[passID] != 0:
		p.redirectHome(w, r, errorFlash("note.pass-only.body"))
	case response != suspendLost && refusal != "":
		p.redirectHome(w, r, errorFlash(refusal))
	case c.form.Get("sure") == "":
		p.showLossQuestion(w, r, c, response)
	case response == askForProof:
		p.beginStepUp(w, r, c)
	case response == suspendLost:
		p.suspendLostDevice(w, r, c)
	default:
		p.markDeviceLost(w, r, c)
	}
}

// numbersField has the ids of the phone numbers that the user wants suspended with the device.
const numbersField = "numbers"

func (c accountChange) listTickedNumbers() (ids []string) {
	for _, k := range c.account.Credentials {
		if credential.IsWorkingPhone(k) && slices.Contains(c.form[numbersField], k.ID) {
			ids = append(ids, k.ID)
		}
	}
	return ids
}

func (p *myAccount) showLossQuestion(w http.ResponseWriter, r *http.Request, c accountChange, response lossResponse) {
	question := "ask.lost"
	if response == suspendLost {
		question = "ask.lost-suspend"
	}

	data := p.describeQuestion(r, c, question)
	if response == suspendLost && data["Warning"] != "ask.locks-out" {
		data["Warning"] = "ask.lost-suspend.signs-out"
	}

	numbers := map[string]string{} // by id; plain values, because a reload reads them from JSON
	for _, k := range naming.ListCredentials(c.account, c.Name, p.languageOf(r)) {
		if credential.IsWorkingPhone(k.Credential) && !c.account.Protection.KeysOnly {
			numbers[k.ID] = k.Phone.Masked
		}
	}
	data["Numbers"] = numbers
	p.renderPage(w, r, view{Page: "question", Title: "ask.lost.title", Data: data, EndsRecovery: c.account.Recovery != nil})
}

// suspendLostDevice reports a theft, as the help desk would. That ends this browser's sessions too: without a fresh
// proof, nothing shows that it isn't the one on the phone.
func (p *myAccount) suspendLostDevice(w http.ResponseWriter, r *http.Request, c accountChange) {
	ids := append([]string{c.form.Get("id")}, c.listTickedNumbers()...)
	theft := wire.AccountSuspension{Suspended: true, Stolen: true, Credentials: ids}

	if _, err := p.Cluster.PutSuspension(web.Once(r), c.Account, theft); err != nil {
		said, _ := p.logAndExplainError("suspending a lost device", err)
		p.redirectHome(w, r, said)
		return
	}

	done := "account.done.lost-suspended"
	if findCredential(c.account, ids[0]).Kind == wire.KindAuthenticator {
		done = "account.done.lost-app"
	}
	said := p.adviseAfterLossReport(r, c, infoFlash(done))
	if p.logout.endSessions(w, r) {
		p.redirectHome(w, r, said)
	}
}

func (p *myAccount) markDeviceLost(w http.ResponseWriter, r *http.Request, c accountChange) {
	ctx := client.WithStepUp(web.Once(r), c.StepUp)
	_, err := p.Cluster.ChangeCredential(ctx, c.Account, c.form.Get("id"), wire.CredentialChange{State: wire.StateLost})
	if err != nil {
		said, _ := p.logAndExplainError("reporting a device lost", err)
		p.redirectHome(w, r, said)
		return
	}

	said := infoFlash("account.done.lost")
	if err := p.suspendEach(r, c.Account, c.listTickedNumbers()); err != nil {
		p.Log.Error("suspending the number of a lost device", "account", c.Name, "error", err)
		said.Bad = true // adviseAfterLossReport says that it still works
	}
	p.redirectHome(w, r, p.adviseAfterLossReport(r, c, said))
}

func (p *myAccount) suspendEach(r *http.Request, account string, ids []string) (failures error) {
	for _, id := range ids {
		_, err := p.Cluster.PutSuspension(r.Context(), account, wire.AccountSuspension{Suspended: true, Credential: id})
		failures = errors.Join(failures, err)
	}
	return failures
}

// adviseAfterLossReport adds to said what the report has ended, and what is left to do.
func (p *myAccount) adviseAfterLossReport(r *http.Request, c accountChange, said flash) flash {
	a := p.rereadAccount(r, c.account)
	said = said.followedBy("account.sessions.others-ended")
	if hasCredentialOfKind(c.account, wire.KindAppPassword) && !said.Bad {
		said = said.followedBy("account.lost.app-passwords")
	}

	if c.account.Recovery != nil && a.Recovery == nil {
		said = said.followedBy("account.lost.recovery")
	}

	mayHaveBeenOnIt := func(k wire.Credential) bool {
		kinds := []string{wire.KindPhone, wire.KindAuthenticator, wire.KindPasskey}
		return k.State == wire.StateActive && slices.Contains(kinds, k.Kind)
	}
	if slices.ContainsFunc(a.Credentials, mayHaveBeenOnIt) {
		said = said.followedBy("account.lost.next")
	}
	return said.withOpenApplications(a)
}

func hasCredentialOfKind(a *wire.Account, kind string) bool {
	return slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return k.Kind == kind })
}
