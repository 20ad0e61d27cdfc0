package api

import (
	"context"
	"errors"
	"path"
	"time"

	"github.com/hiddeco/sshsig"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var proposalOperations = []operation{
	op("GET /v1/proposals", operator|auditor, "get-proposals", "Read the proposals", `
Those that are open, and those that ended in the last 30 days.`, (*API).getProposals),
	op("GET /v1/proposals/{id}", operator|auditor, "get-proposal", "Read a proposal", "", (*API).getProposal),
	op("POST /v1/proposals/{id}/decisions", operator, "decide-proposal", "Approve or reject a proposal", `
The signature counts, and not who sends it. A rejection is a vote, not a veto: a proposal ends when too few operators are
left to approve it. But whoever made a proposal withdraws it with their rejection.`, (*API).decideProposal),
	op("PUT /v1/operators", operator, "put-operators", "Propose other operators, or another number of approvals", `
It ends all other open proposals.`, (*API).putOperators).creating(),
}

// proposalLife is how long operators have to decide.
const proposalLife = 24 * time.Hour

// act proposes an act to the operators.
func (a *API) act(ctx context.Context, c *call, act machine.Command) (*wire.Proposal, error) {
	roster, err := a.roster()
	if err != nil {
		return nil, err
	}
	if len(roster.Operators) == 0 {
		return a.actWithoutRoster(ctx, c, act)
	}
	id, err := a.node.NewID()
	if err != nil {
		return nil, err
	}
	until := account.Time(a.node.Now().Add(proposalLife).Truncate(time.Second).UnixMilli())
	_, err = a.proposeCluster(ctx, c, machine.Command{Propose: &machine.Propose{
		ID: id, Until: until, Act: act, By: path.Base(c.Identity), Node: a.node.NodeID,
	}})
	if err != nil {
		return nil, err
	}
	return a.proposal(ctx, id)
}

func (a *API) roster() (machine.Roster, error) {
	return node.View(a.node, func(s machine.State) (machine.Roster, error) {
		r, _, err := s.Roster()
		return r, err
	})
}

// proposal reads one as it is after all that was committed before.
func (a *API) proposal(ctx context.Context, id string) (*wire.Proposal, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	return node.View(a.node, func(s machine.State) (*wire.Proposal, error) {
		p, found, err := s.Proposal(id)
		if err == nil && !found {
			err = node.ErrNotFound
		}
		roster, _, errRoster := s.Roster()
		return a.wireProposal(&p, &roster), errors.Join(err, errRoster)
	})
}

func (a *API) wireProposal(p *machine.Proposal, r *machine.Roster) *wire.Proposal {
	w := &wire.Proposal{
		ID: p.ID, Text: p.Text, RejectionText: p.RejectionText(), ProposedBy: p.By, OpenedAt: node.Moment(p.Opened),
		ExpiresAt: node.Moment(p.Until), Needed: p.Needed, ApprovedBy: p.Yes, RejectedBy: p.No,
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
	case !p.Open(a.node.Time()) || p.Roster != r.Number:
		w.State = "expired"
	default:
		w.State = "open"
	}
	return w
}

func (a *API) getProposals(ctx context.Context, _ *call, _ *none) (*wire.Proposals, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	return node.View(a.node, func(s machine.State) (*wire.Proposals, error) {
		roster, _, err := s.Roster()
		if err != nil {
			return nil, err
		}
		all, err := s.Proposals()
		w := &wire.Proposals{Proposals: make([]wire.Proposal, len(all))}
		for i := range all {
			w.Proposals[i] = *a.wireProposal(&all[i], &roster)
			w.Proposals[i].BootProof = nil // for whoever reads the one
		}
		return w, err
	})
}

func (a *API) getProposal(ctx context.Context, c *call, _ *none) (*wire.Proposal, error) {
	return a.proposal(ctx, c.path("id"))
}

func (a *API) decideProposal(ctx context.Context, c *call, r *wire.Ballot) (*wire.Proposal, error) {
	signature, err := sshsig.Unarmor([]byte(r.Signature))
	if err != nil {
		return nil, invalid("signature", "must be what `ssh-keygen -Y sign` writes")
	}
	roster, err := a.roster()
	if err != nil {
		return nil, err
	}
	of, err := a.proposal(ctx, c.path("id"))
	if err != nil && !errors.Is(err, node.ErrNotFound) { // which the log shall have
		return nil, err
	}
	d := &machine.Decide{ID: c.path("id"), Approve: r.Approve, Signature: signature.Marshal()}
	for _, o := range roster.Operators {
		if string(o.Key) == string(signature.PublicKey.Marshal()) {
			d.Operator = o.Name
		}
	}
	if d.Operator == "" {
		return nil, invalid("signature", "must be by the key of an operator; `strongroom cluster status` lists them")
	}
	d.Withdraw = !r.Approve && d.Operator == of.ProposedBy
	result, _, err := a.node.ProposeCluster(ctx, machine.Command{Actor: c.Identity, Decide: d})
	if err != nil {
		return nil, err
	}
	if result.Outcome == account.BadSignature {
		return nil, invalid("signature", "must be over the text of the proposal as it is, with the right namespace")
	}
	p, err := a.proposal(ctx, d.ID)
	if err == nil && result.Outcome == account.Ended && p.State == "open" {
		return nil, node.Refusal(account.Ended) // the operators have changed
	}
	return p, err
}

func (a *API) putOperators(ctx context.Context, c *call, r *wire.Roster) (*wire.Proposal, error) {
	roster, err := Roster(r)
	if err != nil {
		return nil, err
	}
	return a.act(ctx, c, machine.Command{SetRoster: &machine.SetRoster{Roster: *roster}})
}

// WireRoster is the reverse of Roster.
func WireRoster(r *machine.Roster) wire.Roster {
	w := wire.Roster{Approvals: r.Approvals}
	for _, o := range r.Operators {
		w.Operators = append(w.Operators, wire.Operator{Name: o.Name, Key: o.PublicKey()})
	}
	return w
}

// Roster checks operators and their keys.
func Roster(r *wire.Roster) (*machine.Roster, error) {
	roster := &machine.Roster{Approvals: r.Approvals}
	for _, o := range r.Operators {
		parsed, err := machine.ParseOperator(o.Name, o.Key)
		if err != nil {
			return nil, invalid("operators", err.Error())
		}
		roster.Operators = append(roster.Operators, parsed)
	}
	if err := roster.Validate(); err != nil {
		return nil, invalid("operators", err.Error())
	}
	return roster, nil
}
