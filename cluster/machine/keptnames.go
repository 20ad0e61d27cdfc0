package machine

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// keptName holds the name and log pseudonym of an erased account, which auditors can read for the tenant's
// KeepNamesDays. Shortening that setting also affects names that are already kept. It converts to an audit.Name.
type keptName struct {
	Pseudonym string `cbor:"1,keyasint"`
	Tenant    string `cbor:"2,keyasint"`
	Account   string `cbor:"3,keyasint"`
	Login     string `cbor:"4,keyasint,omitempty"`
	Created   int64  `cbor:"5,keyasint"`
	Left      int64  `cbor:"6,keyasint,omitempty"`
	Erased    int64  `cbor:"7,keyasint"`
}

func keptNamesOf(tenant string) string { return keptNamePrefix + tenant + "\x00" }

// keptNamePosition returns the end of the key under which an erased account's name is kept. It sorts by erasure time.
func keptNamePosition(erased account.Time, pseudonym string) string {
	return fmt.Sprintf("%016x%s", erased, pseudonym)
}

// AuditName returns the account's names, pseudonym and dates, for an auditor who may read names.
func (a Listed) AuditName() audit.Name {
	name := audit.Name{
		Pseudonym: account.Pseudonym(a.State.Salt, a.Tenant, a.Name), Tenant: a.Tenant, Account: a.Name, Login: a.State.Person.Login,
		Created: int64(a.State.Created), Left: int64(a.State.Person.Suspension.Since),
	}
	if name.Left == 0 && a.State.Management.Erase != 0 {
		name.Left = int64(a.State.Suspended)
	}
	return name
}

// prepareKeptName returns a function that keeps the name of an account that is being erased, if the policy says so.
func prepareKeptName(tx Tx, listed Listed, now account.Time) (write func(), err error) {
	policy, err := State{tx}.SharedPolicy(listed.Tenant)
	if err != nil || policy.KeepNamesDays == 0 {
		return func() {}, err
	}
	name := keptName(listed.AuditName())
	name.Erased = int64(now)
	return func() {
		tx.Set([]byte(keptNamesOf(listed.Tenant)+keptNamePosition(now, name.Pseudonym)), Encode(name))
	}, nil
}

// firstKeptPosition returns the cut-off for the names of a tenant's erased accounts: those that sort before it have
// expired.
func (s State) firstKeptPosition(tenant string, now account.Time) (string, error) {
	policy, err := s.SharedPolicy(tenant)
	return keptNamePosition(max(now+1-account.Time(policy.KeepNamesDays)*dayLength, 0), ""), err
}

// KeptNameQuery selects the kept names of a tenant's erased accounts.
type KeptNameQuery struct {
	Tenant  string
	Account string // empty: all
	From    string // what KeptNames has returned as next
	Now     account.Time
}

// KeptNames returns one page of the names of erased accounts, the oldest first. next is empty at the end.
func (s State) KeptNames(query KeptNameQuery) (names []audit.Name, next string, err error) {
	first, err := s.firstKeptPosition(query.Tenant, query.Now)
	if err != nil {
		return nil, "", err
	}
	prefix := keptNamesOf(query.Tenant)
	var failed error
	err = s.Scan([]byte(prefix), []byte(prefix+max(first, query.From)), func(key, raw []byte) bool {
		if len(names) == maxAccountsAtOnce {
			next = string(key[len(prefix):])
			return false
		}
		if !bytes.Contains(raw, []byte(query.Account)) { // which saves decoding it
			return true
		}
		var name keptName
		if failed = Decode(raw, &name); query.Account == "" || name.Account == query.Account {
			names = append(names, audit.Name(name))
		}
		return failed == nil
	})
	return names, next, errors.Join(err, failed)
}

// TenantsWithExpiredNames lists the tenants that still store names of erased accounts past their retention time.
func (s State) TenantsWithExpiredNames(now account.Time) (tenants []string, err error) {
	for from := keptNamePrefix; ; {
		var tenant, oldest string
		err := s.Scan([]byte(keptNamePrefix), []byte(from), func(key, _ []byte) bool {
			tenant, oldest, _ = strings.Cut(string(key[len(keptNamePrefix):]), "\x00")
			return false
		})
		if err != nil || oldest == "" {
			return tenants, err
		}
		first, err := s.firstKeptPosition(tenant, now)
		if err != nil {
			return nil, err
		}
		if oldest < first {
			tenants = append(tenants, tenant)
		}
		from = keptNamePrefix + tenant + "\x01" // after all its records
	}
}

// ForgetNames deletes one batch of the names of a tenant's erased accounts whose retention time is over. It needs
// levelAuditDetails.
type ForgetNames struct {
	Tenant string `cbor:"1,keyasint"`
}

func (q *ForgetNames) decide(tx Tx, now account.Time) (decision, error) {
	first, err := State{tx}.firstKeptPosition(q.Tenant, now)
	if err != nil {
		return decision{}, err
	}
	prefix := keptNamesOf(q.Tenant)
	var expired [][]byte
	err = tx.Scan([]byte(prefix), nil, func(key, _ []byte) bool {
		if string(key) >= prefix+first {
			return false
		}
		expired = append(expired, bytes.Clone(key))
		return len(expired) < maxAccountsAtOnce
	})
	return decision{
		entryDraft: entryDraft{operation: "forget-names", subject: q.Tenant, detail: fmt.Sprintf("%d names", len(expired))},
		outcome:    account.Done,
		erases:     [][]byte{[]byte(keptNamePrefix)},
		write: func() {
			for _, key := range expired {
				tx.Delete(key)
			}
		},
	}, err
}
