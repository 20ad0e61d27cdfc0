package helpdesk

import (
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/letters"
)

// personPage is all that staff see of one person.
type personPage struct {
	caseFile
	Verdict          verdict
	Findings         []findingRow
	Instructions     []string // what they type at the company's gateways
	Closing, Opening []*offer
	Credentials      []credentialRow
	History          history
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

	d.addPasswordExpiry(v.context(), &c.subject)
	page := newPersonPage(c)
	if c.Account != nil && c.Account.Waiver == nil && len(d.Portal.Gateways) > 0 && page.Verdict.Tone != toneBad {
		gate := &access.Gate{Cluster: d.Keys.Verifier, Directory: d.Directory}
		outlook := gate.ReadOutlook(v.context(), d.Portal.Gateways, c.Account.Account)
		page.Instructions = letters.DescribeGateways(d.Portal.ChooseLanguage("en"), outlook)
	}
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
	}

	if c.Account != nil {
		page.Credentials, page.History = c.listCredentials(), c.readHistory()
	}
	for i, row := range page.Credentials {
		if credential.IsActive(row.Credential) {
			page.Credentials[i].Action = c.makeOffer(actSuspend, row.ID)
		}
	}

	page.Verdict = page.chooseVerdict()
	return page
}

// verdict is the heading of a person's findings.
type verdict struct{ Tone, Text string }

// The tones of a verdict, which are classes of the style sheet.
const (
	toneGood   = "good"
	toneUnsure = "unsure"
	toneBad    = "bad"
)

func (p personPage) chooseVerdict() verdict {
	isKeptOut := slices.ContainsFunc(p.Findings, func(f findingRow) bool { return f.KeepsOut })
	isWarned := !p.History.WarnedAt.IsZero() && !p.History.HasNewPassword && !p.History.IsDismissed
	last, _ := p.History.findLastAttempt()
	isRefusedSince := last.IsRefused() && last.At.After(p.History.WarnedAt)
	hasSettledWarning := !p.History.WarnedAt.IsZero() && !isRefusedSince

	switch {
	case isWarned && isKeptOut:
		return verdict{toneBad, "Somebody else may know their password, and they can't get in"}
	case isWarned:
		return verdict{toneBad, "Somebody else may know their password"}
	case isKeptOut:
		return verdict{toneBad, "Why they can't get in"}
	case hasSettledWarning && p.History.IsDismissed:
		return verdict{toneUnsure, "There was a warning, and they have dismissed it"}
	case hasSettledWarning:
		return verdict{toneUnsure, "There was a warning, and their password has changed since"}
	case p.PasswordMayHaveExpired:
		return verdict{toneUnsure, "Their account is open, but their password is old"}
	case p.Account != nil && p.Account.Waiver != nil:
		return verdict{toneUnsure, "They haven't enrolled, so only some applications let them in"}
	case p.History.IsIncomplete:
		return verdict{toneUnsure, "Their account is open, but their sign-ins aren't checked"}
	case last.IsRefused():
		return verdict{toneUnsure, "Their account is open, but their last attempt was refused"}
	case p.HasRules():
		return verdict{toneGood, "Nothing here keeps them out, but an access rule may"}
	}
	return verdict{toneGood, "Nothing here keeps them out"}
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
	_, err = d.Keys.Helpdesk.EndSession(v.context(), c.Account.Account, id)
	if err != nil && wire.ProblemName(err) != "not-found" {
		return err
	}
	d.Log.Info("session ended", "by", v.staff.Login, "login", c.Login(), "session", id)
	v.redirect(c.Path())
	return nil
}
