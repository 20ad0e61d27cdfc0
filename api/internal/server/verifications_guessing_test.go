package server

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/patience"
	"strongroom.internal/api/wire"
)

// Somebody who tries a few codes on each of many accounts gets slow answers. People are neither slowed down nor refused.
func TestGuessesAtManyAccountsAreSlow(t *testing.T) {
	t.Parallel() // most of its time is waiting
	r := newRig(t).over(t, func(c *Config) { c.MaxWrong, c.MaxInFlight = 8, 4 })
	o := r.owner(t, wire.Policy{})
	guess := wire.Verification{Code: wire.NewSecret("000000")}
	took := func(name string, v wire.Verification, want string) time.Duration {
		t.Helper()
		start := time.Now()
		expect(t, want)(o.Verify(t.Context(), name, v))
		return time.Since(start)
	}
	for i := range 7 {
		if d := took(fmt.Sprint("name", i), guess, wire.Wrong); d >= patience.GuessPause {
			t.Errorf("wrong code %d is answered after %v: people make mistakes", i, d)
		}
	}
	if n := r.api.guesses.CountGuessedTenants(time.Now()); n != 0 {
		t.Errorf("%d tenants have too many wrong codes, want none yet", n)
	}
	for range 2 { // the first ones are being forgotten
		took("another", guess, wire.Wrong)
	}
	var all sync.WaitGroup
	for i := range 2 {
		for j := range 2 { // together more than there are slots for requests of one tenant
			all.Go(func() {
				if d := took(fmt.Sprint("other", i, j), guess, wire.Wrong); d < patience.GuessPause {
					t.Errorf("a wrong code too many is answered after %v", d)
				}
			})
		}
		for start := time.Now(); r.api.delayQuota.Taken() < 2*i+2 && time.Since(start) < patience.GuessPause; {
			time.Sleep(time.Millisecond)
		}
	}
	if n := r.api.guesses.CountGuessedTenants(time.Now()); n != 1 {
		t.Errorf("%d tenants have too many wrong codes, want one", n)
	}
	if d := took(o.name, wire.Verification{Code: o.code(-1)}, wire.Accepted); d >= patience.GuessPause {
		t.Errorf("a right code is answered after %v", d)
	}
	all.Wait()
	took(o.name, guess, wire.Wrong)
	if d := took(o.name, wire.Verification{Code: o.code(0)}, wire.Accepted); d < patience.GuessPause {
		t.Errorf("a right guess is answered after %v, and the attacker need not wait for wrong ones", d)
	}
	if d := took(o.name, wire.Verification{Code: o.code(1)}, wire.Accepted); d >= patience.GuessPause {
		t.Errorf("the owner's next code is answered after %v", d)
	}
}

func TestOneSavedCodeIsNoGuessingAtManyAccounts(t *testing.T) {
	r := newRig(t).over(t, func(c *Config) { c.MaxWrong = 3 })
	o := r.owner(t, wire.Policy{})
	saved := wire.Verification{Code: o.code(0)}
	expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, saved))
	for range 6 {
		expect(t, wire.Wrong)(o.Verify(t.Context(), o.name, saved))
		if r.api.guesses.CountGuessedTenants(time.Now()) > 0 {
			t.Fatal("the tenant's answers are slow")
		}
	}
}
