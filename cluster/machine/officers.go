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
func (s State) Officers(tenant string) (roster Roster, found bool, err error) {
	policy, err := s.SharedPolicy(tenant)
	if err != nil || !policy.Managed {
		return roster, false, err
	}
	if len(policy.Officers) > 0 {
		roster.Operators, err = ParseOfficers(policy.Officers)
	} else {
		roster, _, err = s.Roster()
	}
	roster.Approvals = min(policy.Approvals(), len(roster.Operators)) // a lab has one operator
	listed := Encode(roster)
	for _, officer := range roster.Operators {
		if officer.Account != "" {
			listed = append(listed, officer.OfficerEntry()+"\n"...)
		}
	}
	sum := sha256.Sum256(listed)
	roster.Number = binary.BigEndian.Uint32(sum[:])
	return roster, len(roster.Operators) > 0, err
}

// IsOfficersAccount reports whether an account may belong to one of the tenant's officers. It does if an officer's
// entry names it, or if it has an officer's name, ignoring case and domain: ann, Ann@example.com and EXAMPLE\ann all
// match the officer ann. Its person's login counts as its name does, because an account keeps its name after a rename,
// or is named by an id. state is nil if there is no such account.
func (s State) IsOfficersAccount(tenant, name string, accountState *account.State) (bool, error) {
	officers, _, err := s.Officers(tenant)
	return slices.ContainsFunc(officers.Operators, func(o Operator) bool {
		return o.mayBeOwnerOf(name, accountState)
	}), err
}

// mayBeOwnerOf is IsOfficersAccount for one officer.
func (o Operator) mayBeOwnerOf(name string, accountState *account.State) bool {
	return o.IsOwnerOf(name) || strings.EqualFold(o.Name, withoutDomain(name)) ||
		accountState != nil && strings.EqualFold(o.Name, withoutDomain(accountState.Person.Login))
}

// levelOwnersByName is the feature level from which officers can't approve an act about an account that matches their
// name: see IsOfficersAccount.
const levelOwnersByName = 6

// Approvers returns who may approve an act: the operators or officers who vote on it, except officers whose own account
// it would reset.
func (s State) Approvers(act *Command) (Roster, error) {
	roster, _, err := s.Deciders(act)
	if err != nil || act.ResetAccounts == nil {
		return roster, err
	}
	roster.Operators = slices.DeleteFunc(slices.Clone(roster.Operators), func(o Operator) bool {
		return !o.CanApprove(act)
	})
	if goesByName, err := s.AtLeast(levelOwnersByName); err != nil || !goesByName {
		return roster, err
	}
	for _, target := range act.ResetAccounts.Accounts {
		accountState, err := s.Account(act.ResetAccounts.Tenant, target.Name)
		if err != nil {
			return roster, err
		}
		roster.Operators = slices.DeleteFunc(roster.Operators, func(o Operator) bool {
			return o.mayBeOwnerOf(target.Name, accountState)
		})
	}
	return roster, nil
}

func withoutDomain(name string) string {
	login, _, _ := strings.Cut(name[strings.LastIndexByte(name, '\\')+1:], "@")
	return login
}

// Deciders returns who votes on an act. A managed tenant's officers decide a ResetAccounts and a LinkAccounts. In other
// tenants, the operators decide links, resumptions and removals, and nobody decides the other acts about accounts. The
// operators decide everything else.
func (s State) Deciders(act *Command) (roster Roster, found bool, err error) {
	if act.ResetAccounts != nil {
		return s.findDecidersOfAccounts(act.ResetAccounts)
	}
	if act.LinkAccounts != nil {
		if roster, found, err = s.Officers(act.LinkAccounts.Tenant); found || err != nil {
			return roster, found, err
		}
	}
	return s.Roster()
}

func (s State) findDecidersOfAccounts(act *ResetAccounts) (roster Roster, found bool, err error) {
	hasPermits, err := s.AtLeast(account.LevelPermits)
	if err != nil {
		return roster, false, err
	}
	if act.Remove && !hasPermits {
		return roster, false, nil
	}

	roster, found, err = s.Officers(act.Tenant)
	if err != nil {
		return roster, false, err
	}
	if !found && hasPermits && (act.Resume || act.Remove) {
		return s.Roster()
	}
	return roster, found, nil
}

const levelFormerOfficersProposalsEnd = 7

// prepareEndOfFormerProposals returns a function that closes, for good, a tenant's proposals from a former list of
// officers. Otherwise a policy that puts that list back would reopen them, with their approvals.
func prepareEndOfFormerProposals(tx Tx, tenant string, now account.Time) (write func(), err error) {
	state := State{tx}
	if isOn, err := state.AtLeast(levelFormerOfficersProposalsEnd); err != nil || !isOn {
		return func() {}, err
	}
	all, err := state.Proposals()
	if err != nil {
		return nil, err
	}

	var former []Proposal
	for _, proposal := range all {
		if !proposal.Open(now) || proposal.Act.OfficersTenant() != tenant {
			continue
		}
		deciders, _, err := state.Deciders(&proposal.Act)
		if err != nil {
			return nil, err
		}
		if proposal.Roster != deciders.Number {
			former = append(former, proposal)
		}
	}

	return func() {
		for _, proposal := range former {
			proposal.Outcome, proposal.Ended = account.Conflict.String(), now
			tx.Set([]byte(proposalPrefix+proposal.ID), Encode(proposal))
		}
	}, nil
}

// ManagedTenants gives fn the tenants that are managed.
func (s State) ManagedTenants(fn func(tenant string, p account.ManagedPolicy)) error {
	return scanRecords(s, policyPrefix, func(tenant string, policy account.Policy) {
		if policy.Managed {
			fn(tenant, policy.ManagedPolicy)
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
		var proposal Proposal
		if bytes.Contains(raw, []byte("-accounts\ntenant: ")) {
			failed = Decode(raw, &proposal)
		}
		if reset := proposal.Act.ResetAccounts; reset != nil && reset.Tenant == tenant &&
			slices.ContainsFunc(reset.Accounts, func(a AccountReset) bool { return a.Name == name }) {
			ids = append(ids, proposal.ID)
		}
		if proposal.Act.LinkAccounts.hasAccount(tenant, name) ||
			proposal.RequestedBy == name && proposal.Act.OfficersTenant() == tenant {
			ids = append(ids, proposal.ID)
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
