package machine

import (
	"strings"

	"strongroom.internal/cluster/account"
)

// A tenant's help desk can open proposals for the tenant's officers and relay their votes, but has no vote itself.

// HelpdeskPrefix begins the proposer's name (Proposal.By) if a help desk has opened the proposal. No operator's or
// officer's name has a slash.
const HelpdeskPrefix = "helpdesk/"

// maxHelpdeskProposals is how many proposals the help desks of one tenant have together at one node.
const maxHelpdeskProposals = 64

// OfficersTenant returns the tenant of an operation that a tenant's officers can decide: a ResetAccounts or a
// LinkAccounts. It doesn't check that the tenant has officers. For all other operations, it returns "".
func (c *Command) OfficersTenant() string {
	switch {
	case c.ResetAccounts != nil:
		return c.ResetAccounts.Tenant
	case c.LinkAccounts != nil:
		return c.LinkAccounts.Tenant
	}
	return ""
}

func (p *Proposal) isOfHelpdesk() bool { return strings.HasPrefix(p.By, HelpdeskPrefix) }

// isAllowedForHelpdesk reports whether the proposer is a help desk that may open this proposal. A help desk may only
// propose operations that the officers of a managed tenant decide.
func (q *Propose) isAllowedForHelpdesk(state State) (bool, error) {
	name, isHelpdesk := strings.CutPrefix(q.By, HelpdeskPrefix)
	if !isHelpdesk || !isValidOperatorName(name) || q.Node == "" || q.Act.OfficersTenant() == "" {
		return false, nil
	}
	if isKnown, err := state.AtLeast(levelHelpDesk); err != nil || !isKnown {
		return false, err
	}
	_, isManaged, err := state.Officers(q.Act.OfficersTenant())
	return isManaged, err
}

// competesWith reports whether two proposals count against the same quota, which is per proposer and node. All help
// desks of a tenant share one, because a node could invent their names.
func (p *Proposal) competesWith(other *Proposal) bool {
	if p.isOfHelpdesk() && other.isOfHelpdesk() {
		return p.Node == other.Node && p.Act.OfficersTenant() == other.Act.OfficersTenant()
	}
	return p.Node == other.Node && p.By == other.By
}

func (p *Proposal) places() int {
	if p.isOfHelpdesk() {
		return maxHelpdeskProposals
	}
	return maxProposals
}

// worthKeeping ranks proposals for eviction: the lowest rank is evicted first. A busy help desk's finished proposals
// must not evict an open one.
func (p *Proposal) worthKeeping(now account.Time) int {
	if !p.Open(now) {
		return 0
	}
	return len(p.Yes) + boolToInt(p.isOfHelpdesk())
}
