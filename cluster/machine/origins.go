package machine

import "strongroom.internal/cluster/account"

func originsKey(tenant, name string) string { return originsPrefix + tenant + "\x00" + name }

// Origins returns the places and browsers of an account's recent sign-ins.
func (s State) Origins(tenant, name string) (account.Origins, error) {
	return readOrZero[account.Origins](s, originsKey(tenant, name))
}

// DueOrigins calls fn for each account whose origins have all expired, until fn returns false. The command that erases
// expired sessions erases them too.
func (s State) DueOrigins(now account.Time, fn func(tenant, name string) bool) error {
	return s.scanDue(originErasurePrefix, now, fn)
}

// readOriginsToChange returns the account's origins if the decision affects them, and otherwise nil.
func readOriginsToChange(tx Tx, cmd *account.Command, decision *account.Decision) (*account.Origins, error) {
	isCleanUp := cmd.EndSession != nil && cmd.EndSession.Expired
	if decision.Origin == (account.SignInOrigin{}) && !decision.Erase && !isCleanUp {
		return nil, nil
	}

	origins, err := State{tx}.Origins(cmd.Tenant, cmd.Account)
	return &origins, err
}

// writeOrigins applies a decision to the result of readOriginsToChange, and stores it with the time of its erasure.
func writeOrigins(tx Tx, cmd *account.Command, decision *account.Decision, origins *account.Origins) {
	if origins == nil {
		return
	}

	was := origins.ErasureTime()
	origins.DropExpired(cmd.Time)
	if decision.Erase {
		*origins = account.Origins{}
	} else if decision.Origin != (account.SignInOrigin{}) {
		origins.Add(decision.Origin, decision.Result.Entry, cmd.Time)
	}

	key, is := []byte(originsKey(cmd.Tenant, cmd.Account)), origins.ErasureTime()
	moveDueKey(tx, cmd, originErasurePrefix, was, is)
	if is != 0 {
		tx.Set(key, Encode(origins))
	} else if was != 0 {
		tx.Delete(key)
	}
}
