package machine

import "strongroom.internal/cluster/account"

func warnedKey(tenant, name string) []byte { return []byte(warnedPrefix + tenant + "\x00" + name) }

// WarnedAccounts is like Accounts, but reads only the accounts that have warnings. Some of those may be outdated.
func (s State) WarnedAccounts(tenant, after string, fn func(Listed) bool) (last string, err error) {
	var names []string
	prefix := warnedKey(tenant, "")
	err = s.Scan(prefix, append(warnedKey(tenant, after), 0), func(key, _ []byte) bool {
		names = append(names, string(key[len(prefix):]))
		return len(names) <= maxAccountsAtOnce
	})
	if err != nil {
		return "", err
	}

	wantsMore := true
	for i, name := range names {
		if !wantsMore || i == maxAccountsAtOnce {
			return names[i-1], nil
		}
		state, err := s.Account(tenant, name)
		if err != nil {
			return "", err
		}
		wantsMore = state == nil || fn(Listed{tenant, name, state})
	}
	return "", nil
}

// indexWarnings keeps an account in the index of WarnedAccounts for as long as it has warnings.
func indexWarnings(tx Tx, cmd *account.Command, decision *account.Decision) {
	switch {
	case !decision.ChangesWarnedIndex:
	case decision.Erase || len(decision.Next.Warnings.List) == 0:
		tx.Delete(warnedKey(cmd.Tenant, cmd.Account))
	default:
		tx.Set(warnedKey(cmd.Tenant, cmd.Account), []byte{})
	}
}
