package machine

import (
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
)

// Listed is an account with its tenant and name. Its state may be a phantom: a record for a name that has no account.
type Listed struct {
	Tenant, Name string
	State        *account.State
}

// Accounts calls fn for a tenant's accounts whose names sort after the name in after, in byte order, until fn returns
// false. One call reads a limited number of accounts, so its cost doesn't grow with the tenant. It returns the value of
// after for the next call, or "" if no accounts are left.
func (s State) Accounts(tenant, after string, fn func(Listed) bool) (last string, err error) {
	epoch, err := s.Epoch()
	if err != nil {
		return "", err
	}
	clock, err := s.Clock()
	if err != nil {
		return "", err
	}

	prefix, seen, more := accountKey(tenant, ""), 0, true
	var failed error
	ended := true
	err = s.Scan(prefix, append(accountKey(tenant, after), 0), func(key, raw []byte) bool {
		if seen++; seen > maxAccountsAtOnce || !more {
			ended = false
			return false
		}
		accountState, err := account.DecodeState(raw)
		if err != nil {
			failed = fmt.Errorf("decoding an account: %w", err)
			return false
		}
		last = string(key[len(prefix):])
		more = fn(Listed{tenant, last, clock.correctAccount(accountState.Enter(epoch))})
		return true
	})
	if ended {
		last = ""
	}
	return last, errors.Join(err, failed)
}
