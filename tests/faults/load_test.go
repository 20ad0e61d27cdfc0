//go:build e2e

package faults

import (
	"crypto/rand"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// guest is an account that is asked about again and again.
type guest struct {
	rig.Person
	next func(last string) string // the next code, after the outcome of the last one
}

// mistakes is how many wrong codes a guest types. After 40, a module answers nothing about an account for some time.
const mistakes = 30

// hotp is a person with a HOTP authenticator, and its codes by counter.
func hotp(x *rig.Tenant) (rig.Person, func(counter int) string) {
	p := x.Person()
	raw, code := chooseSeed(x.T())
	uri := "otpauth://hotp/test:" + p.Account + "?issuer=test&counter=0&secret=" +
		strings.TrimRight(rig.Base32(raw), "=")
	p.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: wire.NewSecret(uri)}})
	return p, code
}

// distinctCodes is how many of a seed's first codes differ from each other.
const distinctCodes = 500

// chooseSeed returns a random seed, and its HOTP codes by counter. Its first codes are distinct, because a used code
// rightly opens again if a code in the look-ahead window has the same digits.
func chooseSeed(t testing.TB) (raw []byte, code func(counter int) string) {
	for {
		raw = make([]byte, device.SeedSize)
		_, _ = rand.Read(raw)
		seed, err := device.NewSeed(raw)
		rig.Check(t, err)
		code = func(counter int) string { // TOTP is HOTP of the time step
			digits, _ := seed.Code(time.Unix(0, 0).Add(time.Duration(counter) * device.Period))
			return digits
		}

		seen := map[string]bool{}
		for counter := range distinctCodes {
			seen[code(counter)] = true
		}
		if len(seen) == distinctCodes {
			return raw, code
		}
	}
}

// counter is a guest with a HOTP authenticator. Every other code is wrong at first.
func counter(x *rig.Tenant) guest {
	p, code := hotp(x)
	counter, right, wrong := 0, false, 0
	return guest{p, func(last string) string {
		if right && last == wire.Accepted {
			counter++
		}
		if right = !right || wrong == mistakes; !right {
			wrong++
			return rig.Other("000000")
		}
		return code(counter)
	}}
}

// owner is a guest with a device: the codes of the window, right once and spent from then on, and wrong ones between.
func owner(x *rig.Tenant) guest {
	p := x.Person()
	d, n := p.Device(), 0
	return guest{p, func(string) string {
		if n++; n%4 == 0 && n/4 <= mistakes {
			return rig.Other("000000")
		}
		code, _ := d.Seed.Code(time.Now().Add(time.Duration(n%4-2) * device.Period))
		return code
	}}
}

// guesser is a guest whose codes are wrong until it is locked.
func guesser(x *rig.Tenant) guest {
	return guest{x.Person(), func(string) string { return rig.Other("000000") }}
}

// asked is a verification that got its answer.
type asked struct {
	Account, Key, Code string
	Long               bool // the first node didn't answer at once
	wire.Answer
}

// load is guests who ask all nodes, each request with a key of its own and repeated until it is answered.
type load struct {
	t       testing.TB
	answers chan asked
	done    chan struct{}
	stop    func()
	all     []asked
}

// pause is how long a guest rests after an answer: nodes shall have something to do, and not all that they can.
const pause = 20 * time.Millisecond

// busy has each guest ask until end is called.
func busy(t testing.TB, x *rig.Tenant, guests ...guest) *load {
	t.Helper()
	everywhere := x.Client(t)
	// A second renewal ends the first key at once. As with KeepRenewed, a connection that still has that key is then made anew.
	client.Folder(x.Frontend.Dir).RenewWhenRefused(everywhere, func(error) { t.Error("the front-end's newest key was refused") })
	l := &load{t: t, answers: make(chan asked, 1<<17), done: make(chan struct{})}
	var group sync.WaitGroup
	for _, g := range guests {
		prefix := rand.Text()
		group.Go(func() {
			for i, last := 0, ""; ; i++ {
				select {
				case <-l.done:
					return
				default:
				}
				key := prefix + "-" + strconv.Itoa(i)
				began := time.Now()
				ctx := client.WithIdempotencyKey(rig.Deadline(t, rig.Patience), key)
				code := wire.NewSecret(g.next(last))
				v, err := everywhere.Verify(ctx, g.Account, wire.Verification{Code: code})
				for errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil { // as a front-end does it
					t.Logf("asking about %s again: %v", g.Account, err)
					time.Sleep(pause)
					v, err = everywhere.Verify(ctx, g.Account, wire.Verification{Code: code})
				}
				if err != nil {
					t.Errorf("asking about %s: %v", g.Account, err)
					return
				}
				last = v.Outcome
				time.Sleep(pause)
				l.answers <- asked{g.Account, key, code.Reveal(), time.Since(began) > time.Second/4, *v}
			}
		})
	}
	l.stop = sync.OnceFunc(func() {
		close(l.done)
		go func() { // in a long run, the channel is full, and the guests wait for room
			group.Wait()
			close(l.answers)
		}()
		for a := range l.answers {
			l.all = append(l.all, a)
		}
	})
	t.Cleanup(l.stop)
	return l
}

// await returns after n more answers.
func (l *load) await(n int) {
	l.t.Helper()
	limit := time.NewTimer(rig.Patience)
	defer limit.Stop()
	for range n {
		select {
		case a := <-l.answers:
			l.all = append(l.all, a)
			limit.Reset(rig.Patience)
		case <-limit.C:
			l.t.Fatalf("the load stands still after %d answers", len(l.all))
		}
	}
}

// end lets the guests finish, and returns all answers.
func (l *load) end() []asked { l.stop(); return l.all }
