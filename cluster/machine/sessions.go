package machine

import (
	"strongroom.internal/cluster/account"
)

func sessionsKey(tenant, name string) string { return sessionsPrefix + tenant + "\x00" + name }

// Sessions returns an account's stored sessions, including those that are no longer valid.
func (s State) Sessions(tenant, name string) (account.Sessions, error) {
	return readOrZero[account.Sessions](s, sessionsKey(tenant, name))
}

// DueSessions gives fn the accounts whose sessions are to be erased, until fn returns false.
func (s State) DueSessions(now account.Time, fn func(tenant, name string) bool) error {
	return s.scanDue(sessionErasurePrefix, now, fn)
}

// writeSessions brings an account's sessions and their index in line with a decision.
func writeSessions(tx Tx, cmd *account.Command, decision *account.Decision) {
	if decision.Sessions == nil {
		return
	}
	key, was, is :=
		[]byte(sessionsKey(cmd.Tenant, cmd.Account)), decision.FormerSessionErasure, decision.Sessions.ErasureTime()
	if was != is && was != 0 {
		tx.Delete(dueKey(sessionErasurePrefix, was, cmd))
	}
	if was != is && is != 0 {
		tx.Set(dueKey(sessionErasurePrefix, is, cmd), []byte{})
	}
	if is != 0 {
		tx.Set(key, Encode(decision.Sessions))
	} else if was != 0 {
		tx.Delete(key)
	}
}
