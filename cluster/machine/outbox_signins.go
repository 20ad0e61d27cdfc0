package machine

import (
	"strongroom.internal/cluster/account"
)

// Limits for the notices about the progress of sign-ins. Sign-ins work without them, so they are dropped rather than
// allowed to take the room of security warnings, or of other accounts' notices.
const (
	// maxPendingForSignIns is the number of pending notices from which no sign-in's notice is queued.
	maxPendingForSignIns = maxPending - 1_000
	// From longBacklog pending notices on, none is queued for an account that has maxPendingPerAccount of them.
	longBacklog          = 1_000
	maxPendingPerAccount = 16
)

// hasRoomFor reports whether a notice may be queued for its webhook.
func (o *Outbox) hasRoomFor(tx Tx, tenant string, notice *account.Notice) (bool, error) {
	waiting := o.Waiting[ToFrontend]
	if !notice.Kind.IsSignInProgress() || waiting < longBacklog {
		return true, nil
	}
	if mayDrop, err := (State{tx}).AtLeast(account.LevelSignInNoticesYield); err != nil || !mayDrop {
		return true, err
	}
	if waiting >= maxPendingForSignIns {
		return false, nil
	}

	own := 0
	prefix := noticeIndexKey(tenant, noticeRecord{[]byte(pendingPrefixOf(tenant, ToFrontend)), notice.Account})
	err := tx.Scan(prefix, nil, func(_, _ []byte) bool {
		own++
		return own < maxPendingPerAccount
	})
	return own < maxPendingPerAccount, err
}
