package machine

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// SetUpTenant bundles several acts about one tenant, such as its policy, webhooks and clients, under one approval. Each
// part has the checks, the text, the rules and the log entry of its single act. All parts are done, or none. It needs
// level 5.
type SetUpTenant struct {
	Tenant   string          `cbor:"1,keyasint"`
	Policy   *account.Policy `cbor:"2,keyasint,omitempty"` // nil: it stays
	Frontend *Webhook        `cbor:"3,keyasint,omitempty"` // the webhook for the front-end; nil: it stays
	Clients  []AdmitClient   `cbor:"4,keyasint,omitempty"`

	// From levelWholeSetup on:
	Gateway  *Webhook      `cbor:"135,keyasint,omitempty"` // the webhook for text messages; nil: it stays
	Auditors []AdmitClient `cbor:"136,keyasint,omitempty"` // they read the log of all tenants
}

// levelWholeSetup is the feature level from which a SetUpTenant can have auditors and the gateway's webhook.
const levelWholeSetup = 6

// neededLevel is the feature level from which all nodes know the act's parts.
func (q *SetUpTenant) neededLevel() uint32 {
	if q.Gateway != nil || len(q.Auditors) > 0 {
		return levelWholeSetup
	}
	return levelSetUpTenant
}

// MaxSetupClients is the maximum number of clients, with auditors, in a SetUpTenant. Operators have to read all of
// them.
const MaxSetupClients = 16

const opSetUpTenant = "set-up-tenant"

var auditorIdentity = regexp.MustCompile(`^spiffe://[^/]+/auditor/[^/]+$`)

// parts splits the tenant's setup into separate acts for its policy, webhooks and clients, in the order in which they
// are shown and logged.
func (q *SetUpTenant) parts() (all []operatorAct) {
	if q.Policy != nil {
		all = append(all, &SetPolicy{Tenant: q.Tenant, Policy: *q.Policy})
	}
	if q.Frontend != nil {
		all = append(all, &SetWebhook{Tenant: q.Tenant, Destination: ToFrontend, Webhook: *q.Frontend})
	}
	if q.Gateway != nil {
		all = append(all, &SetWebhook{Tenant: q.Tenant, Destination: ToGateway, Webhook: *q.Gateway})
	}
	for _, admission := range slices.Concat(q.Clients, q.Auditors) {
		all = append(all, &admission)
	}
	return all
}

// check validates each part, and that no two parts change the same record. Each part is decided on the state before the
// act, so it wouldn't see what another one writes.
func (q *SetUpTenant) check(node string) error {
	parts, admissions := q.parts(), slices.Concat(q.Clients, q.Auditors)
	if q.Tenant == "" || strings.Contains(q.Tenant, "\x00") || len(parts) == 0 || len(admissions) > MaxSetupClients {
		return fmt.Errorf("a tenant's setup must name the tenant, change something, and admit at most %d clients",
			MaxSetupClients)
	}
	if q.Frontend != nil && q.Frontend.URL == "" || q.Gateway != nil && q.Gateway.URL == "" {
		return errors.New("a tenant's setup can't remove a webhook")
	}

	for _, admission := range q.Clients {
		if tenant, _ := (&Client{Identity: admission.Identity}).tenantAndRole(); tenant != q.Tenant {
			return errors.New("a tenant's setup admits only clients of its tenant")
		}
	}
	for _, admission := range q.Auditors {
		if !auditorIdentity.MatchString(admission.Identity) {
			return errors.New("a tenant's setup lists an auditor whose SPIFFE ID is not that of an auditor")
		}
	}
	for i, admission := range admissions {
		if slices.ContainsFunc(admissions[:i], func(b AdmitClient) bool {
			return admission.Identity == b.Identity || admission.Key == b.Key
		}) {
			return errors.New("a tenant's setup lists the same client or key twice")
		}
	}

	for _, part := range parts {
		if checked, ok := part.(checkedKind); ok {
			if err := checked.check(node); err != nil {
				return err
			}
		}
	}
	return nil
}

// changedRecord returns a name for what the tenant's setup changes, by which conflicting proposals are found. A setup
// bundles several acts, and this covers only the first; Proposal.changedRecords adds the others.
func (q *SetUpTenant) changedRecord() string { return q.parts()[0].changedRecord() }

// onlyRestricts reports whether each act in the tenant's setup only takes permissions away, so that one operator may
// approve it alone.
func (q *SetUpTenant) onlyRestricts(state State) (bool, error) {
	for _, part := range q.parts() {
		restricting, ok := part.(restrictingAct)
		if !ok {
			return false, nil
		}
		if alone, err := restricting.onlyRestricts(state); err != nil || !alone {
			return false, err
		}
	}
	return true, nil
}

// textLines describes each act in the tenant's setup, for operators to sign. Each begins with "part:", so that the
// whole text has only one line "act:".
func (q *SetUpTenant) textLines(state State) ([]string, error) {
	lines := []string{"act: " + opSetUpTenant, "tenant: " + quoteASCII(q.Tenant)}
	for _, part := range q.parts() {
		own, err := part.textLines(state)
		if err != nil {
			return nil, err
		}
		lines = append(lines, "part: "+strings.TrimPrefix(own[0], "act: "))
		if admission, ok := part.(*AdmitClient); ok {
			_, role := (&Client{Identity: admission.Identity}).tenantAndRole()
			if auditorIdentity.MatchString(admission.Identity) {
				role = "auditor"
			}
			lines = append(lines, "role: "+quoteASCII(role))
		}
		lines = append(lines, own[1:]...)
	}
	return lines, nil
}

// Fits reports whether the text that operators would sign for this setup is within a proposal's size limit.
func (q *SetUpTenant) Fits(state State) (bool, error) { return fitsIntoProposal(state, q) }

// decide carries out all parts, with log entries for each. If one part is refused, nothing changes, and the other parts
// aren't logged.
func (q *SetUpTenant) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: opSetUpTenant, subject: q.Tenant}, outcome: account.RefusedByPolicy,
	}
	if known, err := (State{tx}).AtLeast(q.neededLevel()); err != nil || !known || q.check("") != nil {
		return result, err
	}
	var writes []func()
	for _, part := range q.parts() {
		decided, err := part.decide(tx, now)
		if err != nil || decided.outcome != account.Done {
			result.outcome, result.moreEntries = decided.outcome, []entryDraft{decided.entryDraft}
			return result, err
		}
		result.moreEntries = append(result.moreEntries, decided.entryDraft)
		result.moreEntries = append(result.moreEntries, decided.moreEntries...)
		writes = append(writes, decided.write)
	}
	result.outcome = account.Done
	result.write = func() {
		for _, write := range writes {
			write()
		}
	}
	return result, nil
}
