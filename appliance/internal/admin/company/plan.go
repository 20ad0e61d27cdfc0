package company

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/text"
)

// goal is what the cluster should have.
type goal struct {
	keys              []wire.SetupClient // without a public key while their servers have made none
	policy            wire.Policy
	frontend, gateway webhookGoal
}

// present is what the cluster has.
type present struct {
	trustDomain string
	level       uint32 // the feature level
	tenant      *wire.Tenant
	clients     []wire.Client
}

// plan is the difference between the two.
type plan struct {
	change   wire.TenantSetup
	lines    []string // of the proposal's text, from "act:" on, without those that variableLine matches
	summary  []string // one line for each setting, officer and key
	doors    []string // that it opens
	warnings []string
}

func (p *plan) isEmpty() bool {
	return len(p.change.Clients) == 0 && p.change.Policy == nil && p.change.Frontend == nil && p.change.Gateway == nil
}

// maxRequestBytes is the most that a node takes in a request.
const maxRequestBytes = 64 << 10

// checkSize refuses a plan that the cluster would refuse only after apply has closed applications.
func (p *plan) checkSize(tenant string) error {
	body, err := wire.Marshal(wire.ClientRequest{Tenant: tenant, Setup: &p.change, UntilSuspended: true})
	if err == nil && len(body) > maxRequestBytes {
		err = term.WithExit(term.ExitConfig, fmt.Errorf("nothing was changed, because the proposal would have %d bytes, "+
			"and the limit is %d. Shorten the rules' lists of networks, or enrol_accounts", len(body), maxRequestBytes))
	}
	return err
}

func (p *plan) warn(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}

// makePlan admits no key that the cluster knows, so a suspended one stays suspended.
func makePlan(want goal, has present) (*plan, error) {
	p := &plan{lines: []string{"act: set-up-tenant", has.tenantLine()}}
	if err := p.planPolicy(want.policy, has); err != nil {
		return nil, err
	}
	p.change.Frontend = p.planWebhook("frontend", want.frontend, has)
	p.change.Gateway = p.planWebhook("gateway", want.gateway, has)
	for _, areAuditors := range []bool{false, true} { // in the order of the text
		for _, key := range want.keys {
			if (key.Role == roleAuditor) != areAuditors {
				continue
			}
			if err := p.planKey(key, has); err != nil {
				return nil, err
			}
		}
	}
	if n := len(p.change.Clients); n > machine.MaxSetupClients {
		return nil, fmt.Errorf("%d keys are new, and one proposal can admit at most %d: "+
			"add the servers in two steps", n, machine.MaxSetupClients)
	}
	if has.tenant.Suspended {
		p.warn("the tenant is suspended, and stays that way")
	}
	return p, nil
}

func (p *plan) planPolicy(policy wire.Policy, has present) error {
	before, err := api.Policy(&has.tenant.Policy)
	if err != nil {
		return err
	}
	after, err := api.Policy(&policy)
	if err != nil {
		return err
	}
	p.warnings = append(p.warnings, policyfile.Warnings(policy)...)
	p.warnOfExemptions(has, before.AccessPolicy, after.AccessPolicy)

	changes := machine.Changes(before, after)
	if len(changes) == 0 {
		return nil
	}
	if err := checkNewOfficersHaveAccounts(before.Officers, after.Officers); err != nil {
		return err
	}
	policy.Officers = after.Officers // without comments
	p.change.Policy, p.summary, p.doors = &policy, describePolicyChanges(has.tenant.Policy, policy), listOpenedDoors(has, policy)
	p.warnings = slices.Concat(p.warnings, describeWeakenings(before, after, has.level),
		policyfile.WarnOfChange(has.tenant.Policy, policy))
	p.lines = slices.Concat(p.lines, []string{"part: set-policy", has.tenantLine()}, changes)
	if len(after.Officers) == 1 && !slices.Equal(before.Officers, after.Officers) {
		p.warn("a single officer can take over any account; name at least three")
	}
	return nil
}

func (p *plan) planKey(key wire.SetupClient, has present) error {
	if known := has.findClient(key.PublicKey); known != nil {
		if !has.isInRole(*known, key.Role) && !has.isInRole(*known, roleFrontend) {
			return fmt.Errorf("the key of %s is admitted as %s, and not as a %s of %s. Check the tenant: a server has one connector of each kind",
				key.Name, known.Identity, key.Role, has.tenant.Name)
		}
		if known.State != string(machine.ClientWorking) {
			p.warn(`%s is %s, and this command doesn't change that. See "States" in clients.md`, known.Identity, known.State)
		}
		return nil
	}
	identity := has.identityPrefix(key.Role) + key.Name
	if slices.ContainsFunc(has.clients, func(c wire.Client) bool { return c.Identity == identity }) {
		p.warn("%s has another key, which this proposal revokes. "+
			"That is expected if its server was reinstalled", identity)
	}
	if slices.ContainsFunc(has.clients, func(c wire.Client) bool { return c.Identity == identity && c.Suspended }) {
		p.doors = append(p.doors, key.Name)
	}
	p.change.Clients = append(p.change.Clients, key)
	p.summary = append(p.summary, "admit "+identity)
	p.lines = append(p.lines, "part: admit-client", fmt.Sprintf("role: %+q", key.Role), fmt.Sprintf("client: %+q", identity),
		"key: SHA-256 "+hashKey(key.PublicKey))
	return nil
}

func hashKey(public []byte) string { return fmt.Sprintf("%x", sha256.Sum256(public)) }

func (has present) tenantLine() string { return "tenant: " + strconv.QuoteToASCII(has.tenant.Name) }

func (has present) tenantPrefix() string {
	return "spiffe://" + has.trustDomain + "/tenant/" + has.tenant.Name + "/"
}

func (has present) identityPrefix(role string) string {
	if role == roleAuditor {
		return "spiffe://" + has.trustDomain + "/auditor/"
	}
	return has.tenantPrefix() + role + "/"
}

func (has present) isInRole(c wire.Client, role string) bool {
	return strings.HasPrefix(c.Identity, has.identityPrefix(role))
}

// findClient returns nil for a key that the cluster doesn't know.
func (has present) findClient(public []byte) *wire.Client {
	hash := hashKey(public)
	if i := slices.IndexFunc(has.clients, func(c wire.Client) bool { return c.Key == hash }); i >= 0 {
		return &has.clients[i]
	}
	return nil
}

// identityOf is the name that a key has, or gets.
func (has present) identityOf(key wire.SetupClient) string {
	if known := has.findClient(key.PublicKey); known != nil {
		return known.Identity
	}
	return has.identityPrefix(key.Role) + key.Name
}

// refusesKey reports whether operators have to let a key in again.
func (has present) refusesKey(public []byte) bool {
	known := has.findClient(public)
	return has.tenant.Suspended || known != nil && slices.Contains([]string{"suspended", "expired", "admission_ended"}, known.State)
}

func (has present) servesKey(public []byte) bool {
	known := has.findClient(public)
	return known != nil && !has.refusesKey(public) && known.State != "expired_renewable"
}

func (has present) listTenantClients() []wire.Client {
	return slices.DeleteFunc(slices.Clone(has.clients), func(c wire.Client) bool { return c.Replaced || !strings.HasPrefix(c.Identity, has.tenantPrefix()) })
}

// listOtherClients names those that work, and have none of these keys.
func (has present) listOtherClients(keys []wire.SetupClient) (identities []string) {
	for _, c := range has.listTenantClients() {
		if !c.Suspended && !slices.ContainsFunc(keys, func(key wire.SetupClient) bool { return has.identityOf(key) == c.Identity }) {
			identities = append(identities, c.Identity)
		}
	}
	slices.Sort(identities)
	return identities
}

// variableLine matches the lines whose values the cluster chooses.
var variableLine = text.NewPattern(`^((renew until|present key|version|secret): |` + machine.ShutOutLinePrefix + `)`)

// matches reports whether a proposal does what the plan says, and nothing else.
func (p *plan) matches(proposal *wire.Proposal) bool {
	return slices.Equal(listFixedLines(proposal), p.lines)
}

// listFixedLines returns a proposal's text in the form of plan.lines.
func listFixedLines(proposal *wire.Proposal) []string {
	_, text, _ := strings.Cut(proposal.Text, "\nact: ")
	lines := strings.Split(strings.TrimSuffix("act: "+text, "\n"), "\n")
	return slices.DeleteFunc(lines, variableLine.MatchString)
}
