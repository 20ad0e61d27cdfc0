package helpdesk

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// Limits of the cluster on the credentials of one request.
const maxSuspendedAtOnce, maxProposedAtOnce = 64, 32

// actForm is the page of an act.
type actForm struct {
	caseFile
	Act         act
	Credentials []credentialRow
	Proposes    bool   // officers can be asked
	HandsOver   bool   // their approval gives a link or a pass
	Address     string // to which that can be mailed; empty: it can only be shown
	PassHours   []int
	Warnings    []string

	// What is chosen.
	AsksOfficers, IsMailed bool
	Hours                  int
	SupportCase            wire.SupportCase
}

// openAct returns the act of a request's path, and the account that it is for.
func (d *Desk) openAct(v visit, account string) (act, caseFile, error) {
	a, isKnown := findAct(actName(v.r.PathValue("act")))
	if !isKnown {
		return a, caseFile{}, d.showNoSuchPage(v)
	}
	c, err := d.openCaseFile(v.context(), "", account)
	return a, c, err
}

func (d *Desk) prepareActForm(v visit, a act, c caseFile) (*actForm, error) {
	if !c.isOffered(a) {
		return nil, refusal{http.StatusConflict, "That no longer applies to this account. Open the person's page again."}
	}
	form := &actForm{caseFile: c, Act: a, Proposes: c.canPropose(a)}
	if form.HandsOver = form.Proposes && hasHandover(a.proposes); form.HandsOver && d.Mail != nil {
		form.Address = c.mailAddress()
	}
	if a.Name == actPass {
		form.PassHours, form.Hours = passHours, defaultPassHours
	}
	if form.Proposes {
		form.Warnings = d.listActWarnings(v.context(), c, a.Name)
	} else if warning := c.WarnOfApplications(); warning != "" {
		form.Warnings = []string{warning}
	}
	for _, row := range c.listCredentials() {
		if a.lists != nil && a.lists(row.Credential) {
			form.Credentials = append(form.Credentials, row)
		}
	}
	return form, nil
}

func (f *actForm) tickCredentials(isTicked func(wire.Credential) bool) {
	for i := range f.Credentials {
		f.Credentials[i].IsTicked = isTicked(f.Credentials[i].Credential)
	}
}

func (f *actForm) listTicked() (ids []string) {
	for _, row := range f.Credentials {
		if row.IsTicked {
			ids = append(ids, row.ID)
		}
	}
	return ids
}

// listProposed lists the credentials that officers are asked about. A reset of all names none, so that it also ends what a thief adds
// while the officers decide.
func (f *actForm) listProposed() []string {
	if ticked := f.listTicked(); f.Act.Name != actReset || len(ticked) < len(f.Credentials) {
		return ticked
	}
	return nil
}

// isMailedByDefault is false wherever a phone may be in other hands: its thief often reads the mailbox, and a link needs no password.
// Somebody who asks for a pass often can't read their mail, and its codes are short enough to be read out.
func isMailedByDefault(name actName, a *wire.Account) bool {
	hasSuspension := isSuspendedByHand(a) || slices.ContainsFunc(a.Credentials, credential.IsSuspended)
	mayBeStolen := name == actStolenPhone || hasSuspension
	return name != actPass && !mayBeStolen
}

func (d *Desk) showActForm(v visit) error {
	query := v.r.URL.Query()
	a, c, err := d.openAct(v, query.Get("account"))
	if err != nil {
		return err
	}
	form, err := d.prepareActForm(v, a, c)
	if err != nil {
		return err
	}
	form.tickCredentials(func(k wire.Credential) bool {
		return k.ID == query.Get("credential") || form.Act.ticks != nil && form.Act.ticks(k)
	})
	form.AsksOfficers, form.IsMailed = form.Proposes, form.Address != "" && isMailedByDefault(form.Act.Name, form.Account)
	return d.renderPage(v, view{Page: "act", Title: form.Act.Title, Data: form})
}

// readChoices takes over what was chosen, so that the form can be shown again.
func (f *actForm) readChoices(sent url.Values) {
	f.tickCredentials(func(k wire.Credential) bool { return slices.Contains(sent["credential"], k.ID) })
	f.AsksOfficers = f.Proposes && (!f.Act.Suspends || sent.Get("ask") == "yes")
	f.IsMailed = f.HandsOver && sent.Get("mail-to") != ""
	f.Hours, _ = strconv.Atoi(sent.Get("hours"))
	f.SupportCase = readSupportCase(sent)
}

// checkTicks is the only check that can hold up a suspension.
func (f *actForm) checkTicks(sent url.Values) error {
	switch ticked := len(f.listTicked()); {
	case f.Act.lists != nil && ticked == 0:
		return badRequest("Tick at least one credential.")
	case f.Act.lists != nil && ticked != len(sent["credential"]):
		return badRequest("Their credentials have changed meanwhile. Look at the list again.")
	}
	return nil
}

// checkRequestToOfficers returns a refusal unless officers can be asked for what was chosen.
func (f *actForm) checkRequestToOfficers(sent url.Values) error {
	switch {
	case !f.AsksOfficers:
		return badRequest("Only a request to them gives a link, and records the ticket and the caller. " +
			"If you need that, tick “Also ask the officers”, and send the form again.")
	case len(f.listProposed()) > maxProposedAtOnce:
		return badRequest("Officers can be asked about 32 credentials at once. Untick some, or suspend the whole account.")
	case f.IsMailed && sent.Get("mail-to") != f.Address:
		return badRequest("Their address in the directory has changed meanwhile. Check it, and choose again.")
	case f.Act.Name == actPass && !slices.Contains(passHours, f.Hours):
		return badRequest("Choose how long the pass works.")
	}
	return f.checkSupportCase()
}

// isDoneAlready reports whether an act only suspends, and what it would suspend is suspended, as after a double click.
func (c caseFile) isDoneAlready(a act, credentials []string) bool {
	isStillWorking := func(id string) bool {
		k := findCredential(c.Account, id)
		return k == nil || !credential.IsSuspended(*k)
	}

	switch a.Name {
	case actSuspendAccount:
		return isSuspendedByHand(c.Account)
	case actSuspend:
		return len(credentials) > 0 && !slices.ContainsFunc(credentials, isStillWorking)
	}
	return false
}

func (d *Desk) handleActForm(v visit) error {
	a, c, err := d.openAct(v, v.r.PostForm.Get("account"))
	if err != nil {
		return err
	}
	if c.isDoneAlready(a, v.r.PostForm["credential"]) {
		v.redirect(c.Path())
		return nil
	}
	form, err := d.prepareActForm(v, a, c)
	if err != nil {
		return err
	}

	form.readChoices(v.r.PostForm)
	next, problem := d.carryOutAct(v, form)
	if next == "" {
		return d.renderPage(v, view{Page: "act", Title: a.Title, Problem: problem, Data: form})
	}
	v.redirect(next)
	return nil
}

// carryOutAct suspends first, so that no mistake in the rest of the form keeps a stolen phone working. It returns the
// path of the next page, or else a problem.
func (d *Desk) carryOutAct(v visit, form *actForm) (next string, problem refusal) {
	err := form.checkTicks(v.r.PostForm)
	if err == nil && form.Act.Suspends {
		err = d.suspend(v, form)
	}
	if err != nil {
		return "", warnOfFailedSuspension(v, d.logAndExplainError(v, err))
	}

	hasInputForOfficers := form.IsMailed || form.SupportCase != wire.SupportCase{}
	if !form.AsksOfficers && !hasInputForOfficers {
		return form.Path(), refusal{}
	}
	p, err := d.propose(v, form)
	if err == nil {
		return pathOfProposal(p.ID), refusal{}
	}

	if problem = d.logAndExplainError(v, err); form.Act.Suspends {
		problem.Text = "What is ticked is suspended, but the officers weren't asked. " + problem.Text
	}
	return "", problem
}

// warnOfFailedSuspension tells staff who were about to suspend something that it still works.
func warnOfFailedSuspension(v visit, problem refusal) refusal {
	switch a, _ := findAct(actName(v.r.PathValue("act"))); {
	case !a.Suspends:
	case problem.Status == http.StatusServiceUnavailable:
		problem.Text = "Assume that nothing is suspended. " + problem.Text +
			" If it is urgent, have an operator run “strongroom account suspend”."
	case v.r.Method == http.MethodPost:
		problem.Text = "Nothing was suspended. " + problem.Text
	}
	return problem
}

// suspend suspends the ticked credentials, or the account if the form has no list.
func (d *Desk) suspend(v visit, form *actForm) error {
	account, ids := form.Account.Account, form.listTicked()
	put := func(q wire.AccountSuspension) error {
		q.Suspended = true
		answer, err := d.Keys.Helpdesk.PutSuspension(v.context(), account, q)
		if err == nil && answer.Outcome != wire.Done {
			return fmt.Errorf("the cluster didn't carry out the suspension: the outcome is %s", answer.Outcome)
		}
		return err
	}
	var err error
	if len(ids) == 0 {
		err = put(wire.AccountSuspension{})
	}

	// Factors come last, because each ends the browsers and unused seeds that it has added and that aren't suspended.
	rank := map[string]int{}
	for _, k := range form.Account.Credentials {
		if k.Kind == wire.KindBrowser || k.Unused || k.State == wire.StatePending {
			rank[k.ID] = -1
		}
	}
	if len(ids) > maxSuspendedAtOnce {
		slices.SortStableFunc(ids, func(a, b string) int { return rank[a] - rank[b] })
	}

	for some := range slices.Chunk(ids, maxSuspendedAtOnce) {
		// The report comes last, because it removes the browsers that aren't suspended by then.
		reportsTheft := form.Act.Name == actStolenPhone && slices.Contains(some, ids[len(ids)-1])
		err = errors.Join(err, put(wire.AccountSuspension{Credentials: some, Stolen: reportsTheft}))
	}
	if err == nil {
		d.Log.Info("suspended", "by", v.staff.Login, "login", form.Login(), "credentials", ids)
	}
	return err
}

// propose opens the form's proposal, unless the same person has just done that, as with a double click.
func (d *Desk) propose(v visit, form *actForm) (*wire.Proposal, error) {
	if err := form.checkRequestToOfficers(v.r.PostForm); err != nil {
		return nil, err
	}

	q := *form.Act.proposes
	q.Accounts = []wire.Reset{{Account: form.Account.Account, Credentials: form.listProposed()}}
	q.SupportCase = form.SupportCase
	if q.PassHours != 0 {
		q.PassHours = form.Hours
	}
	h := handover{act: nameOfProposal(&q), account: form.Account.Account, requester: v.staff.Account, drawnAt: time.Now()}
	if form.IsMailed {
		h.address = form.Address
	}
	p, err := d.findSameProposal(v.context(), &q, h)
	if err == nil && p == nil {
		if form.HandsOver {
			d.putHashes(h, &q.Accounts[0])
		}
		p, err = d.Keys.Helpdesk.ResetAccounts(v.context(), q)
	}
	if err != nil {
		return nil, err
	}
	d.Log.Info("officers are asked", "by", v.staff.Login, "login", form.Login(), "act", string(h.act), "proposal", p.ID)
	d.outbox.wake()
	return p, nil
}

// findSameProposal returns nil if no open proposal asks for the same.
func (d *Desk) findSameProposal(ctx context.Context, q *wire.Resets, h handover) (*wire.Proposal, error) {
	open, err := d.listOpenProposalsAbout(ctx, h.account)
	for _, p := range open {
		isSame := p.RequestedBy == h.requester && nameOfProposal(p.Resets) == h.act && p.Resets.PassHours == q.PassHours &&
			len(p.Resets.Accounts) == 1 && slices.Equal(p.Resets.Accounts[0].Credentials, q.Accounts[0].Credentials)
		if p.SupportCase != q.SupportCase {
			continue
		}
		if isSame && hasHandover(q) {
			earlier, isFound := d.recoverHandover(&p, h.address)
			isSame = isFound && earlier.address == h.address
		}
		if isSame {
			return &p, nil
		}
	}
	return nil, err
}
