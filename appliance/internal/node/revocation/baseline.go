package revocation

import (
	"cmp"
	"errors"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm/otp"
)

// Baseline is what is open in the state that a restore begins with. Give it each record with AddRecord, and the rest of
// the state with ReadCluster.
type Baseline struct {
	TrustDomain string
	Head        audit.Head // of the log's current tree
	Epoch       uint32

	accounts map[string]*baselineAccount // by pseudonym
	clients  []machine.Client
	members  []machine.Member
	err      error // of a record that can't be read

	suspendedTenants []string
}

// baselineAccount has only what the replay needs, so that a million accounts fit into memory.
type baselineAccount struct {
	tenant, name           string
	isSuspendedByHand      bool
	isSuspendedByDirectory bool
	credentials            []string // the ids of those that work
	liftable               []string // what a client has suspended: ids of credentials, and "" for the account
	factors                []string // credentials without the app passwords
	tokens                 []hotpToken
}

type hotpToken struct {
	id      string
	stream  string   // the same for tokens that show the same codes
	counter otp.Step // the next one that is expected
}

// AddRecord takes any record of the state, and keeps what it needs of an account.
func (b *Baseline) AddRecord(key, value []byte) {
	owner, err := machine.ReadAccountRecord(key, value)
	b.err = cmp.Or(b.err, err)
	if owner.State == nil || owner.State.Phantom {
		return
	}

	b.addAccount(owner)
}

func (b *Baseline) addAccount(owner machine.Listed) {
	state := owner.State.Enter(account.Epoch{Number: b.Epoch})
	kept := &baselineAccount{
		tenant: owner.Tenant, name: owner.Name, credentials: state.ListCredentialsAfterRestore(),
		isSuspendedByHand: state.IsSuspendedByHand(), isSuspendedByDirectory: state.Person.Suspension.Since != 0,
	}
	if state.IsSuspendedByHand() && !state.IsSuspendedByStaff() {
		kept.liftable = append(kept.liftable, "")
	}
	for _, suspension := range state.Suspensions {
		if !state.IsSuspendedByStaff(suspension.Credential) {
			kept.liftable = append(kept.liftable, suspension.Credential)
		}
	}

	kept.factors = slices.DeleteFunc(slices.Clone(kept.credentials), func(id string) bool { return state.AppPassword(id) != nil })
	for _, c := range state.Credentials {
		if c.Params.Mode == otp.HOTP {
			kept.tokens = append(kept.tokens, hotpToken{id: c.ID, stream: cmp.Or(string(c.SeedMAC), c.ID), counter: c.Counter})
		}
	}

	if b.accounts == nil {
		b.accounts = map[string]*baselineAccount{}
	}
	b.accounts[account.Pseudonym(state.Salt, owner.Tenant, owner.Name)] = kept
}

// ReadCluster reads the records that aren't about accounts.
func (b *Baseline) ReadCluster(s machine.State) error {
	var errs [3]error
	b.clients, errs[0] = s.Clients()
	b.members, errs[1] = s.Members()
	b.suspendedTenants, errs[2] = s.SuspendedTenants()
	return errors.Join(b.err, errors.Join(errs[:]...))
}
