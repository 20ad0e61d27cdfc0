//go:build !race

package account

import (
	"fmt"
	"slices"

	"strongroom.internal/hsm/otp"
)

func (x *deed) twice() string {
	if !x.accepted() {
		return ""
	}
	id, step, channel, n := x.opened()
	if channel != "" {
		if x.house.ledger.spent[x.code(channel, n)] {
			return fmt.Sprintf("code %d of %s was accepted before", n, channel)
		}
		return ""
	}
	if id == "" {
		if x.uncoded() {
			return ""
		}
		return "it was accepted for nothing: teach deed.opened what opened it"
	}
	if highest, is := x.house.ledger.highest[string(x.book.trusted[id].Seed)]; is && step <= highest {
		return fmt.Sprintf("step %d of %s, of which %d was accepted before", step, id, highest)
	}
	return ""
}

func (x *deed) unheard() string {
	if !x.accepted() || x.uncoded() {
		return ""
	}
	if id, step, channel, n := x.opened(); channel != "" {
		return x.notLive(channel, n)
	} else if k := x.before.Find(id); k == nil || x.book.trusted[id].ID == "" {
		return id + " isn't trusted"
	} else {
		return x.outOfWindow(k, step)
	}
}

// deaf compares the outcome of a code with what it must be.
func (x *deed) deaf() string {
	if x.silent() && x.r.Outcome != Stale || x.r.Outcome == Locked || x.r.Outcome == Conflict || x.hasOutdatedMAC() {
		return ""
	}
	s := x.before
	if s == nil {
		s = &State{}
	}
	evaluated := func(is bool, keys uint64) bool { return is && keys == s.Keys && x.c.Time >= s.Time-5*second }
	judged := slices.Contains([]Outcome{Accepted, Spent, Wrong}, x.r.Outcome) && x.d.Entry != nil
	switch c := x.c; {
	case c.Enter != nil && judged && (!evaluated(c.Enter.Evaluated, c.Enter.Keys) || c.Enter.Made != s.Channels.Made),
		c.Resync != nil && judged && !evaluated(c.Resync.Evaluated, c.Resync.Keys):
		return "it was evaluated on another state"
	case c.Verify == nil, x.repeatsText() && s.Enrolment.Mode != TwoStep: // see recharged
		return ""
	}
	want := Wrong
	for _, m := range x.c.Verify.Matches {
		k := s.Find(m.Credential)
		if k == nil || x.isExpiredSeed(k.ID) || x.c.Verify.Device != "" && x.c.Verify.Device != k.ID || !inWindow(k, m.Step, x.c.Time) {
			continue
		}
		if want = Spent; m.Step > k.Watermark {
			if want = Accepted; x.barred(k.ID) || x.isRefusedWebApp(k.ID) {
				want = Suspended
			}
			break
		}
	}
	if want != Wrong && slices.ContainsFunc(x.c.Verify.Matches, func(m Match) bool {
		k := s.Find(m.Credential)
		return k != nil && !x.isExpiredSeed(k.ID) && inWindow(k, m.Step, x.c.Time) && m.Step <= k.Watermark
	}) {
		want = Spent // by a credential that may have the same seed
	}
	looksRight := slices.ContainsFunc(x.c.Verify.Matches, func(m Match) bool {
		k := s.Find(m.Credential)
		return k != nil && m.Step > k.Watermark && !x.barred(k.ID)
	})
	if want == Spent && x.text() == "" && !looksRight {
		want = Stale // the node must bring the code's MAC, so that a repetition is free
	}
	if !evaluated(x.c.Verify.Evaluated, x.c.Verify.Keys) || x.text() == "" && len(x.book.texts) > 0 {
		want = Stale
	}
	if s.Enrolment.Mode == TwoStep {
		want = TwoStepOn // right or wrong
	}
	if x.r.Outcome != want {
		return fmt.Sprintf("the answer is %v, must be %v", x.r.Outcome, want)
	}
	return ""
}

// inWindow says whether the code of a step is accepted at a moment.
func inWindow(k *Credential, step otp.Step, at Time) bool {
	if k.Params.Mode == otp.HOTP {
		return step >= k.Counter && step <= k.Counter+5
	}
	t := stepAt(k, at) + otp.Step(k.Drift)
	return step >= t-1 && step <= t+1 || k.Wide && step == stepAt(k, at)
}

func stepAt(k *Credential, at Time) otp.Step {
	return otp.Step(int64(at) / 1000 / max(int64(k.Params.Period), 1))
}

func (x *deed) displaced() string {
	if x.before == nil || x.after == nil {
		return ""
	}
	by, step := x.used()
	moved := len(x.before.Credentials) != len(x.after.Credentials)
	for i := range x.after.Credentials {
		k := &x.after.Credentials[i]
		was := x.before.Find(k.ID)
		if q := x.c.RedeemGrant; was == nil || q != nil && q.Device != nil && q.Device.ID == k.ID && x.done() {
			moved = true // it is new, also if a recovery has removed one with its id
			continue
		}
		want := *was
		switch skip := x.c.SkipCodes; {
		case skip != nil && x.done() && k.ID == skip.Credential:
			want.Watermark = max(was.Watermark, skip.Through)
			want.Counter = want.Watermark + 1
		case k.ID != by:
		case k.Params.Mode == otp.HOTP:
			want.Counter, want.Watermark = step+1, step
		default:
			want.Drift, want.Watermark = x.driftThen(was, step), step
		}
		if k.Counter != want.Counter || k.Drift != want.Drift || k.Watermark != want.Watermark {
			return fmt.Sprintf("%s expects counter %d, drift %d after %d, not %d, %d after %d", k.ID, k.Counter, k.Drift, k.Watermark,
				want.Counter, want.Drift, want.Watermark)
		}
		moved = moved || k.Counter != was.Counter || k.Drift != was.Drift
	}
	if moved && x.after.Keys == x.before.Keys {
		return "what is being evaluated now will count"
	}
	return ""
}

func (x *deed) notLive(channel string, n uint32) string {
	if q := x.c.VerifyPhone; q != nil {
		k := x.before.Phone(q.Phone)
		if k == nil || k.Code != n || !q.Matched || !q.Evaluated || x.at-k.CodeAt >= 10*minute || x.book.phones[q.Phone] != "" {
			return "the phone's code isn't live"
		}
		return ""
	}
	if q := x.c.VerifyTwoStep; q != nil {
		if b := x.book.steps; b.live != n || x.at >= b.until || !q.Matched || !q.Evaluated || !b.on && !b.pending || x.c.Time < x.before.Time-5*second {
			return fmt.Sprintf("code %d of two-step verification isn't live: %+v", n, b)
		}
		return ""
	}
	if q := x.c.RecoveryAct; q != nil {
		b := x.book.recovery
		if b.code != n || x.at-b.codeAt >= 10*minute || !q.Attempt.Matched || !q.Attempt.Evaluated || x.book.phones[b.phone] == "" || x.c.Time < x.before.Time-5*second {
			return fmt.Sprintf("code %d of the recovery isn't live: %+v", n, b)
		}
		return ""
	}
	e, y := x.c.Enter, x.before.SignIn(x.ended(Verified).ID)
	switch {
	case !slices.Contains(e.Codes, LiveCode{channel, n}) || n == 0 || x.book.codes[n] != y.ID+channel:
		return fmt.Sprintf("number %d of %s isn't live, or didn't match", n, channel)
	case e.SignIn != "" && e.SignIn != y.ID || y.End != InvalidEnd || x.at >= y.Expires:
		return "the sign-in is another, or over"
	case !e.Evaluated || e.Made != x.before.Channels.Made || e.Keys != x.before.Keys || x.c.Time < x.before.Time-5*second:
		return "it was evaluated on another state"
	case channel == "device/"+y.Own:
		return "the device vouched for itself"
	}
	return ""
}

func (x *deed) outOfWindow(k *Credential, step otp.Step) string {
	var matches []Match
	var device string
	var keys uint64
	evaluated, first, reach := false, step, otp.Step(0)
	switch c := x.c; {
	case c.Verify != nil:
		matches, device, keys, evaluated = c.Verify.Matches, c.Verify.Device, c.Verify.Keys, c.Verify.Evaluated
	case c.Enter != nil:
		matches, keys, evaluated = c.Enter.Matches, c.Enter.Keys, c.Enter.Evaluated
		if y := x.before.SignIn(c.Enter.SignIn); !c.Enter.Combined && (y == nil || y.Own == k.ID || y.End != InvalidEnd || x.at >= y.Expires) {
			return k.ID + " may not open this sign-in"
		}
	case c.Resync != nil:
		first, reach, keys, evaluated = step-1, 9, c.Resync.Keys, c.Resync.Evaluated
		if slices.Contains(c.Resync.Matches, first) {
			matches = []Match{{c.Resync.Credential, step}}
		}
	}
	t := stepAt(k, x.c.Time)
	in := first >= t-1-reach && first <= t+1+reach
	switch {
	case k.Params.Mode == otp.HOTP && reach > 0:
		in = first >= k.Counter && first < k.Counter+100
	case reach == 0:
		in = inWindow(k, first, x.c.Time)
	}
	switch {
	case !slices.Contains(matches, Match{k.ID, step}) || device != "" && device != k.ID:
		return fmt.Sprintf("nothing matched %s at step %d", k.ID, step)
	case !in:
		return fmt.Sprintf("step %d of %+v is out of its window at %d", step, *k, t)
	case !evaluated || keys != x.before.Keys || x.c.Time < x.before.Time-5*second:
		return "it was evaluated on another state"
	}
	return ""
}

func (x *deed) unsigned() string {
	if x.after == nil {
		return ""
	}
	stated := func(y *SignIn, device, says string, signature []byte) string {
		if says != "fetch" && y.Own == device {
			return device + " decided its own sign-in"
		}
		return x.stated(y.ID, y.Nonce, device, says, signature)
	}
	for i := range x.after.SignIns {
		y, q := &x.after.SignIns[i], x.c.Decide
		was := x.before.SignIn(y.ID)
		for _, l := range y.Codes {
			device, is := trimmed(l.Channel, "device/")
			if !is || was != nil && was.Code(l.Channel) == l.N {
				continue
			}
			if q == nil || !q.Allow || q.SignIn != y.ID || q.Device != device {
				return "nobody allowed the code of " + device
			}
			if wrong := stated(y, device, "allow", q.Signature); wrong != "" {
				return wrong
			}
		}
		if y.End == Denied && (was == nil || was.End != Denied || was.Reason != y.Reason) {
			if q == nil || q.Allow || q.SignIn != y.ID || q.Device != y.By {
				return "nobody denied " + y.ID
			}
			if wrong := stated(y, q.Device, says(q), q.Signature); wrong != "" {
				return wrong
			}
		}
	}
	if q := x.c.Fetch; q != nil && x.done() {
		y := x.before.SignIn(q.SignIn)
		if y.Code("device/"+q.Device) == 0 || y.End != InvalidEnd || x.at >= y.Expires {
			return "there is no code to fetch"
		}
		return stated(y, q.Device, "fetch", q.Signature)
	}
	switch c := x.c; {
	case c.CheckDevice != nil && x.accepted():
		q := c.CheckDevice
		return x.stated("", q.Challenge, q.Device, "here", q.Signature)
	case c.RecoveryAct != nil && c.RecoveryAct.Signed != nil && x.done():
		q, r := c.RecoveryAct.Signed, x.book.recovery
		return x.stated(r.id, []byte(r.nonce), q.Device, map[bool]string{true: "cancel", false: "confirm"}[c.RecoveryAct.Act == RecoveryCancel], q.Signature)
	case c.ResetPassword != nil && c.ResetPassword.Device != "" && x.done():
		q := c.ResetPassword
		y := x.before.SignIn(q.SignIn)
		return x.stated(y.ID, y.Nonce, q.Device, map[bool]string{true: "present", false: "absent"}[q.Present], q.Signature)
	}
	return ""
}

// deniedThen are the last three denials, without those that were a mistake.
func (x *deed) deniedThen() []Time {
	q, denied := x.c.Decide, x.book.denied
	if q == nil || q.Allow || !x.done() {
		return denied
	}
	switch was := x.before.SignIn(q.SignIn); {
	case was.End != Denied && q.Reason != ByMistake:
		denied = append(slices.Clone(denied), x.at)
		return denied[max(0, len(denied)-3):]
	case was.End == Denied && was.Reason == NoReason && q.Reason == ByMistake:
		if i := slices.Index(denied, was.Ended); i >= 0 {
			return slices.Delete(slices.Clone(denied), i, i+1)
		}
	}
	return denied
}

func (x *deed) harassed() string {
	if x.c.Begin == nil || !x.done() {
		return ""
	}
	denied := x.book.denied
	quiet := len(denied) == 3 && x.at-denied[0] < hour || x.hasTooManyPrompts()
	if x.after.SignIn(x.c.Begin.SignIn).Quiet != quiet {
		return fmt.Sprintf("after denials at %v and the prompts %v, quiet must be %v", denied, x.book.prompts, quiet)
	}
	for _, n := range x.d.Notices {
		if quiet && n.Kind == NoticeBegun && len(n.Devices) > 0 {
			return "they are asked all the same"
		}
	}
	return ""
}

// stated says what is wrong with a signature: it must be of the key of a device that is trusted, of just this.
func (x *deed) stated(signIn string, nonce []byte, device, says string, signature []byte) string {
	s := x.house.ledger.statements[string(signature)]
	want := statement{x.name, signIn, string(nonce), device, says, string(x.book.trusted[device].PublicKey)}
	if s != want || want.key == "" {
		return fmt.Sprintf("%s of %s: %+v was signed", says, device, s)
	}
	return ""
}

// confirmsPhone says that the deed has a phone's first code, which counts as a sign-in with the phone's id.
func (x *deed) confirmsPhone(id string) bool {
	return x.accepted() && x.c.VerifyPhone != nil && x.c.VerifyPhone.Phone == id
}

func (x *deed) reopened() string {
	if x.after == nil {
		return ""
	}
	for i := range x.after.SignIns {
		y := &x.after.SignIns[i]
		state := y.State(x.after.Time)
		if x.before.SignIn(y.ID) == nil {
			isBegun := x.c.Begin != nil && x.done() && x.c.Begin.SignIn == y.ID && state == SignInBegun
			if !isBegun && !x.confirmsPhone(y.ID) {
				return y.ID + " was begun by nobody"
			}
			continue
		}
		if was, is := x.book.ends[seen(y)]; is && was != state {
			return fmt.Sprintf("%s was %v and is %v", y.ID, was, state)
		}
		if e := x.book.expires[seen(y)]; e != 0 && e != y.Expires || y.Expires > y.Begun+10*minute {
			return y.ID + " ends later than it was to"
		}
	}
	if y := x.ended(Verified); y != nil && !x.confirmsPhone(y.ID) {
		q := x.c.ResetPassword
		reset := q != nil && x.done() && q.Device != "" && q.Device == y.Own && q.Device == y.By
		if was := x.before.SignIn(y.ID); !reset && (!x.accepted() || x.c.Enter == nil && x.c.VerifyBackupCode == nil) || was == nil || was.End != InvalidEnd || x.at >= was.Expires {
			return y.ID + " was verified by what is no right code, or after its end"
		}
	}

	// After a loss, the owner may be signing in with another factor. Without two-step verification, no factor is left
	// that could finish a sign-in.
	cancelsAll := x.endsAllProofs() && x.c.Lose == nil && x.c.EndTwoStep == nil
	if y := x.ended(Cancelled); y != nil && !cancelsAll && (x.c.Cancel == nil || x.c.Cancel.SignIn != y.ID) {
		return y.ID + " was cancelled by nobody"
	}
	if cancelsAll && slices.ContainsFunc(x.after.SignIns, func(y SignIn) bool { return y.Open(x.at) }) {
		return "a sign-in stays open, although all proofs have ended"
	}
	return ""
}
