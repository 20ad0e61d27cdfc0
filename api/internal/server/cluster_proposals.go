package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/hiddeco/sshsig"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/sshpasskey"
)

var proposalOperations = []operation{
	newOperation("GET /v1/proposals", operator|auditor|officer|helpdesk, "get-proposals", "Read the proposals", `
Those that are open, and those that closed in the last 30 days. Only the officers and the help desk of a tenant see
those about its accounts.`, (*API).getProposals),
	newOperation("GET /v1/proposals/{id}", operator|auditor|officer|helpdesk, "get-proposal", "Read a proposal", "", (*API).getProposal),
	newOperation("POST /v1/proposals/{id}/decisions", operator|officer|helpdesk, "decide-proposal", "Approve or reject a proposal", `
The signature counts, and not who sends it. A rejection is a vote, not a veto: a proposal fails when too few operators are
left to approve it. But a rejection by the proposer withdraws it.

A passkey's approval stops counting if the passkey or its account is suspended while the proposal is open.`, (*API).decideProposal),
	newOperation("PUT /v1/operators", operator, "put-operators", "Propose to change the operators or the number of approvals", `
It cancels all other open proposals. As many of the operators who stay must sign as an approval will need.`, (*API).putOperators).withStatusCreated(),
}

// proposalLife is how long operators have to decide.
const proposalLife = 24 * time.Hour

// proposeToOperators opens a proposal that operators have to approve.
func (a *API) proposeToOperators(ctx context.Context, c *call, act machine.Command) (*wire.Proposal, error) {
	roster, err := a.operatorRoster()
	if err != nil {
		return nil, err
	}
	if len(roster.Operators) == 0 {
		return a.commitWithoutApproval(ctx, c, act)
	}
	if err := a.checkActHasEffect(ctx, &act); err != nil {
		return nil, err
	}
	return a.openProposal(ctx, c, machine.Propose{By: path.Base(c.Identity), Act: act})
}

// checkActHasEffect refuses an act that names nothing, or would change nothing.
func (a *API) checkActHasEffect(ctx context.Context, act *machine.Command) error {
	if err := a.node.Sync(ctx); err != nil {
		return err
	}
	effect, err := node.View(a.node, func(s machine.State) (machine.ActEffect, error) { return s.TryAct(act, a.node.Time()) })

	switch {
	case err != nil:
		return err
	case effect == machine.ActNamesNothing:
		return detailedError{node.ErrNotFound, "nothing was proposed. " + describeMissingTarget(act)}
	case effect == machine.ActChangesNothing:
		return errNoChange
	}
	return nil
}

// describeMissingTarget says what an act hasn't found, and which command lists such things.
func describeMissingTarget(act *machine.Command) string {
	switch {
	case act.Retire != nil:
		return "The cluster has no such node; see `strongroom cluster status`"
	case act.SuspendClient != nil:
		return "The cluster has no such client; see `strongroom client list`"
	case act.SuspendTenant != nil:
		return "The cluster has no such tenant; see `strongroom tenant list`"
	case act.SetWebhook != nil:
		return "The tenant has no such webhook; see `strongroom tenant get`"
	}
	return "The cluster doesn't have what the request names"
}

// openProposal opens a proposal in the name of an operator, an officer or a help desk. q has the proposer, the act
// and any support case.
func (a *API) openProposal(ctx context.Context, c *call, q machine.Propose) (*wire.Proposal, error) {
	id, err := a.node.NewID()
	if err != nil {
		return nil, err
	}
	before, err := a.listOpenProposalsOf(q.By)
	if err != nil {
		return nil, err
	}

	q.ID, q.Node, q.RequestedBy = id, a.node.NodeID, c.onBehalfOf
	q.Until = account.Time(node.Moment(a.node.Time()).Add(proposalLife).Truncate(time.Second).UnixMilli())
	_, err = a.commitClusterCommand(ctx, c, machine.Command{Propose: &q})
	if err != nil {
		return nil, err
	}

	opened, err := a.readWireProposal(ctx, c, id)
	if err != nil {
		return nil, err
	}
	opened.Displaced, err = node.View(a.node, func(s machine.State) (gone []string, _ error) {
		for _, other := range before {
			_, isKept, err := s.Proposal(other.ID)
			if err != nil {
				return nil, err
			}
			if _, hidden := proposalVisibleTo(s, c, other); !isKept && hidden == nil {
				gone = append(gone, other.ID)
			}
		}
		return gone, nil
	})
	return opened, err
}

func (a *API) listOpenProposalsOf(by string) ([]machine.Proposal, error) {
	all, err := node.View(a.node, machine.State.Proposals)
	return slices.DeleteFunc(all, func(p machine.Proposal) bool { return p.By != by || !p.Open(a.node.Time()) }), err
}

func (a *API) operatorRoster() (machine.Roster, error) {
	return node.View(a.node, func(s machine.State) (machine.Roster, error) {
		r, _, err := s.Roster()
		return r, err
	})
}

// visibleProposal is a proposal that the caller may see, and who decides it.
type visibleProposal struct {
	machine.Proposal
	deciders machine.Roster
	awaited  []string // see wire.Proposal.Awaits
}

// proposalVisibleTo returns a proposal with those who decide it, or ErrNotFound if the caller may not see it. Proposals
// to officers name accounts, so only those officers and their help desk see them.
func proposalVisibleTo(s machine.State, c *call, p machine.Proposal) (x visibleProposal, err error) {
	if c.Role == node.Helpdesk {
		err = checkCarriesProposals(s, c, p.Act.OfficersTenant())
	} else if q := p.Act.ResetAccounts; q != nil {
		err = checkSeesResets(s, c, q)
	} else if q := p.Act.LinkAccounts; q != nil {
		err = checkSeesLinks(s, c, q.Tenant)
	} else if c.Role == node.Officer {
		err = node.ErrNoOfficer
	}

	if errors.Is(err, node.ErrNoOfficer) || errors.Is(err, node.ErrNotManaged) {
		return x, node.ErrNotFound
	}

	deciders, _, errDeciders := s.Deciders(&p.Act)
	if err = errors.Join(err, errDeciders); err == nil && p.Outcome == "" && p.Roster == deciders.Number {
		p.Yes, err = s.StandingApprovals(&p, &deciders)
	}
	x = visibleProposal{Proposal: p, deciders: deciders}
	if err != nil || p.Outcome != "" || p.Roster != deciders.Number {
		return x, err
	}

	missing, awaited, err := s.MissingKeyProofs(&p)
	x.Needed, x.awaited = max(p.Needed, len(p.Yes)+missing), awaited
	return x, err
}

// findProposal returns the up-to-date proposal with this id, or ErrNotFound if there is none that the caller may see.
func (a *API) findProposal(ctx context.Context, c *call, id string) (visibleProposal, error) {
	if err := a.node.Sync(ctx); err != nil {
		return visibleProposal{}, err
	}
	return node.View(a.node, func(s machine.State) (visibleProposal, error) {
		p, found, err := s.Proposal(id)
		if err != nil || !found {
			return visibleProposal{}, cmp.Or(err, node.ErrNotFound)
		}
		return proposalVisibleTo(s, c, p)
	})
}

func (a *API) readWireProposal(ctx context.Context, c *call, id string) (*wire.Proposal, error) {
	p, err := a.findProposal(ctx, c, id)
	return a.wireProposal(&p), err
}

func (a *API) wireProposal(p *visibleProposal) *wire.Proposal {
	w := &wire.Proposal{
		ID: p.ID, Text: p.Text, RejectionText: p.RejectionText(), ProposedBy: p.By, OpenedAt: node.Moment(p.Opened),
		ExpiresAt: node.Moment(p.Expiry()), Needed: p.Needed, ApprovedBy: p.Yes, RejectedBy: p.No, Awaits: p.awaited,
		RequestedBy: p.RequestedBy, Resets: wireResets(p.Act.ResetAccounts),
	}
	for _, name := range p.Yes {
		if signature := p.Signatures[name]; signature != nil { // early releases kept none
			w.Signatures = append(w.Signatures, sshpasskey.Armor(signature))
		}
	}
	if p.SupportCase != nil {
		w.SupportCase = wire.SupportCase(*p.SupportCase)
	}
	if p.Act.ApproveNode != nil {
		w.BootProof = p.Act.ApproveNode.Boot
	}

	switch {
	case p.Outcome == account.Done.String():
		w.State = "done"
	case p.Outcome == machine.Rejected, p.Outcome == machine.Withdrawn:
		w.State = p.Outcome
	case p.Outcome != "":
		w.State, w.Outcome = "failed", p.Outcome
	case !p.Open(a.node.Time()) || p.Roster != p.deciders.Number:
		w.State = "expired"
	default:
		w.State = "open"
	}
	return w
}

func (a *API) getProposals(ctx context.Context, c *call, _ *none) (*wire.Proposals, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	return node.View(a.node, func(s machine.State) (*wire.Proposals, error) {
		all, err := s.Proposals()
		w := &wire.Proposals{Proposals: []wire.Proposal{}}
		for i := range all {
			p, err := proposalVisibleTo(s, c, all[i])
			if errors.Is(err, node.ErrNotFound) {
				continue
			}
			if err != nil {
				return nil, err
			}
			shown := a.wireProposal(&p)
			shown.BootProof, shown.Signatures = nil, nil // for whoever reads the one
			w.Proposals = append(w.Proposals, *shown)
		}
		return w, err
	})
}

func (a *API) getProposal(ctx context.Context, c *call, _ *none) (*wire.Proposal, error) {
	return a.readWireProposal(ctx, c, c.pathValue("id"))
}

func (a *API) decideProposal(ctx context.Context, c *call, r *wire.Ballot) (*wire.Proposal, error) {
	signature, key, err := parseBallotSignature(r.Signature)
	if err != nil {
		return nil, err
	}

	of, err := a.findProposal(ctx, c, c.pathValue("id"))
	if errors.Is(err, node.ErrNotFound) && c.Role == node.Operator { // which the log shall have
		of.deciders, err = a.operatorRoster()
	} else if errors.Is(err, node.ErrNotFound) {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).route())
	}
	if q := of.Act.SetPolicy; err == nil && q != nil && q.Policy.FoldNames && r.Approve { // accounts were made since it was proposed
		err = a.node.CheckFolding(ctx, q.Tenant)
	}
	if q := of.Act.SetUpTenant; err == nil && q != nil && q.Policy != nil && q.Policy.FoldNames && r.Approve {
		err = a.node.CheckFolding(ctx, q.Tenant)
	}

	if err != nil {
		return nil, err
	}

	d := &machine.Decide{ID: c.pathValue("id"), Approve: r.Approve, Signature: signature}
	for _, o := range of.deciders.Operators {
		if o.HasKey(key) {
			d.Operator = o.Name
		}
	}

	if d.Operator == "" {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).route())
		return nil, invalidField("signature", "must be by the key of an operator, or for accounts by that of an officer; `strongroom operators list` and `strongroom policy get` list them")
	}

	d.Withdraw = !r.Approve && d.Operator == of.By
	result, _, err := a.node.ProposeCluster(ctx, machine.Command{Actor: c.Identity, Claims: c.Claims, Decide: d})
	if err != nil {
		return nil, err
	}
	if err := a.explainRefusedVote(&of, d, result.Outcome); err != nil {
		return nil, err
	}

	p, err := a.readWireProposal(ctx, c, d.ID)
	if err == nil && result.Outcome == account.Ended && p.State == "open" {
		return nil, node.Refusal(account.Ended) // the operators have changed
	}
	return p, err
}

// parseBallotSignature returns a signature and the key that it names, both as SSH encodes them.
func parseBallotSignature(armored string) (signature, key []byte, err error) {
	if ofPasskey, err := sshpasskey.ParseArmored(armored); err == nil {
		return ofPasskey.Marshal(), ofPasskey.Key.Marshal(), nil
	}
	parsed, err := sshsig.Unarmor([]byte(armored))
	if err != nil {
		return nil, nil, invalidField("signature", "must be what `ssh-keygen -Y sign` writes")
	}
	return parsed.Marshal(), parsed.PublicKey.Marshal(), nil
}

// explainRefusedVote returns an error that says why the nodes refused a vote's signature or its signer, or nil if they
// refused neither.
func (a *API) explainRefusedVote(p *visibleProposal, d *machine.Decide, outcome account.Outcome) error {
	signer := p.deciders.Operator(d.Operator)
	if outcome == account.NotEligible && d.Approve {
		approvers, err := node.View(a.node, func(s machine.State) (machine.Roster, error) { return s.Approvers(&p.Act) })
		if err != nil || approvers.Operator(d.Operator) != nil {
			return err
		}
		return invalidField("signature", "is by the owner of the account: other officers have to approve this")
	}

	if outcome != account.BadSignature {
		return nil
	}
	if _, err := sshpasskey.Parse(d.Signature); err != nil {
		return invalidField("signature", "must be over the text of the proposal as it is, with the right namespace")
	}
	if signer.Account == "" {
		return invalidField("signature",
			"was made with a passkey, which counts only if the officer's entry names their account")
	}
	check, err := node.View(a.node, func(s machine.State) (machine.SignatureCheck, error) { return s.CheckSignature(&p.Proposal, signer, d) })
	return cmp.Or(err, invalidField("signature", "is refused: "+cmp.Or(check.Refusal, "try again")))
}

func (a *API) putOperators(ctx context.Context, c *call, r *wire.Roster) (*wire.Proposal, error) {
	roster, err := Roster(r)
	if err != nil {
		return nil, err
	}
	present, err := a.operatorRoster()
	if err != nil {
		return nil, err
	}

	// New keys can't sign yet, so nothing shows that they work. Only a lab's single operator has to rely on them.
	if kept := present.ListKept(roster); present.Approvals > 1 && len(kept) < roster.Approvals {
		return nil, invalidField("operators", fmt.Sprintf("must keep at least %d of the present keys, because an approval "+
			"needs that many, and new ones may not work. Add or replace operators first, and make the rest of the change "+
			"with their signatures", roster.Approvals))
	}
	return a.proposeToOperators(ctx, c, machine.Command{SetRoster: machine.NewSetRoster(roster)})
}

// WireRoster converts a list of operators to its API form. It is the reverse of Roster.
func WireRoster(r *machine.Roster) wire.Roster {
	w := wire.Roster{Approvals: r.Approvals}
	for _, o := range r.Operators {
		w.Operators = append(w.Operators, wire.Operator{Name: o.Name, Key: o.PublicKey()})
	}
	return w
}

// Roster validates a list of operators and their keys, and converts it to the form that the cluster stores.
func Roster(r *wire.Roster) (*machine.Roster, error) {
	roster := &machine.Roster{Approvals: r.Approvals}
	for _, o := range r.Operators {
		parsed, err := machine.ParseOperator(o.Name, o.Key)
		if err != nil {
			return nil, invalidField("operators", err.Error())
		}
		roster.Operators = append(roster.Operators, parsed)
	}
	if err := roster.ValidateInUse(); err != nil {
		return nil, invalidField("operators", err.Error())
	}
	return roster, nil
}
