//go:build !race

package account

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"pgregory.net/rapid"

	"strongroom.internal/hsm/otp"
)

// plain begins a command of somebody who means well, at a node that is right.
func (h *house) plain(n name) *hand {
	s := h.states[n]
	if s == nil {
		s = &State{}
	}
	return &hand{house: h, name: n, s: s, c: &Command{
		Time: h.now, Tenant: n.tenant, Account: n.account, Actor: roles[0], Salt: h.secret(SaltSize), Node: "n1", Module: "SC-0001",
		FingerprintKey: h.fingerprintKey, HasStepUpSecret: true,
	}}
}

// send delivers a command from a node that is right.
func (h *house) send(rt *rapid.T, n name, set func(x *hand)) Result {
	x := h.plain(n)
	x.rt = rt
	set(x)
	return h.deliver(x.c)
}

// maybe sends a command two times of three.
func (h *house) maybe(rt *rapid.T, n name, set func(x *hand)) {
	if evenly(times[:3]).Draw(rt, "maybe") > 1 {
		h.send(rt, n, set)
	}
}

// begin begins a sign-in, and returns its id.
func (h *house) begin(n name, purpose Purpose, hasSession bool) string {
	c := h.plain(n).c
	c.Begin = &Begin{SignIn: h.id("s"), Nonce: h.secret(NonceSize), Purpose: purpose}
	if hasSession {
		h.addSession(c.Begin)
	}

	h.deliver(c)
	return c.Begin.SignIn
}

// finish types the right code of any seed, phone or backup code into a sign-in, half a minute later.
func (h *house) finish(rt *rapid.T, n name, signIn string) {
	b := h.books[n]
	factors := slices.Concat(slices.Sorted(maps.Keys(b.trusted)), slices.Sorted(maps.Keys(b.phones)), b.backup)
	if len(factors) == 0 {
		return
	}

	h.now += 30 * second
	factor := evenly(factors).Draw(rt, "factor")
	if slices.Contains(b.backup, factor) {
		h.send(rt, n, func(x *hand) {
			x.c.VerifyBackupCode = &VerifyBackupCode{MAC: []byte(factor), SignIn: signIn, MACs: 1}
		})
		return
	}

	if b.phones[factor] != "" {
		h.send(rt, n, func(x *hand) { x.c.Send = &Send{SignIn: signIn, Phone: factor} })
	}
	h.send(rt, n, func(x *hand) { x.enterRightCode(signIn, factor) })
}

// enterRightCode types a seed's code into a sign-in, or else the code that was sent for it.
func (h *hand) enterRightCode(signIn, factor string) {
	h.c.Enter = &Enter{SignIn: signIn, Keys: h.s.Keys, Made: h.s.Channels.Made, Evaluated: true, MACs: 4}
	h.c.Enter.Repeat = h.secret(RepeatSize)

	if seed := h.s.Find(factor); seed != nil {
		h.c.Enter.Matches = []Match{{factor, findCurrentStep(seed, h.now)}}
	} else if y := h.s.SignIn(signIn); y != nil {
		h.c.Enter.Codes = y.Codes
	}
}

// prove is an owner who signs in without a mistake, in the portal or elsewhere. It returns the sign-in's id.
func (h *house) prove(rt *rapid.T, n name, purpose Purpose) string {
	signIn := h.begin(n, purpose, rapid.Bool().Draw(rt, "in the portal"))
	h.finish(rt, n, signIn)
	return signIn
}

// withStepUp sends a command of a kind after a sign-in for a change, which it names if it can.
func (h *house) withStepUp(rt *rapid.T, n name, kind string) {
	signIn := h.prove(rt, n, ForChange)
	h.send(rt, n, func(x *hand) {
		generators[kind](x)
		if field := reflect.ValueOf(*x.c).FieldByName(kind).Elem().FieldByName("SignIn"); field.IsValid() {
			field.SetString(signIn)
		}
	})
}

// furnish makes an account as it is after some time, or leaves the name without one.
func (h *house) furnish(rt *rapid.T, n name) {
	as := evenly(times[:5]).Draw(rt, "furnished")
	if as == 5 {
		return
	}
	const pace = 30 * second // so that one step-up is enough
	do := func(set func(c *Command)) {
		x := h.plain(n)
		set(x.c)
		h.deliver(x.c)
		h.now += pace
	}
	if evenly(times[:4]).Draw(rt, "born protected") == 4 {
		h.policies[n.tenant] = policies[2]
	}
	do(func(c *Command) { c.Create = &Create{} })
	h.policies[n.tenant] = policies[0]
	if as == 1 {
		return
	}
	var device, signIn string
	enrol := func(c *Command) {
		x := h.plain(n)
		x.rt = rt
		c.Enrol = &Enrol{Credential: x.device(), Door: SealedDoor, SignIn: signIn, MACs: 1}
		device = c.Enrol.Credential.ID
	}
	do(enrol)
	signIn = h.begin(n, ForChange, false)
	h.finish(rt, n, signIn)
	do(enrol)
	do(func(c *Command) {
		c.AddPhone = &AddPhone{Phone: Phone{ID: "p-" + device, Number: "+14155550100"}, SignIn: signIn}
	})
	do(func(c *Command) { c.SendPhone = &SendPhone{Phone: "p-" + device} })
	if evenly(times[:2]).Draw(rt, "mistyped") == 2 {
		do(func(c *Command) {
			c.VerifyPhone = &VerifyPhone{Phone: "p-" + device, Code: h.states[n].Channels.Made, Evaluated: true, MACs: 1}
		})
	}
	do(func(c *Command) {
		c.VerifyPhone = &VerifyPhone{Phone: "p-" + device, Code: h.states[n].Channels.Made, Evaluated: true, Matched: true, MACs: 1}
		if as > 3 {
			c.VerifyPhone.Protect = &Protect{Own: device, Link: h.secret(LinkSize)}
		}
	})
	mac := h.secret(MACSize)
	do(func(c *Command) {
		c.CreateAppPassword = &CreateAppPassword{Password: AppPassword{ID: "a-" + device, MAC: mac}, SignIn: signIn, MACs: 1}
	})
	do(func(c *Command) { c.VerifyAppPassword = &VerifyAppPassword{MAC: mac, MACs: 1} })
	if evenly(times[:4]).Draw(rt, "a password runs out") == 4 { // at the very moment at which it is used
		brief := AppPassword{ID: "b-" + device, MAC: h.secret(MACSize), Expires: h.now + pace}
		do(func(c *Command) { c.CreateAppPassword = &CreateAppPassword{Password: brief, SignIn: signIn, MACs: 1} })
		do(func(c *Command) { c.VerifyAppPassword = &VerifyAppPassword{MAC: brief.MAC, MACs: 1} })
	}
	if as == 2 && evenly(times[:3]).Draw(rt, "older") > 1 {
		do(func(c *Command) {
			phones := []StepPhone{{ID: "t-" + device, Number: "+14155550120"}}
			c.EnrolTwoStep = &EnrolTwoStep{Imported: true, Phones: phones, SignIn: signIn}
		})
	}
	if as > 2 {
		do(func(c *Command) { c.Protect = &Protect{Own: device, Link: h.secret(LinkSize)} })
	}
	if link := h.states[n].Enrolment.Link; len(link) > 0 && evenly(times[:6]).Draw(rt, "turned off again") == 6 {
		do(func(c *Command) { c.Unprotect = &Unprotect{Link: link, Matched: true, MACs: 1} })
	}
}

// signIn is a person who signs in: begins, allows it on a device that fetches its code, types that or one of the settings,
// in time or not; and perhaps types it again.
func (h *house) signIn(rt *rapid.T, n name, purpose Purpose) (signIn string) {
	x := h.plain(n)
	x.c.Begin = &Begin{SignIn: h.id("s"), Nonce: h.secret(NonceSize), Purpose: purpose}
	signIn = x.c.Begin.SignIn
	if evenly(times[:3]).Draw(rt, "in the portal") == 3 {
		h.addSession(x.c.Begin)
	}
	if len(x.s.Credentials) > 0 && evenly(times[:3]).Draw(rt, "on a device of theirs") == 3 {
		x.c.Begin.Own = evenly(x.s.Credentials).Draw(rt, "own").ID
	}
	h.deliver(x.c)
	if len(h.states[n].Credentials) == 0 {
		return signIn
	}
	h.now += second
	if phones := h.states[n].Phones; len(phones) > 0 && evenly(times[:2]).Draw(rt, "by text, too") == 2 {
		x = h.plain(n)
		x.c.Send = &Send{SignIn: signIn, Phone: evenly(phones).Draw(rt, "phone").ID}
		h.deliver(x.c)
	}
	x = h.plain(n)
	k := evenly(x.s.Credentials).Draw(rt, "device")
	y := x.s.SignIn(signIn)
	if k.Kind != Device || y == nil {
		return signIn
	}
	x.c.Decide = &Decide{SignIn: signIn, Device: k.ID, Allow: true, Time: h.now}
	x.c.Decide.Signature = x.signed(statement{n, signIn, string(y.Nonce), k.ID, "allow", string(k.PublicKey)}, h.now)
	h.deliver(x.c)
	x = h.plain(n)
	x.c.Fetch = &Fetch{SignIn: signIn, Device: k.ID, Time: h.now}
	x.c.Fetch.Signature = x.signed(statement{n, signIn, string(y.Nonce), k.ID, "fetch", string(k.PublicKey)}, h.now)
	h.deliver(x.c)
	h.now += evenly([]Time{second, second, 11 * minute}).Draw(rt, "typed after") // too late
	x = h.plain(n)
	x.c.Enter = &Enter{SignIn: signIn, Keys: x.s.Keys, Made: x.s.Channels.Made, Evaluated: true, MACs: 4}
	if evenly(times[:3]).Draw(rt, "after a password") == 3 {
		x.c.Enter.Combined, x.c.Enter.SignIn = true, ""
	}
	x.c.Enter.Codes = x.s.SignIn(signIn).Codes
	if evenly(times[:3]).Draw(rt, "of the settings") == 3 {
		from := evenly(x.s.Credentials).Draw(rt, "shown by")
		x.c.Enter.Matches = []Match{{from.ID, otp.StepAt(int64(h.now), max(from.Params.Period, 1)) + otp.Step(from.Drift)}}
	}
	for range rapid.IntRange(1, 2).Draw(rt, "times") {
		h.deliver(x.c)
	}
	return signIn
}

// harass is somebody who knows the password and begins one sign-in after the other, until a device allows one by mistake. Its
// owner denies them, and may say why, then or afterwards.
func (h *house) harass(rt *rapid.T, n name) {
	for range evenly([]int{1, 4, 5, 6}).Draw(rt, "times") {
		x := h.plain(n)
		x.c.Begin = &Begin{SignIn: h.id("s"), Nonce: h.secret(NonceSize), Purpose: ForBrowser}
		signIn := x.c.Begin.SignIn
		h.deliver(x.c)
		y := h.states[n].SignIn(signIn)
		i := slices.IndexFunc(h.states[n].Credentials, func(k Credential) bool { return k.Kind == Device })
		if y == nil || i < 0 {
			return
		}
		k := h.states[n].Credentials[i]
		for range evenly([]int{1, 1, 2}).Draw(rt, "answers") {
			x = h.plain(n)
			x.c.Decide = &Decide{SignIn: signIn, Device: k.ID, Time: h.now}
			x.c.Decide.Reason = evenly([]DenyReason{NoReason, NoReason, NotMe, ByMistake}).Draw(rt, "reason")
			x.c.Decide.Signature = x.signed(statement{n, signIn, string(y.Nonce), k.ID, says(x.c.Decide), string(k.PublicKey)}, h.now)
			h.deliver(x.c)
		}
		h.now += evenly([]Time{second, minute, 20 * minute}).Draw(rt, "goes on after")
	}
}

// guesses are the ways in which somebody tries who knows nothing.
func (h *house) guesses(n name) (ways []func() *Command) {
	add := func(set func(x *hand)) {
		ways = append(ways, func() *Command { x := h.plain(n); set(x); return x.c })
	}
	add(func(x *hand) { x.c.Verify = &Verify{Keys: x.s.Keys, Evaluated: true, MACs: 3} })
	add(func(x *hand) {
		e := &Enter{Combined: true, Keys: x.s.Keys, Made: x.s.Channels.Made, Evaluated: true, MACs: 3}
		e.Repeat = fmt.Appendf(nil, "%-16s", fmt.Sprint("secret-", h.serial%7))
		x.c.Enter = e
	})
	add(func(x *hand) { x.c.VerifyAppPassword = &VerifyAppPassword{MAC: h.secret(MACSize), MACs: 1} })
	if s := h.states[n]; s != nil && len(s.SignIns) > 0 {
		signIn := s.SignIns[len(s.SignIns)-1].ID
		add(func(x *hand) {
			x.c.Enter = &Enter{SignIn: signIn, Keys: x.s.Keys, Made: x.s.Channels.Made, Evaluated: true, MACs: 4}
		})
	}
	if s := h.states[n]; s != nil && len(s.Credentials) > 0 && !s.Phantom {
		id := s.Credentials[0].ID
		add(func(x *hand) { x.c.Resync = &Resync{Credential: id, Keys: x.s.Keys, Evaluated: true, MACs: 22} })
	}
	if s := h.states[n]; s != nil && s.TwoStep.Code != 0 {
		add(func(x *hand) { x.c.VerifyTwoStep = &VerifyTwoStep{Code: x.s.TwoStep.Code, Evaluated: true, MACs: 1} })
	}
	add(func(x *hand) { x.c.VerifyTwoStep = &VerifyTwoStep{Recovery: true, Key: h.secret(MACSize), MACs: 1} })
	if s := h.states[n]; s != nil && s.Access.Recovery.Code != 0 {
		add(func(x *hand) {
			x.c.RecoveryAct = &RecoveryAct{Recovery: x.s.Access.Recovery.ID, Act: RecoveryEvidence, Kind: PhoneCodeEvidence}
			x.c.RecoveryAct.Attempt = &RecoveryAttempt{Code: x.s.Access.Recovery.Code, Evaluated: true, MACs: 1}
		})
	}
	return ways
}
