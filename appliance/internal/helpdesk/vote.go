package helpdesk

import (
	"errors"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/helpdesk/approval"
)

// ballots say how the person at the browser can vote on a proposal. This only decides what the page offers: the nodes check each vote.
type ballots struct {
	Approve, Reject *wire.PasskeyGet // nil: not offered
	Obstacle        string           // why an officer can't approve
}

func isOwnerOfProposal(o wire.Officer, p *wire.Proposal) bool {
	return p.Resets != nil && slices.ContainsFunc(p.Resets.Accounts, func(r wire.Reset) bool { return strings.EqualFold(r.Account, o.Account) })
}

func (t tenantPolicy) prepareBallots(p *wire.Proposal, account, origin string) (b ballots) {
	officer, isOfficer := t.findOfficer(account)
	if !isOfficer || p.State != stateOpen {
		return b
	}
	approve, err := approval.Vote{Proposal: p, Officer: officer, Approve: true}.Options()
	switch {
	case !slices.Contains(t.Passkeys.OfficerOrigins, origin):
		return ballots{Obstacle: "Officers can't sign at this address. Ask the operators to run “strongroom connect helpdesk check”."}
	case err != nil:
		return ballots{Obstacle: "The policy lists no passkey of yours that works. Ask the operators to add one, or sign on the command line."}
	case isOwnerOfProposal(officer, p):
		b.Obstacle = "This is about your own account, so other officers have to approve it."
	case slices.Contains(p.RejectedBy, officer.Name):
		b.Obstacle = "You have rejected this request, so other officers have to approve it."
	case !slices.Contains(p.ApprovedBy, officer.Name):
		b.Approve = &approve
	}
	if !slices.Contains(p.RejectedBy, officer.Name) {
		reject, _ := approval.Vote{Proposal: p, Officer: officer}.Options() // it has the same passkeys
		b.Reject = &reject
	}
	return b
}

func (d *Desk) handleVote(v visit) error {
	page, err := d.prepareProposalPage(v)
	if err != nil {
		return err
	}
	if err := d.carryVote(v, page); err != nil {
		return d.renderProposal(v, page, d.logAndExplainError(v, err))
	}
	d.outbox.wake()
	v.redirect(page.Path)
	return nil
}

func (d *Desk) carryVote(v visit, page *proposalPage) error {
	officer, isOfficer := page.policy.findOfficer(v.staff.Account)
	choice := v.r.PostForm.Get("vote")
	switch {
	case !isOfficer:
		return badRequest("Only officers can approve or reject a request.")
	case choice != "approve" && choice != "reject":
		return badRequest("Choose Approve or Reject.")
	case choice == "approve" && page.State == stateDone && slices.Contains(page.ApprovedBy, officer.Name),
		choice == "reject" && slices.Contains(page.RejectedBy, officer.Name):
		return nil // the form was sent twice
	case page.State != stateOpen:
		return badRequest("This request was over before your signature arrived.")
	}
	response, err := readPasskeyResponse(v)
	if err != nil {
		return err
	}
	ballot, err := approval.Vote{Proposal: page.Proposal, Officer: officer, Approve: choice == "approve"}.Ballot(response)
	if errors.Is(err, approval.ErrOtherPasskey) {
		return badRequest("The policy doesn't list that passkey for you. Use another one.")
	} else if err != nil {
		return badRequest("That passkey's answer isn't a signature. Try again, or use another browser.")
	}
	decided, err := d.Keys.Helpdesk.DecideProposal(v.context(), page.ID, ballot)
	if err == nil {
		d.Log.Info("vote carried", "officer", officer.Name, "vote", choice, "proposal", page.ID, "state", decided.State)
	}
	return err
}
