package account

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

// setClocksBack corrects the clocks, and checks that the adjusted state is valid and the stored one is untouched.
func (w *world) setClocksBack(by Time) {
	w.t.Helper()
	correction := ClockCorrection{Number: w.state.ClockCorrections + 1, From: w.now, To: w.now - by}
	w.now -= by
	stored := EncodeState(w.state)
	next := w.state.CorrectClock(correction)
	if err := next.validate(); err != nil || !bytes.Equal(stored, EncodeState(w.state)) {
		w.t.Fatalf("the correction has changed the stored state, or made an invalid one: %v", err)
	}
	w.state = next
}

const clockError = 70 * hour

func TestClockCorrectionLetsEveryFactorSignIn(t *testing.T) {
	w := holder(t, "phone")
	w.phone("mobile", "+14155550100")
	w.want(Done, w.enrol("app", totp6))
	used := w.current("app")
	w.want(Accepted, w.verify(used))
	signInBySMS := func(id string) {
		w.want(Done, w.begin(id))
		w.want(Done, w.send(id, "mobile"))
		w.want(Accepted, w.enter(id, w.live(id, PhoneChannel("mobile"))))
	}

	w.now += clockError
	signInBySMS("during")
	session := w.openSession("phone", SessionUse{Kind: SessionSSO, Minutes: 10})
	w.setClocksBack(clockError)
	replay := w.verify(used)
	replay.Verify.Repeat = make([]byte, RepeatSize)
	if got := Apply(w.policy, w.state, replay).Result.Outcome; got != Spent {
		t.Errorf("a used code: %v", got)
	}
	if w.hasSession(session) || w.state.SignIn("during") != nil {
		t.Error("a session or a step-up of ten minutes lasts for days")
	}

	for _, id := range []string{"first", "second"} {
		w.now += minute
		signInBySMS(id)
		w.verified(id + " on the device")
		w.want(Accepted, w.verify(w.current("app")))
	}
	w.want(Done, w.spend(1, w.now, "", false))
}

func TestClockCorrectionLeavesUnusedAccountsAlone(t *testing.T) {
	w := holder(t, "phone")
	session := w.openSession("phone", SessionUse{Kind: SessionSSO, Minutes: 10})
	w.now += clockError
	w.setClocksBack(clockError)
	if !w.hasSession(session) {
		t.Error("the session has ended")
	}
}

func TestClockCorrectionKeepsTheLengthOfALockout(t *testing.T) {
	w := holder(t, "phone")
	w.now += clockError
	for w.state.RetryAt == 0 {
		w.want(Wrong, w.verify())
	}
	length := w.state.RetryAt - w.now

	w.setClocksBack(clockError)
	if retryAt, isLocked := w.state.LockedAt(w.now); !isLocked || retryAt != w.now+length {
		t.Errorf("locked: %v, for %d ms, want %d ms", isLocked, retryAt-w.now, length)
	}
}

func TestClockCorrectionShortensNoWaitAndRevivesNothing(t *testing.T) {
	const past, future = start + day, start + 7*day // by the wrong clocks
	recovery := Recovery{ID: "r", Started: past, Terms: Terms{Wait: 2 * day}}
	prev := &State{
		Time: start + clockError, Removable: past, Access: Access{Recovery: recovery},
		Management:   Management{From: past, Erase: past},
		Invitation:   Invitation{From: past, Expires: future, Reset: true},
		Pass:         Pass{Added: start, From: start, Expires: past},
		AppPasswords: AppPasswords{List: []AppPassword{{Expires: past}, {Expires: future}, {}}},
	}
	next := prev.CorrectClock(ClockCorrection{Number: 1, From: prev.Time, To: start})

	for name, times := range map[string][2]Time{
		"removal":                {next.Removable, past},
		"erasure":                {next.Management.Erase, past},
		"management":             {next.Management.From, past},
		"reset":                  {next.Invitation.From, past},
		"recovery":               {next.Access.Recovery.ReadyAt(), start + 2*day},
		"expired pass":           {next.Pass.Expires, 0},
		"expired app password":   {next.AppPasswords.List[0].Expires, start},
		"valid app password":     {next.AppPasswords.List[1].Expires, future},
		"permanent app password": {next.AppPasswords.List[2].Expires, 0},
	} {
		if times[0] != times[1] {
			t.Errorf("%s: at %d, want %d", name, times[0], times[1])
		}
	}
}

func TestClockCorrectionProlongsNothingThatWasIssuedDuringTheError(t *testing.T) {
	const issued = start + clockError
	prev := &State{
		Time: issued + minute, Credentials: []Credential{{Added: issued}},
		Access:     Access{Recovery: Recovery{ID: "r", Started: issued - minute, Terms: Terms{Wait: day}}},
		Invitation: Invitation{From: issued, Expires: issued + hour},
		Pass:       Pass{Added: issued, From: issued, Expires: issued + hour},
	}
	next := prev.CorrectClock(ClockCorrection{Number: 1, From: prev.Time, To: start})

	if next.Pass.Expires != 0 || next.Invitation.From != start || next.Invitation.Expires != start+hour-minute {
		t.Errorf("the pass is %+v, and the invitation %+v", next.Pass, next.Invitation)
	}
	if added := next.Credentials[0].Added; added <= next.Access.Recovery.Started || added > start+second {
		t.Errorf("the credential is dated %d, want just after the recovery's start, %d", added, start)
	}
}

func TestClockCorrectionCountsTheTimeInWhichAnAccountWasUnused(t *testing.T) {
	const issued = start + clockError
	correction := ClockCorrection{Number: 1, To: start, From: issued + 2*hour}
	reset := func(approved, wait, life Time) Invitation {
		return Invitation{Approved: approved, From: approved + wait, Expires: approved + wait + life, Reset: true}
	}

	for name, c := range map[string]struct {
		invitation  Invitation
		from, until Time
	}{
		"an expired invitation":       {Invitation{From: issued, Expires: issued + hour}, start, start},
		"an open invitation":          {Invitation{From: issued, Expires: issued + day}, start, start + day - 2*hour},
		"a reset without a wait":      {reset(issued, 0, day), start, start + day - 2*hour},
		"a reset that waits":          {reset(issued, day, day), start + day, start + 2*day},
		"an expired reset":            {reset(issued, 0, hour), start, start},
		"a reset from before":         {reset(start-hour, day, 7*day), start + day - hour, start + 8*day - hour},
		"a reset of an earlier level": {Invitation{From: issued, Expires: issued + day, Reset: true}, issued, issued + day},
	} {
		prev := &State{Time: issued, Invitation: c.invitation}
		next := prev.CorrectClock(correction)
		if got := next.Invitation; got.From != c.from || got.Expires != c.until {
			t.Errorf("%s works from %d until %d, want %d and %d", name, got.From, got.Expires, c.from, c.until)
		}
		if c.until > start && !bytes.Equal(prev.resetVetoLink(issued), next.resetVetoLink(start)) {
			t.Errorf("%s has lost the owner's veto link", name)
		}
	}

	prev := &State{Time: issued, Browsers: Browsers{List: []Browser{
		{Added: issued, Expires: issued + hour}, {Added: issued, Expires: issued + day}, {Added: start, Expires: issued + hour},
	}}}
	for i, want := range []Time{start, start + day - 2*hour, issued + hour} {
		if got := prev.CorrectClock(correction).Browsers.List[i].Expires; got != want {
			t.Errorf("browser %d expires at %d, want %d", i, got, want)
		}
	}
}

// The front-end shares the nodes' wrong time, so the real time later passes the dates of its tickets.
func TestClockCorrectionsLetEachTicketWorkExactlyOnce(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := ann(t, "app")
		var used []Ticket

		for id := range 20 {
			step := rapid.SampledFrom([]Time{hour, 2 * hour, 26 * hour}).Draw(rt, "step")
			if rapid.Bool().Draw(rt, "back") || w.now > start+clockError {
				w.setClocksBack(min(step, w.now-start) + minute)
				step = minute
			}
			w.now += step

			for _, ticket := range used {
				replay := w.command()
				replay.Spend = &Spend{Ticket: ticket}
				if Apply(w.policy, w.state, replay).Result.Outcome == Done {
					rt.Fatalf("the ticket %q works twice", ticket.ID)
				}
			}

			fresh := w.spend(id, w.now, "", false)
			fresh.Spend.Ticket.LongLived = rapid.Bool().Draw(rt, "long-lived")
			w.want(Done, fresh)
			used = append(used, fresh.Spend.Ticket)
		}
	})
}

func TestClockCorrectionEndsAFullListOfTickets(t *testing.T) {
	const count, wrongTime = 2 * MaxTickets, start + clockError
	w := ann(t, "app")
	w.now = wrongTime
	for id := range count {
		w.want(Done, w.spend(id, wrongTime+Time(id), "browser", true))
	}
	w.setClocksBack(clockError)

	// New tickets have room, and don't displace the record of the old ones.
	for id := count; id < 3*count; id++ {
		w.now += minute
		w.want(Done, w.spend(id, w.now, "browser", true))
		w.want(Done, w.spend(id, w.now, "browser", false))
	}

	w.now = wrongTime
	for id := range count {
		w.want(Expired, w.spend(id, wrongTime+Time(id), "browser", false))
	}
}

func (w *world) spendOneTicketADay(days int) {
	for id := range days {
		w.now += day
		w.want(Done, w.spend(id, w.now, "", false))
	}
}

func TestDroppedTicketsAreRecordedForAWeek(t *testing.T) {
	w := ann(t, "app")
	w.spendOneTicketADay(10)
	if got := len(w.state.Tickets.Dropped); got != 7 {
		t.Errorf("%d tickets are recorded, want 7", got)
	}
}
