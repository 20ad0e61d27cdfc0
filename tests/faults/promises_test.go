//go:build e2e

package faults

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// promise does something about a person, and returns what has to be true from then on at any node. The checks return
// what is wrong.
type promise func(p rig.Person) (holds func(node int) any)

// wrong is what is wrong with an answer, or nil.
func wrong(v *wire.Answer, outcome string) any {
	if v.Outcome == outcome {
		return nil
	}
	return fmt.Sprintf("%+v, want %s", v, outcome)
}

var promises = map[string]promise{
	"a code works once": func(p rig.Person) func(int) any {
		code := p.Device().Code(1) // it is right for a minute
		p.Enter(0, code)
		return func(node int) any {
			if v := p.Enter(node, code); v.Outcome == wire.Accepted {
				return v
			}
			return nil
		}
	},
	"a code of a sign-in works once": func(p rig.Person) func(int) any {
		phone, tablet := p.Device(), p.Device()
		x := p.Begin(0, rig.NewMac)
		one, two := phone.Allowed(0, x), tablet.Allowed(1, x)
		p.Enter(2, one, x)
		listed := &wire.SignIn{ID: rig.ListedID(x)} // with its secret, the same code would be a double click
		return func(node int) any {
			return either(wrong(p.Enter(node, one, listed), wire.Ended), wrong(p.Enter(node, two, x), wire.Ended))
		}
	},
	"a repeated request has one answer, and with another code it is refused": func(p rig.Person) func(int) any {
		phone := p.Device()
		code := phone.Code(1)
		first := p.Keyed("once").Enter(0, code)
		return func(node int) any {
			again := p.Keyed("once").Enter(node, code)
			other := problem(p.At(node).Verify(p.Keyed("once").Context(), p.Account,
				wire.Verification{Code: secret(phone.WrongCode())}))
			if first.Outcome != wire.Accepted || again.Outcome != first.Outcome || again.Entry != first.Entry ||
				!again.Replayed ||
				other != "idempotency-key-reused" {
				return fmt.Sprintf("%+v, then %+v, and with another code %q", first, again, other)
			}
			return nil
		}
	},
	"Don't Allow is final": func(p rig.Person) func(int) any {
		phone := p.Device()
		x := p.Begin(0, rig.NewMac)
		code := phone.Allowed(0, x)
		p.Decide(1, x, phone.Deny(x, ""))
		return func(node int) any { return wrong(p.Enter(node, code, x), wire.Ended) }
	},
	"a code that is on its way arrives": func(p rig.Person) func(int) any {
		phone := p.Phone("+14155550101")
		x := p.Begin(0, rig.NewMac)
		code, _ := p.Send(0, wire.CodeRequest{SignIn: x.ID, Phone: phone})
		return func(node int) any { return wrong(p.Keyed("typed").Enter(node, code, x), wire.Accepted) }
	},
	"an app password opens, until it is removed, also while a node is down": func(p rig.Person) func(int) any {
		add := func() *wire.Issued {
			return p.Add(0, wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}}).Issued
		}
		mail, removed, late := add(), add(), add()
		p.Remove(1, removed.Credential)
		return func(node int) any {
			if late != nil {
				p.Remove(node, late.Credential)
				removed, late = late, nil
			}
			return either(wrong(p.Verify(node, wire.Verification{AppPassword: mail.Password}), wire.Accepted),
				wrong(p.Verify(node, wire.Verification{AppPassword: removed.Password}), wire.Wrong))
		}
	},
	"a browser is trusted, and gets its next token once": func(p rig.Person) func(int) any {
		cookie := secret(rand.Text())
		phone := p.Device()
		x := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeBrowser})
		token := p.Verify(1, wire.Verification{
			SignIn: x.ID, Code: secret(phone.Allowed(0, x)), Trust: &wire.NewCredential{Browser: cookie},
		}).Issued.BrowserToken
		return func(node int) any {
			q := wire.Verification{Browser: cookie, BrowserToken: token}
			key := p.Keyed(rand.Text())
			v, again := key.Verify(node, q), key.Verify(node, q)
			if v.Outcome != wire.Accepted || again.Entry != v.Entry || again.Issued == nil {
				return fmt.Sprintf("%+v, and repeated %+v", v, again)
			}
			token = again.Issued.BrowserToken
			return nil
		}
	},
	"the link turns protection off, once": func(p rig.Person) func(int) any {
		p.Phone("+14155550102")
		var link wire.Secret
		p.NewDevice(func(d *wire.Device) *wire.Issued {
			issued := p.Protect(0, wire.ProtectionChange{Mode: wire.ProtectionTwoFactor, Device: d}).Issued
			link = issued.LinkToken
			return issued
		})
		q := wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: link}
		return func(node int) any {
			a := p.Keyed("off").Protect(node, q)
			again := p.TryProtect(node, q)
			if a.Protection.Mode != wire.ProtectionOff || again != "link" {
				return fmt.Sprintf("%+v, and a second time %q", a, again)
			}
			return nil
		}
	},
	"a password changed for security ends all trust but that of the device at hand": func(p rig.Person) func(int) any {
		phone, mac := p.Device(), p.Device()
		_, err := p.At(0).ChangePassword(p.Proved(mac).Context(), p.Account,
			wire.PasswordChange{Security: true, Device: mac.ID})
		rig.Check(p.T(), err)
		return func(node int) any {
			return either(wrong(p.Verify(node, wire.Verification{Signed: phone.Present()}), wire.Wrong),
				wrong(p.Verify(node, wire.Verification{Signed: mac.Present()}), wire.Accepted))
		}
	},
	"a grant is redeemed once": func(p rig.Person) func(int) any {
		phone := p.Device()
		x := p.Begin(0, wire.NewSignIn{Purpose: wire.PurposePasswordReset, Device: &wire.Device{ID: phone.ID}})
		q := wire.PasswordChange{Grant: p.Verify(1,
			wire.Verification{SignIn: x.ID, Signed: phone.Reset(x, true)}).Issued.Grant}
		return func(node int) any {
			used := problem(p.At(node).ChangePassword(p.Keyed("use").Context(), p.Account, q))
			again := problem(p.At(node).ChangePassword(p.Context(), p.Account, q))
			if used != "" || again != "grant" {
				return fmt.Sprintf("%q, and a second time %q", used, again)
			}
			return nil
		}
	},
	"a recovery waits as long as it did": func(p rig.Person) func(int) any {
		phone := p.Device()
		a, err := p.At(0).StartRecovery(p.Context(), p.Account)
		rig.Check(p.T(), err)
		return func(node int) any {
			yes := phone.Recovery(a.Recovery, wire.Confirm)
			_, _ = p.At(node).DecideRecovery(p.Context(), p.Account, a.Recovery.ID, yes) // it counts once
			v, err := p.At(node).ClaimRecovery(p.Context(), p.Account, a.Recovery.ID)
			if err != nil || v.Outcome != wire.TooSoon || !v.RetryAt.Equal(a.Recovery.ReadyAt.Add(-120*time.Hour)) {
				return fmt.Sprintf("claimed: %+v, %v; it began as %+v", v, err, a.Recovery)
			}
			return nil
		}
	},
	"four digits of two-step verification work once": func(p rig.Person) func(int) any {
		p.Protect(0, wire.ProtectionChange{
			Mode: wire.ProtectionTwoStep, Imported: true,
			Phones: []wire.NewCredential{{Phone: &wire.Phone{Number: secret("+14155550103")}}},
		})
		code, _ := p.Send(0, wire.CodeRequest{})
		return func(node int) any {
			return either(wrong(p.Keyed("typed").Enter(node, code), wire.Accepted),
				wrong(p.Enter(node, code), wire.Ended))
		}
	},
}

func either(a, b any) any {
	if a != nil {
		return a
	}
	return b
}

// TestPromisesHoldWhicheverNodeDies: after the leader was killed, after it came back, and after all nodes came back
// from their disks. Somebody who follows the log hears each entry once meanwhile.
func TestPromisesHoldWhicheverNodeDies(t *testing.T) {
	r := rig.Power(t)
	x := r.Tenant(t, func(p *wire.Policy) {
		p.AllowTwoStepImport, p.AllowRecovery, p.RecoveryHours = true, true, map[string]int{"device": 120}
	})
	follow, stop := context.WithCancel(t.Context())
	var heard atomic.Int64
	heard.Store(r.Head(t))
	followed := make(chan error, 1)
	go func() {
		followed <- r.Auditor(t).FollowLog(follow, heard.Load(), func(e client.LogEvent) error {
			if e.Entry == nil {
				return nil
			}
			if parsed, err := audit.ParseEntry(e.Entry); err != nil || parsed.Index != heard.Load() {
				return fmt.Errorf("%s came where entry %d was next: %w", e.Entry, heard.Load(), err)
			}
			heard.Add(1)
			return nil
		})
	}()

	rig.SteadyStep()
	holds := map[string]func(int) any{}
	for name, do := range promises {
		holds[name] = do(x.Person())
	}
	check := func(when string, nodes ...int) {
		t.Helper()
		for name, f := range holds {
			for _, node := range nodes {
				if problem := f(node); problem != nil {
					t.Errorf("%s, %s, node %d: %v", name, when, node, problem)
				}
			}
		}
	}
	dead := r.KillLeader(t)
	check("after the leader was killed", (dead+1)%3, (dead+2)%3)
	r.Heal(t)
	check("after it came back", dead)
	for _, c := range r.Chassis {
		rig.Check(t, c.Kill())
	}
	r.Heal(t)
	check("after all came back", 0, 1, 2)

	end := r.Head(t)
	rig.Eventually(t, func(context.Context) error {
		if n := heard.Load(); n < end {
			return fmt.Errorf("%d of %d entries were heard", n, end)
		}
		return nil
	})
	stop()
	if err := <-followed; !errors.Is(err, context.Canceled) {
		t.Errorf("following the log ended with %v", err)
	}
}

// TestNoNoticeIsLostWithItsLeader: what it could not deliver comes from the next one, in order, and so does what it had
// just delivered. A notice has the same id each time.
func TestNoNoticeIsLostWithItsLeader(t *testing.T) {
	r := rig.Power(t)
	alice := r.Tenant(t).Person()
	phone := alice.Device()
	alice.Told(wire.NoticeCredentialAdded)
	accept := alice.Pushes.Refuse(func() {
		x := alice.Begin(0, rig.NewMac)
		alice.Decide(1, x, phone.Allow(x))
		alice.Decide(2, x, phone.Deny(x, ""))
	})
	stuck, err := r.Operator.GetTenant(t.Context(), alice.Name)
	if err != nil || stuck.Frontend.Waiting < 3 || stuck.Frontend.OldestAt.IsZero() {
		t.Errorf("an operator sees %+v, %v", stuck, err)
	}
	// The leader dies when it has delivered a notice, and told nobody.
	r.KillFirstNodeAt(t, []string{"notice-posted"}, func() error {
		accept()
		return nil
	})
	alice.Told(wire.NoticeSignInDenied)
	var kinds []string
	for _, n := range alice.Pushes.All() {
		kinds = append(kinds, n.Type)
	}
	want := []string{
		wire.NoticeCredentialAdded, wire.NoticeSignInBegun, wire.NoticeSignInAllowed,
		wire.NoticeSignInDenied,
	}
	if !slices.Equal(kinds, want) {
		t.Errorf("they come as %v, want %v", kinds, want)
	}
}

// TestASignInGoesOnWithoutItsLeader: it is killed between the steps. `make long` kills it between each two.
func TestASignInGoesOnWithoutItsLeader(t *testing.T) {
	r := rig.Power(t)
	alice := r.Tenant(t).Person()
	phone := alice.Device()
	number := alice.Phone("+14155550104")
	step := 0
	next := func() int {
		t.Helper()
		if step++; long.Run() || step == 2 || step == 4 {
			r.KillLeader(t)
			r.Heal(t)
		}
		return step
	}
	x := alice.Begin(next(), rig.NewMac)
	code := phone.Allowed(next(), x)
	text, _ := alice.Send(next(), wire.CodeRequest{SignIn: x.ID, Phone: number})
	if v := alice.Enter(next(), rig.Other(code, text), x); v.Outcome != wire.Wrong {
		t.Errorf("a wrong code: %+v", v)
	}
	mac := alice.NewDevice(func(d *wire.Device) *wire.Issued {
		return alice.Verify(next(), wire.Verification{
			SignIn: x.ID, Code: secret(code),
			Trust: &wire.NewCredential{Device: d},
		}).Issued
	})
	if v := alice.Enter(next(), mac.Code()); v.Outcome != wire.Accepted {
		t.Errorf("the new device's code: %+v", v)
	}
	alice.ToldOf(func(n wire.Notice) bool { return n.Data.Credential == mac.ID })
	var kinds []string
	for _, n := range alice.Pushes.All() {
		kinds = append(kinds, strings.TrimPrefix(n.Type, "sign_in."))
	}
	if want := "credential.added credential.added begun allowed accepted credential.added"; strings.Join(kinds,
		" ") != want {
		t.Errorf("told: %v, want %s", kinds, want)
	}
}

// TestAPulledTokenIsNoticedAndHeals: the node says so at once, and does nothing. The others serve, also if it was
// the leader's. Putting the token back is all that is needed.
func TestAPulledTokenIsNoticedAndHeals(t *testing.T) {
	r := rig.Power(t)
	alice := r.Tenant(t).Person()
	phone := alice.Device()
	mail := alice.Proved(phone).Add(0, wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}}).Issued.Password
	leader := r.Leader(t)
	for i, node := range []int{(leader + 1) % 3, leader} {
		alice.Verify(node, wire.Verification{AppPassword: mail}) // a connection is open: the key for a new one is in the token
		c := r.Chassis[node]
		rig.Check(t, c.PullToken())
		pulled := time.Now()
		rig.Check(t, c.AwaitNotReady(rig.Deadline(t, rig.Patience)))
		if took := time.Since(pulled); took > 8*time.Second { // it takes less than two, unless the machine is busy
			t.Errorf("the node said so after %v", took)
		}
		err, patience := client.ErrUnknownOutcome, rig.Deadline(t, rig.Patience)
		for errors.Is(err, client.ErrUnknownOutcome) && patience.Err() == nil { // the last attempt can be cut off
			short, cancel := context.WithTimeout(patience, 2*time.Second)
			_, err = alice.At(node).Verify(short, alice.Account, wire.Verification{AppPassword: mail})
			cancel()
		}
		if !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("the node without its token answers %v, want that nothing was done", err)
		}
		if v := alice.Enter(node+1, phone.Code(i)); v.Outcome != wire.Accepted {
			t.Errorf("another node: %+v", v)
		}
		rig.Check(t, c.InsertToken())
		rig.Check(t, c.AwaitReady(rig.Deadline(t, rig.Patience)))
		if v := alice.Verify(node, wire.Verification{AppPassword: mail}); v.Outcome != wire.Accepted {
			t.Errorf("after the token came back: %+v", v)
		}
	}
}

// earlierSettings turns protection on with settings that only the nodes' modules can open. off turns it off at a node,
// which has to give them back.
func earlierSettings(t *testing.T, alice rig.Person) (off func(node int)) {
	t.Helper()
	settings := base64.StdEncoding.EncodeToString([]byte("The first pet? Wellington, of " + alice.Account))
	rig.Keep("earlier settings", []byte(settings))
	alice.Phone("+14155550105")
	var link wire.Secret
	alice.NewDevice(func(d *wire.Device) *wire.Issued {
		issued := alice.Protect(0, wire.ProtectionChange{
			Mode: wire.ProtectionTwoFactor, Device: d,
			EarlierSettings: secret(settings),
		}).Issued
		link = issued.LinkToken
		return issued
	})
	return func(node int) {
		t.Helper()
		a := alice.Protect(node, wire.ProtectionChange{Mode: wire.ProtectionOff, LinkToken: link})
		if a.Issued.EarlierSettings.Reveal() != settings {
			t.Errorf("node %d gives back other settings", node)
		}
	}
}
