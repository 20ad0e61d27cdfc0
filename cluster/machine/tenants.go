package machine

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/memo"
	"strongroom.internal/hsm"
)

// Policy reads a tenant's policy; a tenant without one has the zero policy.
func (s State) Policy(tenant string) (account.Policy, error) {
	return readOrZero[account.Policy](s, policyPrefix+tenant)
}

// Tenants are the sorted names of all tenants that have a policy, a webhook, a client or an account.
func (s State) Tenants() (names []string, err error) {
	clients, err := s.Clients()
	for _, client := range clients {
		if _, path, found := strings.Cut(client.Identity, "/tenant/"); found {
			name, _, _ := strings.Cut(path, "/")
			names = append(names, name)
		}
	}
	for _, prefix := range []string{policyPrefix, webhookPrefix, accountPrefix} {
		for next := []byte(prefix); next != nil && err == nil; {
			from := next
			next = nil
			err = s.Scan([]byte(prefix), from, func(key, _ []byte) bool {
				name, _, _ := strings.Cut(string(key[len(prefix):]), "\x00")
				names, next = append(names, name), []byte(prefix+name+"\x01") // after all its records
				return false
			})
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

var decodedPolicies memo.Memo[account.Policy]

// SharedPolicy returns a tenant's policy from a cache. The caller must not change its slices.
func (s State) SharedPolicy(tenant string) (policy account.Policy, err error) {
	raw, err := s.Get([]byte(policyPrefix + tenant))
	if err == nil && raw != nil {
		policy, err = decodeCached(&decodedPolicies, raw)
	}
	if err != nil {
		return policy, fmt.Errorf("reading the policy of %q: %w", tenant, err)
	}
	return policy, nil
}

// SetPolicy replaces a tenant's policy.
type SetPolicy struct {
	Tenant string         `cbor:"1,keyasint"`
	Policy account.Policy `cbor:"2,keyasint"`
}

func (p *SetPolicy) check(string) error {
	_, err := ParseOfficers(p.Policy.Officers)
	return errors.Join(p.Policy.Validate(), err)
}

func (p *SetPolicy) decide(tx Tx, now account.Time) (decision, error) {
	isTooEarly, err := p.isTooEarly(State{tx})
	if err != nil || isTooEarly || account.Time(p.Policy.EnrolUntil) > now+account.MaxWaiver {
		return decision{entryDraft: entryDraft{operation: "set-policy", subject: p.Tenant}, outcome: account.RefusedByPolicy}, err
	}
	old, next, err := p.resolve(State{tx})
	if err != nil {
		return decision{}, err
	}

	resolved := &SetPolicy{Tenant: p.Tenant, Policy: next}
	changes, err := resolved.draftChangeEntries(State{tx}, old)
	if err != nil {
		return decision{}, err
	}
	endFormerProposals, err := prepareEndOfFormerProposals(tx, p.Tenant, now)
	if err != nil {
		return decision{}, err
	}
	writeTightenings, err := resolved.prepareTightenings(tx, &old)
	return decision{
		entryDraft: entryDraft{operation: "set-policy", subject: p.Tenant, detail: jsonString(next)}, outcome: account.Done,
		moreEntries: changes,
		write: func() {
			tx.Set([]byte(policyPrefix+p.Tenant), Encode(next))
			writeTightenings()
			endFormerProposals()
			resolved.updateSweeps(tx, &old, now)
		},
	}, err
}

// onlyRestricts reports whether the new policy only turns permissions off. One operator may approve that alone, so that
// nobody has to wait during an attack. From feature level 2 on, it is false for an unchanged policy: setting that would
// do nothing but cancel other operators' open proposals about the policy.
func (p *SetPolicy) onlyRestricts(state State) (bool, error) {
	old, next, err := p.resolve(state)
	if err == nil && bytes.Equal(Encode(old), Encode(next)) {
		counts, err := state.AtLeast(levelSamePolicyNeedsQuorum)
		return !counts, err
	}
	return err == nil && OnlyRestrictsPolicy(old, next), err
}

// OnlyRestrictsPolicy reports whether the next policy is the old one, or only turns permissions off.
func OnlyRestrictsPolicy(old, next account.Policy) bool {
	old.Officers, old.OfficerOrigins = slices.Clone(old.Officers), slices.Clone(old.OfficerOrigins)
	for _, door := range []struct{ old, next *bool }{
		{&old.AllowReveal, &next.AllowReveal},
		{&old.AllowImport, &next.AllowImport},
		{&old.AllowAppPasswords, &next.AllowAppPasswords},
		{&old.AllowTwoStepImport, &next.AllowTwoStepImport},
		{&old.OpenEnrolment, &next.OpenEnrolment},
		{&old.Recovery.Allow, &next.Recovery.Allow},
		{&old.Reset.ByCode, &next.Reset.ByCode},
		{&old.AllowWebReset, &next.AllowWebReset},
		{&old.TellSpent, &next.TellSpent},
		{&old.NoResetWait, &next.NoResetWait},
	} {
		*door.old = *door.old && *door.next
	}
	if len(next.Officers) > 0 { // officers may leave; with none left, the operators would take their place
		old.Officers = keptOfficers(old.Officers, next.Officers)
	}
	old.NarrowWaiverTo(next.AccessPolicy)
	old.OfficerOrigins = slices.DeleteFunc(old.OfficerOrigins, func(o string) bool { return !slices.Contains(next.OfficerOrigins, o) })
	return bytes.Equal(Encode(old), Encode(next))
}

// textLines has a line for second_factor only if the act names it. Otherwise its value follows from the other lines,
// and release 1.11's command line signs no line that it hasn't asked for.
func (p *SetPolicy) textLines(state State) ([]string, error) {
	old, next, err := p.resolve(state)
	if err != nil {
		return nil, err
	}
	if p.Policy.SecondFactor == "" {
		next.SecondFactor = old.SecondFactor
	}

	shutOut, err := state.describeShutOutClients(p.Tenant, old.AccessPolicy, next.AccessPolicy)
	return slices.Concat([]string{"act: set-policy", "tenant: " + quoteASCII(p.Tenant)}, Changes(old, next), shutOut), err
}

// Certify records that the authority signed a client's certificate.
type Certify struct {
	Identity string            `cbor:"1,keyasint"` // SPIFFE ID
	SHA256   [sha256.Size]byte `cbor:"2,keyasint"` // of the certificate's DER
	NotAfter account.Time      `cbor:"3,keyasint"`
}

func (c *Certify) decide(Tx, account.Time) (decision, error) {
	return decision{entryDraft: entryDraft{
		operation: opCertify, key: hsm.KeyAuthority, subject: c.Identity,
		detail: fmt.Sprintf("sha256 %x, not after %s", c.SHA256, rfc3339(c.NotAfter)),
	}, outcome: account.Done}, nil
}

// Refuse logs that a node has refused a client's requests, because of the client's role or because their target doesn't
// exist.
type Refuse struct {
	Subject   string          `cbor:"1,keyasint"` // the route of the first
	Outcome   account.Outcome `cbor:"2,keyasint"`
	Coalesced uint32          `cbor:"3,keyasint,omitempty"` // others since the client's entry before
}

func (q *Refuse) decide(Tx, account.Time) (decision, error) {
	return decision{
		entryDraft: entryDraft{operation: "refuse-request", subject: q.Subject}, outcome: q.Outcome, coalesced: q.Coalesced,
	}, nil
}
