package account

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"strongroom.internal/hsm/otp"
)

// disaster is an account with an app, a token with a counter and a phone that is being verified. Somebody has seen every code
// that was ever accepted, and types them again. At some moment the cluster loses all that happened since a backup.
type disaster struct {
	*world
	accepted map[string]func() *Command // by the code: how to send it again
	backup   []byte
	counter  otp.Step // of the token when the backup was made
	restored bool
}

// once delivers a command with a code, which must not have been accepted before.
func (d *disaster) once(code string, make func() *Command) {
	if d.apply(make()).Outcome != Accepted {
		return
	}
	if d.accepted[code] != nil {
		d.t.Fatalf("%s was accepted twice", code)
	}
	d.accepted[code] = make
}

func (d *disaster) verify(id string, step otp.Step) {
	d.once(fmt.Sprint(id, " ", step), func() *Command {
		c := d.command()
		c.Verify = &Verify{Keys: d.state.Keys, Evaluated: true, Matches: []Match{{id, step}}, MACs: 3}
		return c
	})
}

// resync types two codes in a row. Both are spent by it.
func (d *disaster) resync(id string, step otp.Step) {
	make := func() *Command {
		c := d.command()
		c.Resync = &Resync{Credential: id, Keys: d.state.Keys, Evaluated: true, Matches: []otp.Step{step}, MACs: 20}
		return c
	}
	if d.apply(make()).Outcome != Accepted {
		return
	}
	for _, s := range []otp.Step{step, step + 1} {
		if code := fmt.Sprint(id, " ", s); d.accepted[code] != nil {
			d.t.Fatalf("%s was accepted twice", code)
		} else {
			d.accepted[code] = make
		}
	}
}

// typePhoneCode types the code of a number that was sent to the phone.
func (d *disaster) typePhoneCode(n uint32) {
	d.once(fmt.Sprint("phone code ", n), func() *Command {
		c, live := d.command(), d.state.LivePhoneCode(d.policy, "phone", d.now)
		c.VerifyPhone = &VerifyPhone{Phone: "phone", Code: live, Evaluated: true, Matched: live == n && n > 0, MACs: 1}
		return c
	})
}

func (d *disaster) restore() {
	was, err := DecodeState(d.backup)
	if err != nil {
		d.t.Fatalf("%v", err)
	}
	d.state, err = DecodeState(EncodeState(was.Enter(newEpoch(1, d.now))))
	if err != nil {
		d.t.Fatalf("the state of a new epoch is refused: %v", err)
	}
	d.restored = true
}

func newDisaster(t fataler) *disaster {
	d := &disaster{world: newWorld(t), accepted: map[string]func() *Command{}}
	for _, set := range []func(*Command){
		func(c *Command) { c.Create = &Create{} },
		func(c *Command) {
			c.Enrol = &Enrol{Credential: Credential{
				ID: "app", Kind: Authenticator, Params: totp6, Seed: []byte("app"), SeedVersion: 1, KeyVersion: 1,
			}, Door: ImportedDoor}
		},
		func(c *Command) {
			c.Enrol = &Enrol{Credential: Credential{
				ID: "token", Kind: Authenticator, Params: hotp6, Seed: []byte("token"), SeedVersion: 1, KeyVersion: 1,
			}, Door: ImportedDoor}
		},
		func(c *Command) { c.AddPhone = &AddPhone{Phone: Phone{ID: "phone", Number: "+14155550100"}} },
	} {
		c := d.command()
		set(c)
		if r := d.apply(c); r.Outcome != Done {
			t.Fatalf("%+v", r)
		}
	}
	d.backup = EncodeState(d.state)
	return d
}

func TestNoCodeIsAcceptedTwiceAfterARestore(t *testing.T) {
	restores, accepted := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		d := newDisaster(rt)
		step := func(rt *rapid.T) otp.Step {
			return otp.StepAt(int64(d.now), 30) + otp.Step(rapid.IntRange(-12, 12).Draw(rt, "step"))
		}
		counter := func(rt *rapid.T, ahead int) otp.Step {
			c := d.state.Find("token").Counter + otp.Step(rapid.IntRange(-3, ahead).Draw(rt, "counter"))
			if !d.restored {
				c = min(c, d.counter+GapCounters-2) // nobody uses more of them
			}
			return max(c, 0)
		}
		rt.Repeat(map[string]func(*rapid.T){
			"wait":        func(rt *rapid.T) { d.now += Time(rapid.IntRange(1, 90).Draw(rt, "seconds")) * second },
			"app":         func(rt *rapid.T) { d.verify("app", step(rt)) },
			"token":       func(rt *rapid.T) { d.verify("token", counter(rt, LookAhead)) },
			"app twice":   func(rt *rapid.T) { d.resync("app", step(rt)) },
			"token twice": func(rt *rapid.T) { d.resync("token", counter(rt, GapCounters)) },
			"text": func(rt *rapid.T) {
				c := d.command()
				c.SendPhone = &SendPhone{Phone: "phone"}
				d.apply(c)
			},
			"type": func(rt *rapid.T) { d.typePhoneCode(d.state.LivePhoneCode(d.policy, "phone", d.now)) },
			"correct the clocks": func(rt *rapid.T) {
				if d.restored { // before, it could move the gap's end before a code that was accepted
					d.setClocksBack(Time(rapid.IntRange(6, 600).Draw(rt, "seconds")) * second)
				}
			},
			"unlock": func(rt *rapid.T) { d.now = max(d.now, d.state.RetryAt) },
			"replay": func(rt *rapid.T) {
				for _, code := range slices.Sorted(maps.Keys(d.accepted)) {
					if d.apply(d.accepted[code]()).Outcome == Accepted {
						rt.Fatalf("%s was accepted again", code)
					}
				}
			},
			"backup": func(rt *rapid.T) {
				if !d.restored {
					d.backup, d.counter = EncodeState(d.state), d.state.Find("token").Counter
				}
			},
			"disaster": func(rt *rapid.T) {
				if !d.restored && len(d.accepted) > 0 {
					d.restore()
					restores++
				}
			},
		})
		accepted += len(d.accepted)
	})
	t.Logf("%d restores; %d codes were accepted, each once", restores, accepted)
	if restores == 0 || accepted == 0 {
		t.Error("the test has shown nothing")
	}
}

func TestTheNextCodeWorksAfterARestore(t *testing.T) {
	d := newDisaster(t)
	d.verify("app", otp.StepAt(int64(d.now), 30))
	d.verify("token", 0)
	if len(d.accepted) != 2 {
		t.Fatal("no code was accepted before the disaster")
	}
	d.restore()
	d.verify("token", 1) // the button was pressed once
	if len(d.accepted) != 2 {
		t.Error("the token's next code was accepted: it may have been used in the gap")
	}
	d.now = d.state.RetryAt
	d.verify("token", GapCounters)
	d.now += 6 * minute
	d.verify("app", otp.StepAt(int64(d.now), 30))
	if len(d.accepted) != 4 {
		t.Errorf("accepted: %d codes, want 4", len(d.accepted))
	}
}

func TestARestoreEndsWhatSomebodyMayHaveEnded(t *testing.T) {
	d := newDisaster(t)
	d.state.SignIns = []SignIn{{ID: "s", Nonce: make([]byte, NonceSize), Purpose: ForBrowser, Begun: d.now, Expires: d.now + minute}}
	d.state.Browsers.List = []Browser{{ID: "b", Digest: make([]byte, MACSize), Expires: d.now + hour}}
	d.state.Access.Recovery = Recovery{ID: "r", Nonce: make([]byte, NonceSize), Started: d.now, Terms: Terms{Wait: day, Floor: day}}
	d.state.Removable = d.now + hour
	d.backup = EncodeState(d.state)
	d.now += 2 * hour
	d.restore()
	s := d.state
	if len(s.SignIns) > 0 || len(s.Browsers.List) > 0 || s.Access.Recovery.ID != "" {
		t.Errorf("something goes on: %+v", s)
	}
	if s.Removable != 0 { // the owner may have stopped it, so the next request begins a new wait
		t.Errorf("the account can be removed from %v on, and it is %v", s.Removable, d.now)
	}
	if s.Charge != Budget {
		t.Errorf("guesses have cost %d; all of %d must be used up", s.Charge, Budget)
	}
	if again := s.Enter(newEpoch(1, d.now+day)); again != s {
		t.Error("the account enters the epoch twice")
	}
}

// An account that nobody used between two disasters has forgotten two gaps.
func TestEachGapSpendsCodes(t *testing.T) {
	d := newDisaster(t)
	once, twice := d.state.Enter(newEpoch(2, d.now)), d.state.Enter(newEpoch(3, d.now))
	if a, b := once.Find("token").Counter, twice.Find("token").Counter; b != a+GapCounters {
		t.Errorf("the counter is at %d after one gap, and at %d after two", a, b)
	}
	if twice.Channels.Made <= once.Channels.Made || twice.TwoStep.Made <= once.TwoStep.Made {
		t.Error("codes of the first gap can be sent again")
	}
}

func TestRestoreRestartsTheWaitOfAnAccountWithoutAFactor(t *testing.T) {
	w := holder(t, "phone")
	w.want(Done, w.lose("phone", false))
	w.now += 6 * day
	w.state = w.state.Enter(newEpoch(2, w.now))

	if r := w.want(NotYet, w.delete("")); r.RetryAt != w.now+7*day {
		t.Errorf("the account can be removed from %v on, and it is %v", r.RetryAt, w.now)
	}
}

// Each logged use has advanced a token by at most LookAhead+1, so skipping that many leaves no used code.
func TestSkippedCodesCoverAnyNumberOfUsesBeforeARestore(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		d := newDisaster(rt)
		backup, uses := d.state, rapid.IntRange(1, 2*GapCounters).Draw(rt, "uses")
		for range uses {
			d.verify("token", d.state.Find("token").Counter+otp.Step(rapid.IntRange(0, LookAhead).Draw(rt, "unused presses")))
		}
		lastUsed := d.state.Find("token").Watermark

		d.state = backup.Enter(Epoch{Number: 2, Gap: d.now})
		through := backup.Find("token").Counter + otp.Step(uses*(LookAhead+1)) - 1
		d.want(Done, d.commandOf(func(c *Command) { c.SkipCodes = &SkipCodes{Credential: "token", Through: through} }))

		next := d.state.Find("token").Counter
		if next <= lastUsed || next < backup.Find("token").Counter+GapCounters {
			rt.Fatalf("the token expects counter %d, and %d was used", next, lastUsed)
		}
		accepted := len(d.accepted)
		if d.verify("token", next); len(d.accepted) == accepted {
			rt.Fatal("the owner's next code is refused")
		}
	})
}
