package attempt

import (
	"testing"
	"time"

	"strongroom.internal/cluster/account"
)

func TestWrongCodesAreForgotten(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	const wrong, right = account.Wrong, account.Accepted
	for _, x := range []struct {
		name     string
		outcomes []account.Outcome
		each     time.Duration
		many     bool
	}{
		{"as many as the limit", []account.Outcome{wrong, wrong, wrong, wrong}, 0, true},
		{"one less", []account.Outcome{wrong, wrong, wrong, right}, 0, false},
		{"slowly", []account.Outcome{wrong, wrong, wrong, wrong, wrong, wrong}, forgetOne, false},
		{"spent ones", []account.Outcome{account.Spent, account.Spent, account.Spent, account.Spent}, 0, true},
		{"locked ones, which nobody compared", []account.Outcome{wrong, wrong, account.Locked, account.Locked}, 0, false},
		{"and enough right ones", []account.Outcome{wrong, wrong, wrong, wrong, right, right, right, right}, 0, false},
	} {
		g := GuessCounter{Limit: 4}
		many, warnings := false, 0
		for i, outcome := range x.outcomes {
			var news bool
			if many, news = g.countOutcome("acme", outcome, start.Add(time.Duration(i)*x.each)); news {
				warnings++
			}
			if other, _ := g.countOutcome("other", right, start); other {
				t.Errorf("%s: another tenant is slowed down", x.name)
			}
		}
		if many != x.many || warnings > 1 {
			t.Errorf("%s: too many %v with %d warnings, want %v", x.name, many, warnings, x.many)
		}
	}
}

func TestRecordDelaysTheAnswersThatAGuesserWaitsFor(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	of := func(outcome account.Outcome) account.Result { return account.Result{Outcome: outcome} }
	for name, x := range map[string]struct {
		verdict Verdict
		delay   bool
	}{
		"a wrong code":                  {Verdict{Result: of(account.Wrong), guessable: true}, true},
		"a spent code":                  {Verdict{Result: of(account.Spent), guessable: true}, true},
		"a repeated code":               {Verdict{Result: of(account.Wrong), guessable: true, repeated: true}, true},
		"a suspended account":           {Verdict{Result: of(account.Suspended), guessable: true}, true},
		"a right code":                  {Verdict{Result: of(account.Accepted), guessable: true}, false},
		"a right one after a wrong one": {Verdict{Result: of(account.Accepted), guessable: true, hadFailures: true}, true},
		"a wrong app password":          {Verdict{Result: of(account.Wrong), hadFailures: true}, false},
	} {
		g := GuessCounter{Limit: 2}
		for range 4 {
			g.countOutcome("acme", account.Wrong, now)
		}
		if delay, _ := g.Record("acme", x.verdict, now); delay != x.delay {
			t.Errorf("%s: delayed %v, want %v", name, delay, x.delay)
		}
	}
}
