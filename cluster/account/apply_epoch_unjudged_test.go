package account

import (
	"testing"

	"strongroom.internal/hsm/otp"
)

// From the time that Unjudged names, the code on the screen isn't spent. Before it, no attempt is judged.
func TestCodesWorkFromTheTimeThatIsNamed(t *testing.T) {
	for _, period := range []uint16{30, 60} {
		for drift := -MaxDrift; drift <= MaxDrift; drift++ {
			for _, second := range []Time{0, 1, 29, 30, 59} {
				e := Epoch{Number: 2, Gap: 1_800_000_000_000 + second*1000}
				token := Credential{ID: "token", Params: otp.Params{Mode: otp.TOTP, Period: period}, Drift: int32(drift)}
				s := (&State{Credentials: []Credential{token}}).Enter(e)
				now := e.Unjudged(s, "", e.Gap)
				if nobody := e.Unjudged(nil, "", e.Gap); now != nobody {
					t.Fatalf("the account is told %d, and a name without one %d", now, nobody)
				}
				if later := e.Unjudged(s, "", now); later != 0 {
					now = later
				}
				shown := otp.StepAt(int64(now), period) + otp.Step(drift)
				if shown <= s.Credentials[0].Watermark || e.Unjudged(s, "", now) != 0 || e.Unjudged(s, "", now-1) != now {
					t.Fatalf("period %d, drift %d: %d ms after the gap, step %d is shown, and %d is spent",
						period, drift, now-e.Gap, shown, s.Credentials[0].Watermark)
				}
			}
		}
	}
}

func TestCodesThatARestoreHasNotSpentAreJudgedAtOnce(t *testing.T) {
	e := Epoch{Number: 2, Gap: 1_800_000_000_000}
	fob, app := Credential{ID: "fob", Params: otp.Params{Mode: otp.HOTP}}, Credential{ID: "app", Params: DecoyParams}
	both := (&State{Credentials: []Credential{fob, app}}).Enter(e)
	for name, x := range map[string]struct {
		until Time
		waits bool
	}{
		"a key fob":                       {e.Unjudged((&State{Credentials: []Credential{fob}}).Enter(e), "", e.Gap), false},
		"a key fob or an app":             {e.Unjudged(both, "", e.Gap), true},
		"the key fob of the two":          {e.Unjudged(both, "fob", e.Gap), false},
		"an app that was added since":     {e.Unjudged(&State{Epoch: 2, Credentials: []Credential{app}}, "", e.Gap), false},
		"an account without credentials":  {e.Unjudged((&State{}).Enter(e), "", e.Gap), true},
		"the clock was ahead at the time": {e.Unjudged(nil, "", e.Gap-3600_000), false},
		"the first epoch":                 {Epoch{}.Unjudged(nil, "", 0), false},
	} {
		if (x.until != 0) != x.waits {
			t.Errorf("%s: it waits until %d", name, x.until)
		}
	}
}
