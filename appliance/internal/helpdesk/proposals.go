package helpdesk

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// Pages call a proposal a request, as staff do.

// States of a proposal.
const stateOpen, stateDone = "open", "done"

// shownEndedProposals is how many proposals that have ended the first page lists, beside the reader's own of the last days.
const shownEndedProposals = 10

func pathOfProposal(id string) string { return "/proposals/" + url.PathEscape(id) }

func isAbout(p *wire.Proposal, account string) bool {
	return p.Resets != nil && slices.ContainsFunc(p.Resets.Accounts, func(r wire.Reset) bool { return r.Account == account })
}

// listProposals lists the tenant's proposals, the newest first.
func (d *Desk) listProposals(ctx context.Context) ([]wire.Proposal, error) {
	list, err := d.Keys.Helpdesk.GetProposals(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(list.Proposals, func(a, b wire.Proposal) int { return b.OpenedAt.Compare(a.OpenedAt) })
	return list.Proposals, nil
}

// proposalRow is a proposal in plain words.
type proposalRow struct {
	*wire.Proposal
	Path, What, Whose, Asker string
}

func (d *Desk) describeProposal(ctx context.Context, p *wire.Proposal) proposalRow {
	row := proposalRow{Proposal: p, Path: pathOfProposal(p.ID), What: "Link accounts to people", Whose: "several accounts", Asker: p.ProposedBy}
	if a, isKnown := findAct(nameOfProposal(p.Resets)); isKnown {
		row.What, row.Whose = a.Title, fmt.Sprintf("%d accounts", len(p.Resets.Accounts))
		if len(p.Resets.Accounts) == 1 {
			row.Whose = d.findLogin(ctx, p.Resets.Accounts[0].Account)
		}
	}
	if p.RequestedBy != "" {
		row.Asker = d.findLogin(ctx, p.RequestedBy)
	}
	return row
}

func (d *Desk) describeProposals(v visit, proposals []wire.Proposal) (rows []proposalRow) {
	for _, p := range proposals {
		rows = append(rows, d.describeProposal(v.context(), &p))
	}
	return rows
}

// showHome shows the search, and the proposals.
func (d *Desk) showHome(v visit) error {
	all, err := d.listProposals(v.context())
	if err != nil {
		return err
	}
	var open, ended []wire.Proposal
	for _, p := range all {
		switch {
		case p.State == stateOpen:
			open = append(open, p)
		case len(ended) < shownEndedProposals || p.RequestedBy == v.staff.Account && time.Since(p.ExpiresAt) < ticketLife:
			ended = append(ended, p)
		}
	}
	data := map[string]any{
		"Open": d.describeProposals(v, open), "Ended": d.describeProposals(v, ended),
		"Warned": d.listWarnedUsers(v.context()),
	}
	return d.renderPage(v, view{Page: "home", Title: "Find a person", Data: data})
}

// proposalPage is the page of one proposal.
type proposalPage struct {
	proposalRow
	policy       tenantPolicy
	Owner        *subject        // nil: it is about several accounts, or the account is gone
	Credentials  []credentialRow // those that it names, and the account still has
	Removed      int             // how many others it names
	Ballots      ballots
	Warnings     []string
	OfficersMail mailState // while it is open

	// What becomes of its link or pass.
	Secret     string // "link" or "pass"; empty: it has none, or it was proposed on the command line
	IsLost     bool   // this desk can't compute it
	MailedTo   string
	OwnersMail mailState // after the last approval
	Issued     *issued   // nil: it doesn't work now
	CanShow    bool
	WasShown   bool // to the reader
	WasSent    bool // by this request
}

func (d *Desk) prepareProposalPage(v visit) (*proposalPage, error) {
	p, err := d.Keys.Helpdesk.GetProposal(v.context(), v.r.PathValue("id"))
	if slices.Contains([]string{"not-found", "invalid", "no-route"}, wire.ProblemName(err)) {
		return nil, refusal{http.StatusNotFound, "There is no such request. Requests are kept for 30 days."}
	} else if err != nil {
		return nil, err
	}
	page := &proposalPage{proposalRow: d.describeProposal(v.context(), p)}
	err = errNobody
	if p.Resets != nil && len(p.Resets.Accounts) == 1 {
		err = d.addOwner(v, page)
	}
	if errors.Is(err, errNobody) {
		page.policy, err = d.fetchPolicy(v.context())
	}
	page.Ballots = page.policy.prepareBallots(p, v.staff.Account, Origin(d.URL))
	return page, err
}

// addOwner adds what there is to say about the only account of a proposal.
func (d *Desk) addOwner(v visit, page *proposalPage) error {
	p, reset := page.Proposal, page.Resets.Accounts[0]
	c, err := d.openCaseFile(v.context(), "", reset.Account)
	if err != nil {
		return err
	}
	page.policy, page.Owner = c.policy, &c.subject
	for _, row := range c.listCredentials() {
		isLater := p.State != stateOpen && row.AddedAt.After(p.OpenedAt) // new backup codes have the old ones' id
		if slices.Contains(reset.Credentials, row.ID) && !isLater {
			page.Credentials = append(page.Credentials, row)
		}
	}
	page.Removed = len(reset.Credentials) - len(page.Credentials)

	if p.State == stateOpen {
		page.Warnings = d.listActWarnings(v.context(), c, nameOfProposal(p.Resets))
	}
	if p.State == stateOpen && d.Mail != nil {
		if page.OfficersMail, err = d.readMailState(v.context(), newOfficersMailing(p, reset.Account)); err != nil {
			return err
		}
	}
	return d.addHandover(v, page, c)
}

// addHandover adds what becomes of a proposal's link or pass.
func (d *Desk) addHandover(v visit, page *proposalPage, c caseFile) (err error) {
	p := page.Proposal
	if !hasHandover(p.Resets) || !strings.HasPrefix(p.ProposedBy, "helpdesk/") || p.RequestedBy == "" {
		return nil
	}
	h, isFound := d.recoverHandover(p, c.mailAddress())
	if page.Secret, page.IsLost, page.MailedTo = "link", !isFound, h.address; p.Resets.PassHours != 0 {
		page.Secret = "pass"
	}
	if page.Issued, err = d.findIssued(v.context(), p, c); page.Issued == nil {
		return err
	}

	if page.MailedTo != "" {
		page.OwnersMail, err = d.readMailState(v.context(), page.Issued.newMailing())
	} else {
		page.CanShow, err = d.canShow(v, page.Issued)
		page.WasShown = !page.CanShow && p.RequestedBy == v.staff.Account
	}
	return err
}

func (d *Desk) renderProposal(v visit, page *proposalPage, problem refusal) error {
	return d.renderPage(v, view{Page: "proposal", Title: page.What + ": " + page.Whose, Problem: problem, Data: page})
}

func (d *Desk) showProposal(v visit) error {
	page, err := d.prepareProposalPage(v)
	if err != nil {
		return err
	}
	return d.renderProposal(v, page, refusal{})
}

// mailHandoverAgain sends the mail to the same address. Any member of staff may: it shows them nothing.
func (d *Desk) mailHandoverAgain(v visit) error {
	page, err := d.prepareProposalPage(v)
	if err != nil {
		return err
	}
	if page.Issued == nil || page.MailedTo == "" || d.Mail == nil {
		return d.renderProposal(v, page, refusal{http.StatusGone, "There is nothing to mail."})
	}
	if _, ok := d.guard.ChargeKey("mail " + page.ID); !ok {
		return d.renderProposal(v, page, errTooManyTries)
	}
	m := d.composeHandoverMail(v.context(), page.Issued)
	m.Key = "" // otherwise, mail programs would hide it as a copy
	if err := d.Mail.Send(v.context(), m); err != nil {
		d.Log.Error("the owner can't be mailed", "login", page.Whose, "error", err)
		return d.renderProposal(v, page, refusal{http.StatusServiceUnavailable, "The mail server didn't take it. Try again later, or ask for a new " +
			page.Secret + " that is shown to you."})
	}
	d.Log.Info("mailed again", "by", v.staff.Login, "login", page.Whose, "proposal", page.ID)
	page.WasSent = true
	return d.renderProposal(v, page, refusal{})
}
