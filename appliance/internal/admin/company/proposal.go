package company

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/text"
)

// propose returns nil if the cluster has everything.
func (r *run) propose(ctx context.Context) (*wire.Proposal, error) {
	if err := r.readClients(ctx); err != nil { // a connector may have renewed its key meanwhile
		return nil, err
	}
	p, err := r.planCluster()
	if err != nil || p.isEmpty() {
		return nil, err
	}

	request := wire.ClientRequest{Tenant: r.settings.Tenant, Setup: &p.change, UntilSuspended: true}
	return r.findOrOpenProposal(ctx, p.matches, func() (*wire.Proposal, error) {
		return r.Cluster.AdmitClient(ctx, request)
	})
}

// findOrOpenProposal has the operator sign a proposal that matches. It calls openNew only if no such proposal is open.
func (r *run) findOrOpenProposal(
	ctx context.Context, matches func(*wire.Proposal) bool, openNew func() (*wire.Proposal, error),
) (*wire.Proposal, error) {
	all, err := r.Cluster.GetProposals(ctx)
	if err != nil {
		return nil, err
	}
	operator := operatorName(r.cluster, r.PublicKey)
	for _, open := range all.Proposals {
		if !isOpen(&open) || !matches(&open) || slices.Contains(open.RejectedBy, operator) {
			continue
		}
		r.Say("the proposal %s is open already", open.ID)
		if slices.Contains(open.ApprovedBy, operator) {
			return &open, nil
		}
		return r.Sign(&open)
	}

	proposal, err := openNew()
	if err != nil || !isOpen(proposal) {
		return proposal, err
	}
	if !matches(proposal) { // with --yes, nobody reads it
		return nil, fmt.Errorf("the proposal %s isn't what was asked for. Don't sign it. "+
			"If nobody has changed the tenant meanwhile, investigate the node that answers:\n%s", proposal.ID, proposal.Text)
	}
	return r.Sign(proposal)
}

// restrictClient has the operator sign an act about one client that needs nobody else.
func (r *run) restrictClient(ctx context.Context, act, identity string) (err error) {
	var proposal *wire.Proposal
	if act == "withhold-names" {
		proposal, err = r.Cluster.WithholdNames(ctx, wire.NameWithholding{Client: identity})
	} else {
		proposal, err = r.Cluster.Suspend(ctx, wire.Suspension{Client: identity})
	}
	if err != nil || !isOpen(proposal) {
		return err
	}
	if !slices.Equal(listFixedLines(proposal), []string{"act: " + act, fmt.Sprintf("client: %+q", identity)}) {
		return fmt.Errorf("the proposal %s isn't what was asked for. Don't sign it:\n%s", proposal.ID, proposal.Text)
	}

	if proposal, err = r.Sign(proposal); err == nil && isOpen(proposal) {
		err = fmt.Errorf("the proposal %s needs more signatures", proposal.ID)
	}
	return err
}

// listOtherProposals returns the open proposals that would set the tenant up otherwise than a plan.
func (r *run) listOtherProposals(ctx context.Context, p *plan) ([]wire.Proposal, error) {
	all, err := r.Cluster.GetProposals(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all.Proposals, func(other wire.Proposal) bool {
		isOfTenant := slices.Contains(listFixedLines(&other), r.has.tenantLine())
		return !isOpen(&other) || !isOfTenant || !isSetup(other) && !setsPolicy(other) || p.matches(&other)
	}), nil
}

func isSetup(p wire.Proposal) bool { return listFixedLines(&p)[0] == "act: set-up-tenant" }

func setsPolicy(p wire.Proposal) bool { return strings.Contains(p.Text, ": set-policy\ntenant: ") }

// lineOfOpenFlag matches the lines that a proposal can owe to --open alone, with the heading of their part.
var lineOfOpenFlag = text.NewPattern(`^([a-z_.]*(officers|enrol_accounts)\b|part: set-policy|tenant: )`)

// planWithdrawals finds the operator's proposals from another version of the file. One more signature would carry them
// out. Only its author can withdraw a proposal, so the others get a warning.
func (a *Apply) planWithdrawals(ctx context.Context, p *plan, result *Result) error {
	r := a.run
	others, err := r.listOtherProposals(ctx, p)
	if err != nil {
		return err
	}

	ofFile := func(lines []string) []string {
		return slices.DeleteFunc(slices.Clone(lines), lineOfOpenFlag.MatchString)
	}
	for _, other := range others {
		isOwn := isSetup(other) && other.ProposedBy == operatorName(r.cluster, r.PublicKey)
		if isOwn && !slices.Equal(ofFile(listFixedLines(&other)), ofFile(p.lines)) {
			a.withdrawals = append(a.withdrawals, other)
			result.addChange("cluster: withdraw your proposal %s, which differs from the file", other.ID)
		} else {
			r.Say("warning: %s", describeOtherProposal(other))
		}
	}
	return nil
}

func describeOtherProposal(p wire.Proposal) string {
	return fmt.Sprintf("the proposal %s is open, and differs from this plan. "+
		"It ends when %s, or enough other operators, "+
		"run `strongroom proposal reject %[1]s`", p.ID, p.ProposedBy)
}

func (a *Apply) withdrawProposals() error {
	for _, p := range a.withdrawals {
		if ended, err := a.Withdraw(&p); err != nil {
			return fmt.Errorf("withdrawing the proposal %s: %w", p.ID, err)
		} else if ended.State != "withdrawn" {
			return fmt.Errorf("the proposal %s couldn't be withdrawn: it is %s", p.ID, ended.State)
		}
	}
	return nil
}

// checkNoPolicyWaits keeps an interim in place while a proposal is open for which it may have been made.
func (a *Apply) checkNoPolicyWaits(ctx context.Context) error {
	if !slices.ContainsFunc(a.changed, func(in *instance) bool { return in.state.Journal.IsClosed }) {
		return nil
	}

	others, err := a.run.listOtherProposals(ctx, &plan{})
	for _, other := range others {
		if isSetup(other) && setsPolicy(other) {
			return term.WithExit(term.ExitRefused, fmt.Errorf("connectors that were restricted for a policy change "+
				"are not reopened while another proposal could change the policy: %s", describeOtherProposal(other)))
		}
	}
	return err
}

func isOpen(p *wire.Proposal) bool { return p != nil && p.State == "open" }

func operatorName(cluster *wire.Cluster, publicKey string) string {
	for _, o := range cluster.Operators {
		if o.Key == publicKey {
			return o.Name
		}
	}
	return ""
}
