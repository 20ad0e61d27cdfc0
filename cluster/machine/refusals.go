package machine

import (
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// DueRefusals calls fn for each account that is due a log entry summing up its refused attempts, until fn returns
// false.
func (s State) DueRefusals(now account.Time, fn func(tenant, name string) bool) error {
	return s.scanDue(refusalsPrefix, now, fn)
}

// indexRefusals updates the index that says when an account is due a log entry summing up its refused attempts.
// Whatever stores a decision must call it.
func indexRefusals(tx Tx, cmd *account.Command, decision *account.Decision) {
	was, is := decision.FormerRefusalsDue, decision.Next.RefusalsDue()
	if was == is || decision.Next == nil && !decision.Erase {
		return
	}

	if was != 0 {
		tx.Delete(dueKey(refusalsPrefix, was, cmd))
	}
	if is != 0 {
		tx.Set(dueKey(refusalsPrefix, is, cmd), []byte{})
	}
}

// isOfAct reports whether the log entry records the officers' own action. It is false for a summary of earlier refused
// attempts, which is only written at the same time.
func (a changedAccount) isOfAct() bool { return a.entry.Operation != audit.OpCountRefusals }
