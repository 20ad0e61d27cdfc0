package dirsync

import (
	"fmt"
	"time"
)

// maxReplicaLag is how far a fallback server may be behind the first one. Between sites, Active Directory replicates
// every three hours by default, and a change may cross two links.
const maxReplicaLag = 6 * time.Hour

// HeldChange is a change that a run on a fallback server leaves out, because it would undo a recent suspension or
// creation that this server may not know of yet.
type HeldChange struct {
	Change         Change // Resume or Suspend
	Account, Login string
	Until          time.Time // a run on the first server doesn't wait for that
}

// Describe says what waits, why, and for how long.
func (h HeldChange) Describe() string {
	event := "suspended"
	if h.Change == Suspend {
		event = "created"
	}
	return fmt.Sprintf("%s waits for the first server, or until %s: the account was %s recently",
		h.Change, h.Until.UTC().Format(time.RFC3339), event)
}

// mayBeUnreplicated reports whether the list of people may be older than an event in an account.
func (b *planner) mayBeUnreplicated(event time.Time) bool {
	return b.rules.ReplicaLag > 0 && b.now.Sub(event) < b.rules.ReplicaLag
}

// holdChange records that a step lacks a change, because that would undo an event.
func (b *planner) holdChange(change Change, step Step, event time.Time) {
	b.Held = append(b.Held, HeldChange{
		Change: change, Account: step.Account, Login: step.Owner.Login, Until: event.Add(b.rules.ReplicaLag),
	})
}

// maxLoggedHolds bounds the log lines of one run. After a rollout, every account is new.
const maxLoggedHolds = 10

// logFallback logs that a run has read a fallback server, and what it holds back for that reason.
func (s *Synchroniser) logFallback(plan *Plan) {
	if plan.Fallback == "" {
		return
	}

	s.Log.Warn("the first server in urls has failed, so this run has read a replica that may lag",
		"server", plan.Fallback, "held", len(plan.Held))
	for _, held := range plan.Held[:min(len(plan.Held), maxLoggedHolds)] {
		s.Log.Info("hold", "account", held.Account, "login", held.Login, "reason", held.Describe())
	}
}
