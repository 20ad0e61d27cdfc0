package helpdesk

import (
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

// personPage is all that staff see of one person.
type personPage struct {
	caseFile
	IsKeptOut        bool
	Findings         []findingRow
	Closing, Opening []*offer
	Credentials      []credentialRow
	Attempts         []attemptRow
	Proposals        []proposalRow // the open ones about this account
}

type findingRow struct {
	finding
	Offers []*offer
}

// openCaseFile finds a person by their login, or else by their account.
func (d *Desk) openCaseFile(ctx context.Context, login, account string) (c caseFile, err error) {
	if login != "" {
		c.subject, err = d.findSubjectByLogin(ctx, login)
	} else {
		c.subject, err = d.findSubjectByAccount(ctx, account)
	}
	if err != nil {
		return c, err
	}
	c.policy, err = d.fetchPolicy(ctx)
	c.PasskeyRequired, c.Now = c.policy.Passkeys.Required, time.Now()
	return c, err
}

func (d *Desk) showPerson(v visit) error {
	query := v.r.URL.Query()
	c, err := d.openCaseFile(v.context(), query.Get("login"), query.Get("account"))
	if err != nil {
		return err
	}
	page := newPersonPage(c)
	if c.Account != nil && c.policy.Officers != nil {
		open, err := d.listOpenProposalsAbout(v.context(), c.Account.Account)
		if err != nil {
			return err
		}
		page.Proposals = d.describeProposals(v, open)
	}
	return d.renderPage(v, view{Page: "person", Title: c.Name(), Data: page})
}

func newPersonPage(c caseFile) personPage {
	page := personPage{
		caseFile: c, Closing: c.makeOffers(actStolenPhone, actSuspendAccount),
		Opening: c.makeOffers(actPass, actInvite, actReset, actUnlock, actResume, actResumeAccount),
	}
	for _, f := range diagnose(c.situation) {
		page.Findings = append(page.Findings, findingRow{finding: f, Offers: c.makeOffers(f.Cures...)})
		page.IsKeptOut = page.IsKeptOut || f.KeepsOut
	}
	if c.Account == nil {
		return page
	}
	for _, k := range c.Account.Credentials {
		row := newCredentialRow(k)
		if isActive(k) {
			row.Action = c.makeOffer(actSuspend, k.ID)
		}
		page.Credentials = append(page.Credentials, row)
	}
	page.Attempts = describeAttempts(c.Account.Attempts)
	return page
}

func (d *Desk) listOpenProposalsAbout(ctx context.Context, account string) ([]wire.Proposal, error) {
	all, err := d.listProposals(ctx)
	return slices.DeleteFunc(all, func(p wire.Proposal) bool { return p.State != stateOpen || !isAbout(&p, account) }), err
}

// handleEndSessionForm ends one of a person's sessions, or all. One that is gone already is no error.
func (d *Desk) handleEndSessionForm(v visit) error {
	c, err := d.openCaseFile(v.context(), "", v.r.PostForm.Get("account"))
	if err != nil {
		return err
	}
	id := v.r.PostForm.Get("session")
	if c.Account == nil || id == "" {
		return badRequest("That names no session. Open the person's page again.")
	}
	if _, err := d.Keys.Helpdesk.EndSession(v.context(), c.Account.Account, id); err != nil && !hasProblem(err, "not-found") {
		return err
	}
	d.Log.Info("session ended", "by", v.staff.Login, "login", c.Login(), "session", id)
	v.redirect(c.Path())
	return nil
}
