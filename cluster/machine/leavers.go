package machine

import (
	"fmt"
	"strings"

	"strongroom.internal/cluster/account"
)

const leaverTimeDigits = 16 // hex digits

// dueKey returns the key of the command's account in an index that is sorted by due time.
func dueKey(prefix string, at account.Time, cmd *account.Command) []byte {
	return fmt.Appendf(nil, "%s%0*x%s\x00%s", prefix, leaverTimeDigits, at, cmd.Tenant, cmd.Account)
}

// moveDueKey changes the time of the command's account in such an index. The time 0 means that it isn't listed.
func moveDueKey(tx Tx, cmd *account.Command, prefix string, was, is account.Time) {
	if was != is && was != 0 {
		tx.Delete(dueKey(prefix, was, cmd))
	}
	if was != is && is != 0 {
		tx.Set(dueKey(prefix, is, cmd), []byte{})
	}
}

// scanDue calls fn for each account that is due by now in a time-sorted index, until fn returns false.
func (s State) scanDue(prefix string, now account.Time, fn func(tenant, name string) bool) error {
	end := string(dueKey(prefix, now+1, &account.Command{}))
	return s.Scan([]byte(prefix), nil, func(key, _ []byte) bool {
		tenant, name, _ := strings.Cut(string(key[len(prefix)+leaverTimeDigits:]), "\x00")
		return string(key) < end && fn(tenant, name)
	})
}

// DueLeavers calls fn for each leaver's account that is due for erasure, until fn returns false. None is due in the
// first week after a restore.
func (s State) DueLeavers(now account.Time, fn func(tenant, name string) bool) error {
	epoch, err := s.Epoch()
	if err != nil || areErasuresPaused(epoch, now) {
		return err
	}
	return s.scanDue(leaverPrefix, now, fn)
}

// areErasuresPaused reports whether the scheduled erasures of accounts still wait after a restore. A deletion may have
// been taken back after the backup, and administrators need time to do that again.
func areErasuresPaused(epoch account.Epoch, now account.Time) bool {
	hadClockAhead := now < epoch.Gap-account.MaxLag // such a restore must not keep the accounts for years
	return epoch.Number > 0 && !hadClockAhead && now < epoch.Gap+account.DefaultRemovalDays*dayLength
}

// prepareIndexes returns a function that updates the records related to an account after its deletion or suspension:
// the schedule of erasures, its alias, the name kept for auditors, its person's id, and proposals that name it.
func prepareIndexes(tx Tx, cmd *account.Command, decision *account.Decision) (write func(), err error) {
	old, err := State{tx}.Account(cmd.Tenant, cmd.Account)
	if err != nil || old == nil || decision.Next == nil && !decision.Erase {
		return func() {}, err
	}
	was, is := old.Management.Erase, account.Time(0)
	eraseAlias, eraseProposals := func() {}, func() {}
	if !decision.Erase {
		is = decision.Next.Management.Erase
	} else if eraseAlias, err = prepareAliasErasure(tx, cmd.Tenant, cmd.Account); err == nil {
		eraseProposals, err = prepareProposalErasure(tx, cmd.Tenant, cmd.Account)
	}
	keepName := func() {}
	if decision.Erase && err == nil {
		keepName, err = prepareKeptName(tx, Listed{cmd.Tenant, cmd.Account, old}, cmd.Time)
	}
	countErasure := func() {}
	if decision.Erase && err == nil {
		countErasure, err = prepareErasureCount(tx, cmd.Tenant, cmd.Account)
	}

	return func() {
		countErasure()
		keepName()
		eraseAlias()
		eraseProposals()
		if decision.Erase && old.Person.ID != "" {
			tx.Delete([]byte(personKey(cmd.Tenant, old.Person.ID)))
		}
		moveDueKey(tx, cmd, leaverPrefix, was, is)
	}, err
}
