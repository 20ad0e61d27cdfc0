package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

const (
	// maxRefusedActors bounds for how many clients at once a node tells refusals apart; those of others are one client's.
	maxRefusedActors = 1024
	// subjectOthers is the subject of theirs.
	subjectOthers = "others"
)

// refusalCounter counts requests that a node refused at once: by the client's role, or because there is nothing that they could
// be about (see Require). Nothing was done for them, so they don't wait for their entry, and no client may fill the log with
// them. The first one of each client has an entry. Those within account.CoalesceFor of it are counted, and then have one
// together. The counts are lost when a node ends.
type refusalCounter struct {
	mu      sync.Mutex // guards byActor
	byActor map[string]*actorRefusals
}

// actorRefusals is what a client was refused since its last entry.
type actorRefusals struct {
	subject string // of the first
	outcome account.Outcome
	count   uint32
	written time.Time // of the last entry
}

// NoteRefusal notes for the log that a request was refused by its client's role. It doesn't wait.
func (n *Node) NoteRefusal(c Caller, route string) {
	n.refusals.countRefusal(c.Identity, route, account.RefusedByPolicy)
}

func (r *refusalCounter) countRefusal(actor, subject string, outcome account.Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.byActor[actor]
	if x == nil && len(r.byActor) >= maxRefusedActors {
		actor, subject = subjectOthers, subjectOthers
		x = r.byActor[actor]
	}
	if x == nil {
		x = &actorRefusals{}
		if r.byActor == nil {
			r.byActor = make(map[string]*actorRefusals)
		}
		r.byActor[actor] = x
	}
	if x.count == 0 {
		x.subject, x.outcome = subject, outcome
	}
	if x.count < 1<<32-1 {
		x.count++
	}
}

// hasRecentEntry says that a client had an entry a moment ago, under which the next refusals are counted.
func (r *refusalCounter) hasRecentEntry(actor string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.byActor[actor]
	return x != nil && now.Sub(x.written) < coalesceFor
}

// markLogged notes that a client's refusal has an entry already.
func (r *refusalCounter) markLogged(actor string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byActor[actor] == nil && len(r.byActor) < maxRefusedActors {
		if r.byActor == nil {
			r.byActor = make(map[string]*actorRefusals)
		}
		r.byActor[actor] = &actorRefusals{written: now}
	}
}

// takeDue returns the refusals to log now, by actor, and resets their counts. It forgets actors that weren't refused for a while.
func (r *refusalCounter) takeDue(now time.Time) map[string]actorRefusals {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := make(map[string]actorRefusals)
	for actor, x := range r.byActor {
		switch {
		case now.Sub(x.written) < coalesceFor:
		case x.count == 0:
			delete(r.byActor, actor)
		default:
			due[actor] = *x
			x.count, x.written = 0, now
		}
	}
	return due
}

func (r *refusalCounter) putBack(actor string, x actorRefusals) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := r.byActor[actor]; now != nil {
		x.count += min(now.count, 1<<32-1-x.count)
	}
	r.byActor[actor] = &x
}

const coalesceFor = time.Duration(account.CoalesceFor) * time.Millisecond

func (n *Node) logAllRefusals(ctx context.Context) error {
	return errors.Join(n.logDueRefusals(ctx, &n.refusals), n.logDueRefusals(ctx, &n.notFoundRefusals))
}

func (n *Node) logDueRefusals(ctx context.Context, r *refusalCounter) error {
	var errs []error
	due := r.takeDue(n.Now())
	for _, actor := range slices.Sorted(maps.Keys(due)) {
		x := due[actor]
		name := actor
		if x.subject == subjectOthers {
			name = ""
		}
		_, _, err := n.ProposeCluster(ctx, machine.Command{Actor: name, Refuse: &machine.Refuse{Subject: x.subject, Outcome: x.outcome, Coalesced: x.count - 1}})
		if err != nil {
			r.putBack(actor, x)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
