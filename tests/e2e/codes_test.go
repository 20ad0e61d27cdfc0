//go:build e2e

package e2e

import (
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TestCodesToPhones: by text, bound to the domain, or by a call with spaced digits. Only the newest works, and once.
func TestCodesToPhones(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Phone("+14155550167")
	x := alice.Begin(0, rig.NewMac)
	if len(x.Phones) != 1 || x.Phones[0] != (wire.PhoneChoice{ID: phone, Masked: "•••• •• 67"}) {
		t.Fatalf("the phones are %+v", x.Phones)
	}
	ask := wire.CodeRequest{SignIn: x.ID, Phone: phone, Channel: wire.ChannelText}
	first, text := alice.Send(0, ask)
	if lines := strings.Split(text.Text.Reveal(), "\n"); lines[len(lines)-1] != "@example.com #"+first ||
		text.To.Reveal() != "+14155550167" {
		t.Errorf("the text is %q to %q", text.Text.Reveal(), text.To.Reveal())
	}
	alice.Policy(func(p *wire.Policy) { p.SendCooldownSeconds = 120 }) // the text can have taken longer than a second
	if a, err := alice.At(1).SendCode(t.Context(), alice.Account, ask); err != nil || a.Outcome != wire.TooSoon ||
		a.RetryAt.IsZero() {
		t.Errorf("a second one at once: %+v, %v", a, err)
	}
	alice.Policy(func(p *wire.Policy) { p.SendCooldownSeconds = 1 })
	ask.Channel = wire.ChannelVoice
	second, call := alice.Send(2, ask)
	if len(call.Digits.Reveal()) != 11 || !call.Text.IsZero() {
		t.Errorf("the call says %q", call.Digits.Reveal())
	}
	if v := alice.Enter(2, first, x); first != second && v.Outcome != wire.Wrong {
		t.Errorf("the older code: %+v", v)
	}
	if v := alice.Enter(1, second, x); v.Outcome != wire.Accepted || v.Credential != phone && v.Credential != "" {
		t.Errorf("the newest code: %+v", v)
	}
	for node := range 3 {
		if v := alice.Enter(node, second, &wire.SignIn{ID: rig.ListedID(x)}); v.Outcome != wire.Ended {
			t.Errorf("node %d: the code again, from another session: %+v", node, v)
		}
	}
	for _, n := range alice.Pushes.All() {
		if raw, _ := wire.Marshal(n); strings.Contains(string(raw), "4155550167") || n.Type == wire.NoticeCodeSend {
			t.Errorf("the front-end was told %s", raw)
		}
	}

	// So many in an hour, and no more: the phone's confirmation was one of five.
	sent := 3
	x = alice.Begin(0, rig.NewMac)
	ask.SignIn = x.ID
	a := alice.TrySend(0, ask)
	for ; a.Outcome == wire.Sent && sent < 10; a = alice.TrySend(sent, ask) {
		sent++
	}
	if sent != 5 || a.Outcome != wire.TooSoon && a.Outcome != wire.Limit || time.Until(a.RetryAt) < 50*time.Minute {
		t.Errorf("after %d codes: %+v", sent, a)
	}
}

// TestTheDeviceProvesThatItReceivedTheText, and nothing has to be typed.
func TestTheDeviceProvesThatItReceivedTheText(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Phone("+14155550168")
	x := alice.Begin(0, rig.NewMac)
	code, _ := alice.Send(0, wire.CodeRequest{SignIn: x.ID, Phone: phone})
	mac, stranger := newKey(t), newKey(t)
	prove := func(key *device.Key, code string) *wire.Answer {
		about := device.SignIn{Tenant: alice.Name, Account: alice.Account, ID: x.ID, Nonce: x.Nonce}
		signature, err := key.ProveText(about, phone, code)
		rig.Check(t, err)
		return alice.Verify(1, wire.Verification{
			SignIn: x.ID, TextProof: &wire.Signed{By: phone, Signature: signature},
			Trust: &wire.NewCredential{Device: &wire.Device{PublicKey: mac.Public()}},
		})
	}
	for what, v := range map[string]*wire.Answer{
		"another code": prove(mac, rig.Other(code)),
		"another key":  prove(stranger, code),
	} {
		if v.Outcome != wire.Wrong || v.Issued != nil {
			t.Errorf("%s: %+v", what, v)
		}
	}
	v := prove(mac, code)
	if v.Outcome != wire.Accepted {
		t.Fatalf("the proof: %+v", v)
	}
	if v := alice.Enter(2, alice.Hold(mac, v.Issued).Code()); v.Outcome != wire.Accepted {
		t.Errorf("the new device's code: %+v", v)
	}
}

// TestACodeAfterThePassword: for software with one field. A saved password with an old code costs one guess, however
// often it is sent.
func TestACodeAfterThePassword(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	typed := func(node int, text string) *wire.Answer {
		t.Helper()
		return alice.Verify(node, wire.Verification{PasswordAndCode: secret(text)})
	}
	shown := phone.Code()
	if v := typed(0, "correct horse 7"+shown); v.Outcome != wire.Done || *v.PasswordLength != 15 ||
		v.Credential != phone.ID {
		t.Fatalf("the settings' code: %+v", v)
	}
	x := alice.Begin(1, rig.NewMac)
	code := phone.Allowed(2, x)
	if v := typed(1, "pässword"+code); v.Outcome != wire.Done || *v.PasswordLength != 9 {
		t.Errorf("a sign-in's code: %+v", v)
	}
	if x, err := alice.At(2).GetSignIn(t.Context(), alice.Account, x.ID, wire.SignInQuery{}); err != nil ||
		x.State != wire.SignInFinished {
		t.Errorf("the sign-in is %+v, %v", x, err)
	}
	for i, text := range []string{"password", "password12345", "１２３４５", "123.456", "password" + code + "x"} {
		q := wire.Verification{PasswordAndCode: secret(text)}
		if got := alice.TryVerify(i, q); got != "invalid" {
			t.Errorf("%q: %q", text, got)
		}
	}
	saved := "password" + rig.Other(code, shown, phone.Code(1), phone.Code(-1))
	for i := range 12 {
		if v := typed(i, saved); v.Outcome != wire.Wrong || v.PasswordLength != nil {
			t.Fatalf("the saved password, time %d: %+v", i, v)
		}
	}
	if a := alice.Read(0); a.Failures != 1 || a.Locked {
		t.Errorf("the same text 12 times counts as %d failures", a.Failures)
	}
}

// TestACodeWorksOnce, though it is sent to all nodes at the same moment; and with two codes for a sign-in, one of them.
func TestACodeWorksOnce(t *testing.T) {
	x := tenant(t)
	alice, bob := x.Person(), x.Person()
	phone, tablet := bob.Device(), bob.Device()
	signIn := bob.Begin(0, rig.NewMac)
	for what, c := range map[string]struct {
		p      rig.Person
		codes  []string
		signIn string
		again  string
	}{
		"an authenticator's": {alice, []string{rig.TOTP(t, alice.Import(), time.Now())}, "", wire.Spent},
		"a sign-in's": {
			bob,
			[]string{phone.Allowed(0, signIn), tablet.Allowed(1, signIn)},
			signIn.ID, wire.Ended,
		},
	} {
		outcomes := atOnce(12, func(i int) string {
			v, err := c.p.At(i).Verify(t.Context(), c.p.Account,
				wire.Verification{Code: secret(c.codes[i%len(c.codes)]), SignIn: c.signIn})
			if err != nil {
				return err.Error()
			}
			if v.Replayed { // a double click gets the first click's answer
				return c.again
			}
			return v.Outcome
		})
		if outcomes[wire.Accepted] != 1 || outcomes[c.again] != 11 {
			t.Errorf("%s: %v, want one accepted, eleven %s", what, outcomes, c.again)
		}
	}
}

// atOnce does something n times at the same moment, and counts the results.
func atOnce(n int, do func(i int) string) map[string]int {
	var mu sync.Mutex
	results := map[string]int{}
	var group sync.WaitGroup
	for i := range n {
		group.Go(func() {
			result := do(i)
			mu.Lock()
			defer mu.Unlock()
			results[result]++
		})
	}
	group.Wait()
	return results
}

// TestGuessesAreCountedExactly: sent at once they cost what they cost in a row. 33 six-digit guesses at a window of
// three codes are the most that stay below 1 in 10,000. Then right and wrong codes are answered alike on every node.
func TestGuessesAreCountedExactly(t *testing.T) {
	x := tenant(t)
	inARow, together := x.Person(), x.Person()
	phone := together.Device()
	inARow.Device()
	guess := func(p rig.Person, i int) string {
		v, err := p.At(i).Verify(t.Context(), p.Account, wire.Verification{Code: secret(phone.WrongCode())})
		if err != nil {
			return err.Error()
		}
		return v.Outcome
	}
	row := map[string]int{}
	for i := range 36 {
		row[guess(inARow, i)]++
	}
	once := atOnce(60, func(i int) string { return guess(together, i) })
	if row[wire.Wrong] != 33 || row[wire.Locked] != 3 || once[wire.Wrong] != 33 || once[wire.Locked] != 27 {
		t.Errorf("in a row %v, at once %v: want 33 wrong, then locked", row, once)
	}
	for node := range 3 {
		right, wrong := together.Enter(node, phone.Code()), together.Enter(node, phone.WrongCode())
		right.Entry, wrong.Entry = 0, 0
		if right.Outcome != wire.Locked || right.RetryAt.IsZero() || right.RetryAt != wrong.RetryAt {
			t.Errorf("node %d, locked: the right code is answered %+v, a wrong one %+v", node, right, wrong)
		}
	}
}

// TestAllChannelsShareOneBudgetOfGuesses: a sign-in, the account and the field with the password. An app password that
// is right gives somebody who guesses codes nothing, and works on when the account is locked.
func TestAllChannelsShareOneBudgetOfGuesses(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	mail := alice.Proved(phone).Add(0, wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}}).Issued.Password
	x := alice.Begin(0, rig.NewMac)
	code := phone.Allowed(0, x)
	heard := 0
	for i := range 33 {
		wrong := rig.Other(code, phone.Code(-1), phone.Code(), phone.Code(1), phone.Code(2))
		v := alice.Verify(i, []wire.Verification{
			{Code: secret(wrong), SignIn: x.ID},
			{Code: secret(wrong)},
			{PasswordAndCode: secret(strings.Repeat("x", i) + wrong)},
		}[i%3])
		if v.Outcome == wire.Locked {
			break
		}
		if heard++; v.Outcome != wire.Wrong {
			t.Fatalf("guess %d: %+v", i, v)
		}
		if i%10 == 5 {
			if v := alice.Verify(i, wire.Verification{AppPassword: mail}); v.Outcome != wire.Accepted {
				t.Errorf("the mail program meanwhile: %+v", v)
			}
		}
	}
	// Of three guesses two cost 4 and one costs 3 in a million; together they stay within 100 in a million.
	if heard != 27 {
		t.Errorf("%d guesses were heard, want 27", heard)
	}
	for node := range 3 {
		if v := alice.Enter(node, code, x); v.Outcome != wire.Locked {
			t.Errorf("node %d: the right code: %+v", node, v)
		}
		if v := alice.Verify(node, wire.Verification{AppPassword: mail}); v.Outcome != wire.Accepted {
			t.Errorf("node %d: the app password: %+v", node, v)
		}
	}
}

// TestCodesOfTheDevicesSettings: each device has a seed of its own. A clock that is off by a step is no matter, and one
// such code doesn't move the window.
func TestCodesOfTheDevicesSettings(t *testing.T) {
	x := tenant(t)
	alice, bob := x.Person(), x.Person()
	ahead, behind := alice.Device(), bob.Device()
	rig.SteadyStep()
	if code, judge := ahead.Code(), rig.TOTP(t, rig.Base32(ahead.Seed.Reveal()), time.Now()); code != judge {
		t.Errorf("the device shows %s, and oathtool says %s", code, judge)
	}
	if v := alice.Enter(0, ahead.Code(1)); v.Outcome != wire.Accepted || v.Credential != ahead.ID {
		t.Errorf("a code of the next step: %+v", v)
	}
	for what, code := range map[string]string{
		"an older code": ahead.Code(), "a code two steps ahead": ahead.Code(2), "a code of another time": ahead.Code(20),
		"another's code": behind.Code(),
	} {
		if v := alice.Enter(2, code); v.Outcome != wire.Wrong && v.Outcome != wire.Spent {
			t.Errorf("%s: %+v", what, v)
		}
	}
	rig.SteadyStep()
	if v := bob.Enter(2, behind.Code(-1)); v.Outcome != wire.Accepted {
		t.Errorf("a code of the step before: %+v", v)
	}
	alice.RemoveByOperators(ahead.ID)
	for node := range 3 {
		if v := alice.Enter(node, ahead.Code(3)); v.Outcome != wire.Wrong {
			t.Errorf("node %d: the code of a removed device: %+v", node, v)
		}
	}
	if got := problem(alice.At(1).RemoveCredential(t.Context(), alice.Account, ahead.ID,
		wire.Removal{})); got != "not-found" {
		t.Errorf("removing it again: %q", got)
	}
}

// TestTheModulesOwnCountIsALockWithATrueTime: backup codes end the cluster's lock, but only the device's own code gives its
// guesses back in the module.
func TestTheModulesOwnCountIsALockWithATrueTime(t *testing.T) {
	alice := tenant(t).Person()
	phone := alice.Device()
	paper := strings.Fields(alice.Proved(phone).Add(0, wire.NewCredential{BackupCodes: true}).Issued.BackupCodes.Reveal())
	typos := func(n int) {
		t.Helper()
		for range n {
			if v := alice.Enter(0, phone.WrongCode()); v.Outcome != wire.Wrong {
				t.Fatalf("a typo: %+v", v)
			}
		}
	}
	typos(10)
	if v := alice.Enter(0, phone.Code()); v.Outcome != wire.Accepted {
		t.Fatalf("the right code: %+v", v)
	}
	began := time.Now()
	for _, code := range paper[:2] {
		typos(20)
		alice.Verify(0, wire.Verification{BackupCode: secret(code)})
	}
	v, seen := alice.Enter(0, phone.Code(1)), alice.Read(1)
	if v.Outcome != wire.Locked || v.RetryAt.Sub(began.Add(15*time.Minute)).Abs() > time.Minute || !seen.RetryAt.Equal(v.RetryAt) {
		t.Errorf("the answer is %+v, and the help desk sees %+v", v, seen)
	}
}
