package attempt

import (
	"sync"
	"time"

	"strongroom.internal/cluster/account"
)

// GuessCounter counts the wrong codes of each tenant on this node. An account's own limit doesn't stop an attacker who tries
// a few codes on each of many accounts.
//
// Nobody is refused for it: otherwise an attacker could lock out all people of a tenant.
type GuessCounter struct {
	Limit float64 // wrong codes, from which on answers are slow

	mu       sync.Mutex // guards byTenant
	byTenant map[string]*wrongCodes
}

// wrongCodes is how many more wrong codes a tenant had than people type by mistake.
type wrongCodes struct {
	excess     float64
	at, warned time.Time
}

const (
	// usualMistakes is how many wrong codes are usual for each right one.
	usualMistakes = 0.25
	// forgetOne is the time after which one wrong code is forgotten.
	forgetOne = 10 * time.Second
	// warnAgain is the time between two warnings about a tenant.
	warnAgain = 10 * time.Minute
)

// noteGuessing keeps what Record needs to know of an evaluation.
func (v *Verdict) noteGuessing(state *account.State, cmd *account.Command) {
	v.hadFailures = state != nil && state.Failures > 0
	v.guessable = cmd.VerifyAppPassword == nil && cmd.VerifyBackupCode == nil
	v.repeated = cmd.Verify != nil && state.Repeated(cmd.Verify.Repeat, cmd.Time) ||
		cmd.Enter != nil && state.Repeated(cmd.Enter.Repeat, cmd.Time)
}

// Record counts a verdict. delay says that its answer has to wait, because somebody guesses at many accounts. warn says that operators
// haven't been told of that lately.
//
// On an account with wrong codes, a right one waits too. Otherwise the attacker would take each late answer for a wrong one, and not
// wait for it.
func (g *GuessCounter) Record(tenant string, v Verdict, now time.Time) (delay, warn bool) {
	if !v.guessable {
		return false, false
	}
	outcome := v.Result.Outcome
	if outcome == account.Suspended {
		outcome = account.Wrong // its answer must take as long
	}
	counted := outcome
	if v.Result.Replayed || v.repeated { // it was counted, and a client that has saved a code tries no new one
		counted = account.InvalidOutcome
	}
	many, warn := g.countOutcome(tenant, counted, now)
	return many && (v.hadFailures || outcome == account.Wrong || outcome == account.Spent), warn
}

// countOutcome counts an attempt. It says whether there are too many wrong codes, and whether that is news.
func (g *GuessCounter) countOutcome(tenant string, outcome account.Outcome, now time.Time) (many, news bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.byTenant[tenant]
	switch outcome {
	case account.Wrong, account.Spent:
		if w == nil {
			w = &wrongCodes{at: now}
			if g.byTenant == nil {
				g.byTenant = map[string]*wrongCodes{}
			}
			g.byTenant[tenant] = w
		}
		w.excess = min(w.excessAt(now)+1, 2*g.Limit)
	case account.Accepted, account.Done:
		if w == nil {
			return false, false
		}
		w.excess = max(w.excessAt(now)-usualMistakes, 0)
	default:
		return w != nil && w.excessAt(now) >= g.Limit, false
	}
	w.at = now
	many = w.excess >= g.Limit
	if news = many && now.Sub(w.warned) >= warnAgain; news {
		w.warned = now
	}
	return many, news
}

// excessAt returns what isn't forgotten by then.
func (w *wrongCodes) excessAt(now time.Time) float64 {
	return max(w.excess-float64(now.Sub(w.at))/float64(forgetOne), 0)
}

// CountGuessedTenants counts the tenants with too many wrong codes.
func (g *GuessCounter) CountGuessedTenants(now time.Time) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, w := range g.byTenant {
		if w.excessAt(now) >= g.Limit {
			n++
		}
	}
	return n
}
