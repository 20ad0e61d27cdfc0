package machine

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// Officers returns the people who approve resets in a managed tenant: the officers in its policy, or the operators if
// it lists none. found is false if the tenant isn't managed. The roster's Number is a digest of the list, so changing
// the officers ends their open proposals.
func (s State) Officers(tenant string) (r Roster, found bool, err error) {
	p, err := s.SharedPolicy(tenant)
	if err != nil || !p.Managed {
		return r, false, err
	}
	if len(p.Officers) > 0 {
		r.Operators, err = ParseOfficers(p.Officers)
	} else {
		r, _, err = s.Roster()
	}
	r.Approvals = min(p.Approvals(), len(r.Operators)) // a lab has one operator
	listed := Encode(r)
	for _, o := range r.Operators {
		if o.Account != "" {
			listed = append(listed, o.OfficerEntry()+"\n"...)
		}
	}
	sum := sha256.Sum256(listed)
	r.Number = binary.BigEndian.Uint32(sum[:])
	return r, len(r.Operators) > 0, err
}

// IsOfficersAccount reports whether an account may belong to one of the tenant's officers. It does if an officer's
// entry names it, or if it has an officer's name, ignoring case and domain: ann, Ann@example.com and EXAMPLE\ann all
// match the officer ann. Its person's login counts as its name does, because an account keeps its name after a rename,
// or is named by an id. state is nil if there is no such account.
func (s State) IsOfficersAccount(tenant, name string, state *account.State) (bool, error) {
	officers, _, err := s.Officers(tenant)
	return slices.ContainsFunc(officers.Operators, func(o Operator) bool { return o.mayBeOwnerOf(name, state) }), err
}

// mayBeOwnerOf is IsOfficersAccount for one officer.
func (o Operator) mayBeOwnerOf(name string, state *account.State) bool {
	return o.IsOwnerOf(name) || strings.EqualFold(o.Name, withoutDomain(name)) ||
		state != nil && strings.EqualFold(o.Name, withoutDomain(state.Person.Login))
}

// levelOwnersByName is the feature level from which officers can't approve an act about an account that matches their
// name: see IsOfficersAccount.
const levelOwnersByName = 6

// Approvers returns who may approve an act: the operators or officers who vote on it, except officers whose own account
// it would reset.
func (s State) Approvers(act *Command) (Roster, error) {
	r, _, err := s.Deciders(act)
	if err != nil || act.ResetAccounts == nil {
		return r, err
	}
	r.Operators = slices.DeleteFunc(slices.Clone(r.Operators), func(o Operator) bool { return !o.CanApprove(act) })
	if goesByName, err := s.AtLeast(levelOwnersByName); err != nil || !goesByName {
		return r, err
	}
	for _, a := range act.ResetAccounts.Accounts {
		state, err := s.Account(act.ResetAccounts.Tenant, a.Name)
		if err != nil {
			return r, err
		}
		r.Operators = slices.DeleteFunc(r.Operators, func(o Operator) bool { return o.mayBeOwnerOf(a.Name, state) })
	}
	return r, nil
}

func withoutDomain(name string) string {
	login, _, _ := strings.Cut(name[strings.LastIndexByte(name, '\\')+1:], "@")
	return login
}

// Deciders returns who votes on an act: the tenant's officers for a ResetAccounts, and for a LinkAccounts if the tenant
// is managed. Otherwise the operators sign.
func (s State) Deciders(act *Command) (r Roster, found bool, err error) {
	if act.ResetAccounts != nil {
		return s.Officers(act.ResetAccounts.Tenant)
	}
	if act.LinkAccounts != nil {
		if r, found, err = s.Officers(act.LinkAccounts.Tenant); found || err != nil {
			return r, found, err
		}
	}
	return s.Roster()
}

const levelFormerOfficersProposalsEnd = 7

// prepareEndOfFormerProposals returns a function that closes, for good, a tenant's proposals from a former list of
// officers. Otherwise a policy that puts that list back would reopen them, with their approvals.
func prepareEndOfFormerProposals(tx Tx, tenant string, now account.Time) (write func(), err error) {
	s := State{tx}
	if isOn, err := s.AtLeast(levelFormerOfficersProposalsEnd); err != nil || !isOn {
		return func() {}, err
	}
	all, err := s.Proposals()
	if err != nil {
		return nil, err
	}

	var former []Proposal
	for _, p := range all {
		if !p.Open(now) || p.Act.OfficersTenant() != tenant {
			continue
		}
		deciders, _, err := s.Deciders(&p.Act)
		if err != nil {
			return nil, err
		}
		if p.Roster != deciders.Number {
			former = append(former, p)
		}
	}

	return func() {
		for _, p := range former {
			p.Outcome, p.Ended = account.Conflict.String(), now
			tx.Set([]byte(proposalPrefix+p.ID), Encode(p))
		}
	}, nil
}

// ManagedTenants gives fn the tenants that are managed.
func (s State) ManagedTenants(fn func(tenant string, p account.ManagedPolicy)) error {
	return scanRecords(s, policyPrefix, func(tenant string, p account.Policy) {
		if p.Managed {
			fn(tenant, p.ManagedPolicy)
		}
	})
}

// prepareProposalErasure returns a function that deletes the officers' proposals that name an account. Their times
// would link the log to the person after the account is gone, and an open one would be about the next account of this
// name.
func prepareProposalErasure(tx Tx, tenant, name string) (erase func(), err error) {
	var ids []string
	var failed error
	err = tx.Scan([]byte(proposalPrefix), nil, func(_, raw []byte) bool {
		var p Proposal
		if bytes.Contains(raw, []byte("-accounts\ntenant: ")) {
			failed = Decode(raw, &p)
		}
		if q := p.Act.ResetAccounts; q != nil && q.Tenant == tenant &&
			slices.ContainsFunc(q.Accounts, func(a AccountReset) bool { return a.Name == name }) {
			ids = append(ids, p.ID)
		}
		if p.Act.LinkAccounts.hasAccount(tenant, name) || p.RequestedBy == name && p.Act.OfficersTenant() == tenant {
			ids = append(ids, p.ID)
		}
		return failed == nil
	})
	return func() {
		for _, id := range ids {
			tx.Delete([]byte(proposalPrefix + id))
			tx.Set([]byte(spentPrefix+id), Encode(true))
		}
	}, errors.Join(err, failed)
}
