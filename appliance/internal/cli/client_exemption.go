package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// exemptionChoice is an operator's answer to the question whether a new client applies its tenant's access rules.
type exemptionChoice struct{ isExempt, appliesRules bool }

func (e *exemptionChoice) addFlags(c *cobra.Command) {
	c.Flags().BoolVar(&e.isExempt, "exempt-from-rules", false,
		"Let the client ignore the tenant's access rules, as your own front-end and the agent do")
	c.Flags().BoolVar(&e.appliesRules, "applies-rules", false,
		"The client is a connector that applies the tenant's access rules, such as the portal")
	c.MarkFlagsMutuallyExclusive("exempt-from-rules", "applies-rules")
}

// needsExemption reports whether the admission has to exempt the client too. It fails if the operator has to choose,
// because the client may be a front-end whose sign-ins would be refused.
func (e *exemptionChoice) needsExemption(present wire.Policy, r wire.ClientRequest, isNewClient bool) (bool, error) {
	canSignIn := r.Role == "frontend" || r.Role == "verifier"
	if e.isExempt && !canSignIn {
		return false, term.WithExit(term.ExitUsage, errors.New("--exempt-from-rules needs the role frontend or verifier"))
	}
	policy, err := api.Policy(&present)
	if err != nil {
		return false, err
	}

	isBound := policyfile.HasRuleExemptions(present) && policy.BindsClient(r.Name, account.LevelRuleExemptions)
	if e.isExempt || e.appliesRules {
		return e.isExempt && isBound, nil
	}

	// A verifier with a key of the usual lifetime is a connector, or else a new service that no user depends on yet.
	mayBeFrontEnd := r.Role == "frontend" || (canSignIn && r.KeyLifetimeSeconds != 0)
	if isBound && isNewClient && mayBeFrontEnd && policy.HasEnforcedRules() {
		return false, term.WithExit(term.ExitUsage, fmt.Errorf("nothing was proposed: %s has access rules, and refuses "+
			"the sign-ins of a client that ignores them. For your own front-end or the agent, add --exempt-from-rules. "+
			"For the portal or another connector that applies them, add --applies-rules", r.Tenant))
	}
	return false, nil
}

// findExemptingPolicy returns the policy that the client's admission has to set, or nil if it needs none.
func (e *exemptionChoice) findExemptingPolicy(q request, tenant *wire.Tenant, r wire.ClientRequest) (*wire.Policy, error) {
	known, err := q.GetClients(q.ctx)
	if err != nil {
		return nil, err
	}
	isNewClient := !slices.ContainsFunc(known.Clients, func(c wire.Client) bool {
		return strings.HasSuffix(c.Identity, "/tenant/"+r.Tenant+"/"+r.Role+"/"+r.Name)
	})
	if isNeeded, err := e.needsExemption(tenant.Policy, r, isNewClient); err != nil || !isNeeded {
		return nil, err
	}

	next := tenant.Policy
	next.RuleExemptions = append(slices.Clone(next.RuleExemptions), r.Name)
	return &next, nil
}

// bundleWithPolicy turns a request for an admission into one that also sets the tenant's policy.
func (o *connection) bundleWithPolicy(r *wire.ClientRequest, present, next *wire.Policy) error {
	before, err := api.Policy(present)
	if err != nil {
		return err
	}
	after, err := api.Policy(next)
	if err != nil {
		return err
	}

	o.expectedLines = slices.Concat(o.expectedLines, machine.Changes(before, after), []string{
		"act: set-up-tenant", "part: set-policy", "part: admit-client",
		"tenant: " + strconv.QuoteToASCII(r.Tenant), "role: " + strconv.QuoteToASCII(r.Role),
	})
	r.Setup = &wire.TenantSetup{
		Policy: next, Clients: []wire.SetupClient{{PublicKey: r.PublicKey, Role: r.Role, Name: r.Name}},
	}
	r.PublicKey, r.Role, r.Name = nil, "", ""
	return nil
}

func isExemptionLine(line string) bool { return strings.HasPrefix(line, "rule_exemptions: ") }

// checkAdmissionWithExemption is checkProposalMatchesRequest for the proposal of bundleWithPolicy.
func checkAdmissionWithExemption(p *wire.Proposal, wanted []string) error {
	_, text, _ := strings.Cut(p.Text, "\nact: ")
	for line := range strings.SplitSeq(strings.TrimSuffix("act: "+text, "\n"), "\n") {
		isChosenByCluster := strings.HasPrefix(line, "renew until: ") || strings.HasPrefix(line, "present key: ")
		if !isChosenByCluster && !slices.Contains(wanted, line) {
			return fmt.Errorf("the proposal %s says something that you didn't ask for: %s. "+
				"If nobody has changed the tenant meanwhile, investigate the node that answers", p.ID, line)
		}
	}
	return nil
}
