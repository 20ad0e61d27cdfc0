package machine

import (
	"fmt"
	"strings"

	"strongroom.internal/cluster/account"
)

const leaverTimeDigits = 16 // hex digits

func leaverKey(at account.Time, tenant, name string) []byte {
	return fmt.Appendf(nil, "%s%0*x%s\x00%s", leaverPrefix, leaverTimeDigits, at, tenant, name)
}

// DueLeavers gives fn the accounts of leavers whose wait is over, until fn returns false.
func (s State) DueLeavers(now account.Time, fn func(tenant, name string) bool) error {
	end := string(leaverKey(now+1, "", ""))
	return s.Scan([]byte(leaverPrefix), nil, func(key, _ []byte) bool {
		tenant, name, _ := strings.Cut(string(key[len(leaverPrefix)+leaverTimeDigits:]), "\x00")
		return string(key) < end && fn(tenant, name)
	})
}

// prepareIndexes returns a function that brings the records beside an account in line with a deletion or a suspension: the index of
// leavers, the account's folded name, its kept name, its person's id, and proposals that name it.
func prepareIndexes(tx Tx, cmd *account.Command, d *account.Decision) (write func(), err error) {
	old, err := State{tx}.Account(cmd.Tenant, cmd.Account)
	if err != nil || old == nil || d.Next == nil && !d.Erase {
		return func() {}, err
	}
	was, is := old.Management.Erase, account.Time(0)
	eraseAlias, eraseProposals := func() {}, func() {}
	if !d.Erase {
		is = d.Next.Management.Erase
	} else if eraseAlias, err = prepareAliasErasure(tx, cmd.Tenant, cmd.Account); err == nil {
		eraseProposals, err = prepareProposalErasure(tx, cmd.Tenant, cmd.Account)
	}
	keepName := func() {}
	if d.Erase && err == nil {
		keepName, err = prepareKeptName(tx, Listed{cmd.Tenant, cmd.Account, old}, cmd.Time)
	}
	return func() {
		keepName()
		eraseAlias()
		eraseProposals()
		if d.Erase && old.Person.ID != "" {
			tx.Delete([]byte(personKey(cmd.Tenant, old.Person.ID)))
		}
		if was != is && was != 0 {
			tx.Delete(leaverKey(was, cmd.Tenant, cmd.Account))
		}
		if was != is && is != 0 {
			tx.Set(leaverKey(is, cmd.Tenant, cmd.Account), []byte{})
		}
	}, err
}
