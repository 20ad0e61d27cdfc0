package api

import (
	"context"
	"sync"
	"time"

	"strongroom.internal/cluster/account"
)

// guessing counts the wrong codes of each tenant on this node. An account's own limit doesn't stop an attacker who tries
// a few codes on each of many accounts.
//
// Nobody is refused for it: otherwise an attacker could lock out all people of a tenant.
type guessing struct {
	limit float64 // wrong codes, from which on answers are slow

	mu sync.Mutex // guards of
	of map[string]*wrongCodes
}

// wrongCodes is how many more wrong codes a tenant had than people type by mistake.
type wrongCodes struct {
	excess     float64
	at, warned time.Time
}

const (
	// mistakes is how many wrong codes are usual for each right one.
	mistakes = 0.25
	// forgetOne is the time after which one wrong code is forgotten.
	forgetOne = 10 * time.Second
	// warnAgain is the time between two warnings about a tenant.
	warnAgain = 10 * time.Minute
	// guessPause is how much longer an answer takes that an attacker waits for.
	guessPause = 2 * time.Second
	// maxPaused bounds the answers that wait, for their memory. Others don't wait.
	maxPaused = 4096
)

// note counts an attempt. It says whether there are too many wrong codes, and whether that is news.
func (g *guessing) note(tenant string, outcome account.Outcome, now time.Time) (many, news bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.of[tenant]
	switch outcome {
	case account.Wrong, account.Spent:
		if w == nil {
			w = &wrongCodes{at: now}
			if g.of == nil {
				g.of = map[string]*wrongCodes{}
			}
			g.of[tenant] = w
		}
		w.excess = min(w.now(now)+1, 2*g.limit)
	case account.Accepted, account.Done:
		if w == nil {
			return false, false
		}
		w.excess = max(w.now(now)-mistakes, 0)
	default:
		return w != nil && w.now(now) >= g.limit, false
	}
	w.at = now
	many = w.excess >= g.limit
	if news = many && now.Sub(w.warned) >= warnAgain; news {
		w.warned = now
	}
	return many, news
}

func (w *wrongCodes) now(now time.Time) float64 {
	return max(w.excess-float64(now.Sub(w.at))/float64(forgetOne), 0)
}

// tenants counts the tenants with too many wrong codes.
func (g *guessing) tenants(now time.Time) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, w := range g.of {
		if w.now(now) >= g.limit {
			n++
		}
	}
	return n
}

// slowGuesses counts an attempt with a code, and slows its answer down if somebody guesses at many accounts. failed says
// that the account had wrong codes since its owner's last right one. Then a right code waits too: otherwise the attacker
// would take each late answer for a wrong one, and not wait for it.
func (a *API) slowGuesses(ctx context.Context, c *call, failed bool, result account.Result) {
	if result.Outcome == account.Suspended {
		result.Outcome = account.Wrong // its answer must take as long
	}
	outcome := result.Outcome
	if result.Replayed {
		outcome = account.InvalidOutcome // it was counted
	}
	many, news := a.guessing.note(c.Tenant, outcome, time.Now())
	if news {
		a.log.Warn("somebody may be trying a few codes on each of many accounts: answers about them are slow now",
			"tenant", c.Tenant)
	}
	if !many || !failed && result.Outcome != account.Wrong && result.Outcome != account.Spent {
		return
	}
	leave, ok := a.paused.enter(c.Tenant)
	if !ok {
		return
	}
	defer leave()
	exchangeFromContext(ctx).releasePlace() // its place is for somebody else
	select {
	case <-time.After(guessPause):
	case <-ctx.Done():
	}
}
