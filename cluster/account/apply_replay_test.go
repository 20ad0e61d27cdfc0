package account

import (
	"fmt"
	"slices"
	"testing"
)

// A node replays old commands at the feature level of their time, and must decide them as they were decided. Each test
// here pins such a decision, at the last level that made it. Levels are numbers, so that a changed constant fails.

// atLevel has the world decide its next commands at an older feature level.
func (w *world) atLevel(level uint32) *world {
	w.policy.Level = level
	return w
}

func TestReplayAtLevel0DeletesAnAccountWithAFactorAtOnce(t *testing.T) {
	w := ann(t, "phone").atLevel(0)
	deletion := w.delete("")
	deletion.Strict = false
	w.want(Done, deletion)
}

func TestReplayAtLevel1KeepsTheWaitsFromBeforeTheFirstFactor(t *testing.T) {
	holder(t, "old").atLevel(1).deleteAfterANewFirstFactor(Done)
	ann(t).atLevel(1).claimRecoveryAfterAFirstFactor(Done)
}

func TestReplayAtLevel1AcceptsAPhonesCodeAfterTheProof(t *testing.T) {
	newWorld(t).atLevel(1).confirmPhonesTooLate(Accepted)
}

func TestReplayAtLevel1TellsNoTwoStepPhoneOfARecovery(t *testing.T) {
	w := ann(t).atLevel(1)
	w.recoverFromTwoStep()
	if told := w.told(0, NoticeTell); len(told) != 0 {
		t.Errorf("the phones are told %+v", told)
	}
}

func TestReplayAtLevel1ChecksTheRoomForADeviceBeforeTheCode(t *testing.T) {
	w := holder(t, "phone").atLevel(1)
	w.policy.MaxCredentials = 1
	w.want(Done, w.begin("s1"))

	wrong := w.enter("s1")
	wrong.Enter.Register = true
	w.want(TooMany, wrong)
}

func TestReplayAtLevel1GivesNewGuessesWithoutTheLastDevice(t *testing.T) {
	holder(t, "phone").atLevel(1).guessAgainWithoutTheDevice(Wrong)
}

func TestReplayAtLevel1AcceptsACodeOnceForEachCopyOfItsSeed(t *testing.T) {
	for _, typeCode := range waysToTypeACode {
		w := ann(t, "phone", "copy").atLevel(1)
		w.want(Accepted, typeCode(w, w.current("phone")))
		w.want(Accepted, typeCode(w, w.current("phone"), w.current("copy")))
	}
}

func TestReplayAtLevel3CreatesNoAccountByAnEnrolment(t *testing.T) {
	w := newWorld(t).atLevel(3)
	w.want(NotFound, w.creating())
}

func TestReplayAtLevel3ChargesAppPasswordsAndLocksThem(t *testing.T) {
	w := mailbox(t).atLevel(3)
	for _, guess := range []string{"first", "first", "second"} {
		w.want(Wrong, w.verifyAppPassword(guess))
	}
	if a := w.attempts(); a.Charge != 2 || a.Failures != 0 {
		t.Errorf("two different guesses cost %+v", a)
	}

	for range 33 {
		w.want(Wrong, w.verify())
	}
	w.want(Locked, w.verifyAppPassword("right"))
}

func TestReplayAtLevel3RemembersOneWrongTextForTenMinutes(t *testing.T) {
	w := holder(t, "phone").atLevel(3)
	try := func(text string, failures uint32) {
		t.Helper()
		c := w.enter("")
		c.Enter.Repeat = fmt.Appendf(nil, "%16s", text)
		w.want(Wrong, c)
		if w.state.Failures != failures {
			t.Errorf("after %q, the account has %d failures, want %d", text, w.state.Failures, failures)
		}
	}

	try("one", 1)
	try("one", 1)
	try("two", 2)
	try("one", 3)
	w.now += 10 * minute
	try("one", 4)
}

func TestReplayAtLevel3MovesTheWindowWithEachCode(t *testing.T) {
	w := ann(t, "phone").atLevel(3)
	w.typeCodesAhead(1, 1)
	if drift := w.state.Find("phone").Drift; drift != 1 {
		t.Errorf("the drift is %d", drift)
	}
}

func TestReplayAtLevel3SuspendsNothingAfterAPasswordChange(t *testing.T) {
	w := full(t).atLevel(3)
	w.want(NotFound, w.changePassword(ChangePassword{Security: true, Device: "app"}))
	w.want(Done, w.changePassword(ChangePassword{Security: true, Device: "mac"}))
	w.want(Accepted, w.verify(w.current("app")))
}

func TestReplayAtLevel3MakesNoChallenge(t *testing.T) {
	w := newPasskeyWorld(t).atLevel(3)
	if next := Apply(w.policy, w.state, goldenCommands["command-begin-passkey"]).Next; next.SignIns[0].Challenge != nil {
		t.Error("there is a challenge")
	}
}

func TestReplayAtLevels3And4MakesRoomForFewerSignIns(t *testing.T) {
	for name, c := range map[string]struct {
		w    *world
		want Outcome
	}{
		"level 3":             {holder(t).atLevel(3), TooMany},
		"level 4, a device":   {holder(t, "phone").atLevel(4), TooMany},
		"level 4, no device":  {holder(t).atLevel(4), Done},
		"level 4, no account": {newWorld(t).atLevel(4), Done},
	} {
		w := c.w
		w.fillSignIns()
		w.want(c.want, w.beginLegacy("more"))

		isOldestReplaced := w.state.SignIn("s0") == nil
		if w.state.SignIn("other") == nil || w.state.SignIn("s1") == nil || isOldestReplaced != (c.want == Done) {
			t.Errorf("%s: the sign-ins are %v", name, w.state.SignIns)
		}
	}
}

func TestReplayAtLevel4KeepsTheStepUpOfAClosedCredential(t *testing.T) {
	for name, event := range endsOfAStepUp {
		t.Run(name, func(t *testing.T) {
			w := holder(t, "phone", "tablet").atLevel(4)
			w.signsIn("s1", ForChange)
			event(w)
			w.want(Done, w.another("thief", "s1"))
		})
	}
}

func TestReplayAtLevel4ChargesASpentCodeWithoutItsMACEachTime(t *testing.T) {
	w := ann(t, "phone").atLevel(4)
	w.want(Accepted, w.verify(w.current("phone")))
	for range 33 {
		w.want(Spent, w.verify(w.current("phone")))
	}
	w.want(Locked, w.verify(w.current("phone")))
}

func TestReplayAtLevel4WarnsNothingThatAResetRemoves(t *testing.T) {
	w := newManagedWorld(t).atLevel(4)
	w.phone("mobile", "+14155550101")
	before := len(w.notices)
	w.resetByOfficers("token")

	texts, devices := w.told(before, NoticeTell), w.told(before, NoticeReset)[0].Devices
	if len(texts) != 0 || len(devices) != 0 {
		t.Errorf("the reset sends the texts %+v, and tells the devices %v", texts, devices)
	}
}

func TestReplayAtLevel5LacksTheRulesOfLevel6(t *testing.T) {
	for level, isNew := range map[uint32]bool{5: false, 6: true} {
		w := newManagedWorld(t).atLevel(level)
		w.want(Done, w.device("tablet"))
		apply := func(c Command) Decision {
			c.Time, c.Tenant, c.Account = w.now, "acme", "alice"
			return Apply(w.policy, w.state, &c)
		}
		changed := apply(Command{ChangePassword: &ChangePassword{}}).Next
		reset := apply(Command{Reset: &Reset{Credentials: []string{"tablet"}}}).Next
		stolen := apply(Command{Suspend: &Suspend{Credentials: []string{"tablet"}, Stolen: true}}).Next
		for rule, holds := range map[string]bool{
			"a new password ends proofs":  changed.ProofGeneration("tablet") != w.state.ProofGeneration("tablet"),
			"a reset allows no recovery":  reset.refusesRecovery(w.policy, w.now),
			"a theft is remembered":       stolen.Management.Theft != 0,
			"a passkey from a code waits": new(AddPasskey).findEndOfWait(w.policy, w.state, w.now) != 0,
		} {
			if holds != isNew {
				t.Errorf("at level %d, %s: %t", level, rule, holds)
			}
		}
	}
}

func TestReplayAtLevel5StartsARecoveryAfterAReset(t *testing.T) {
	w := newManagedWorld(t).atLevel(5)
	w.resetByOfficers("token")
	w.want(Done, w.recover("r1"))
	w.want(Done, w.says(PasswordEvidence))

	w.now += 15 * day
	w.want(RefusedByPolicy, w.claim())
}

func TestReplayAtLevel6LogsOnlyWhatAResetNames(t *testing.T) {
	w := newManagedWorld(t).atLevel(6)
	w.showSeed("seed", "")
	w.want(Done, w.addPhone("pending", "+41445550100"))

	reset := w.commandOf(func(c *Command) { c.Reset = &Reset{Credentials: []string{"phone"}} })
	if got := Apply(w.policy, w.state, reset).Entry.Detail; got != "credentials removed: phone" {
		t.Errorf("the reset logs %q", got)
	}
}

func TestReplayAtLevel6CountsNoSentCodeAsAUse(t *testing.T) {
	w := holder(t, "mac").atLevel(6)
	w.phone("mobile", "+14155550109")

	w.wantUse("", Done, w.begin("s1"))
	w.wantUse("", Done, w.decide("s1", "mac", true))
	w.wantUse("", Accepted, w.enter("s1", w.live("s1", DeviceChannel("mac"))))

	w.wantUse("", Done, w.begin("s2"))
	w.wantUse("", Done, w.send("s2", "mobile"))
	w.wantUse("", Accepted, w.enter("s2", w.live("s2", PhoneChannel("mobile"))))
}

func TestReplayAtLevel6TakesADeviceSignatureForABrowserOfAnyAge(t *testing.T) {
	for _, rule := range []Rule{{RememberDays: new(1)}, {Methods: []string{methodPasskey, methodBrowser}}} {
		w := newRuledWorld(t, rule).atLevel(6)
		w.now += dayLength
		w.want(Accepted, underRule(w.checkDevice("phone", challenge)))
	}
}

func TestReplayAtLevel6ComparesAHopelessCode(t *testing.T) {
	w := newRuledWorld(t, Rule{Methods: []string{methodPasskey}}).atLevel(6)
	uncompared := underRule(w.verify())
	uncompared.Verify.Evaluated, uncompared.Verify.MACs = false, 0
	w.want(Stale, uncompared)
}

func TestReplayAtLevel7ChargesARightCodeThatARuleRefuses(t *testing.T) {
	w := newRuledWorld(t, Rule{Methods: []string{methodOTP}}).atLevel(7)
	w.now += dayLength
	w.want(Accepted, w.sendText(w.begin("text")))
	w.addDeviceWith("new", "text")
	w.now += hour

	for range 3 {
		w.want(RefusedByRule, underRule(w.verify(w.current("new"))))
	}
	if w.state.Failures != 3 {
		t.Errorf("the account has %d failures, want 3", w.state.Failures)
	}
}

func TestReplayAtLevel7CountsADenialAsAUse(t *testing.T) {
	w := holder(t, "mac").atLevel(7)
	w.want(Done, w.begin("s1"))
	w.wantUse("mac", Done, w.deny("s1", "mac", NotMe))
}

func TestReplayAtLevel7BeginsNoSignInWithoutItsNotice(t *testing.T) {
	for _, w := range []*world{holder(t, "phone"), newWorld(t)} {
		w.atLevel(7).policy.NoticesFull = true
		w.want(Full, w.begin("s1"))
	}
}

func TestReplayAtLevel7DeletesAManagedAccountAtOnceDuringAnImport(t *testing.T) {
	w := newManagedWorld(t).atLevel(7)
	w.policy.OpenEnrolment = true
	w.want(Done, w.delete(""))
}

func TestReplayAtLevel7RecordsNoApplication(t *testing.T) {
	w := newSessionWorld(t).atLevel(7)
	cmd := w.grantToken(w.openSession("phone", hourOfSSO))

	if decision := Apply(w.policy, w.state, cmd); decision.AffectsApplications(w.policy, w.state, cmd) {
		t.Error("the application is recorded")
	}
}

func TestReplayAtLevel7RecordsNoDroppedTicket(t *testing.T) {
	w := ann(t, "app").atLevel(7)
	w.spendOneTicketADay(10)
	if got := len(w.state.Tickets.Dropped); got != 0 {
		t.Errorf("%d tickets are recorded", got)
	}
}

func TestReplayAtLevel7WarnsOfNoGuesses(t *testing.T) {
	w := holder(t, "phone").atLevel(7)
	w.guessCodes(20)
	if w.state.WarnedSince() != 0 || w.countWrongCodeNotices() > 0 {
		t.Errorf("%d notices, and the warnings are %+v", w.countWrongCodeNotices(), w.state.Warnings)
	}
}

func TestReplayAtLevel7RevokesLessAndRecordsNoRisk(t *testing.T) {
	for events, want := range map[string]string{
		"suspension":             pausedAccess + " recovery",
		"disabling":              allAccess,
		"warning, portal change": "browser recovery",
		"loss":                   "session app-password recovery",
		"theft":                  "app-password recovery",
	} {
		t.Run(events, func(t *testing.T) {
			w := stock(newSessionWorld(t).atLevel(7))
			w.play(events)
			if got := w.listAccess(); got != want {
				t.Errorf("%q is left, want %q", got, want)
			}
			if fmt.Sprint(w.state.Risk) != fmt.Sprint(Risk{}) {
				t.Errorf("the risk is %+v", w.state.Risk)
			}
		})
	}
}

func TestReplayAtLevel8LogsOutFewerApplications(t *testing.T) {
	wants := map[string][]string{"an erased device": allApplications, "the revocation of an expired browser": {"laptop"}}
	for name, test := range logoutCases {
		t.Run(name, func(t *testing.T) {
			w := newApplicationWorld(t)
			w.atLevel(8)
			if got := test.act(w); !slices.Equal(got, wants[name]) {
				t.Errorf("logged out: %q, want %q", got, wants[name])
			}
		})
	}
}

func TestReplayAtLevel8KeepsTheBrowsersOfReplacedBackupCodes(t *testing.T) {
	w := newApplicationWorld(t)
	w.atLevel(8)
	w.trustBrowserWithBackupCode()

	w.run(Done, w.makeBackupCodes("first"))
	if len(w.state.Browsers.List) != 2 {
		t.Errorf("the browsers are %+v", w.state.Browsers.List)
	}
}

func TestReplayAtLevel8EnforcesNoStepUp(t *testing.T) {
	w := ann(t, "phone", "tablet").atLevel(8)
	w.policy.EnforceStepUps = true
	w.want(Done, w.remove("tablet"))
}

func TestReplayAtLevel8KeepsWhatWasBegunBeforeTheFirstFactor(t *testing.T) {
	for factor, addFactor := range firstFactors {
		for name, planted := range unprovedBeginnings {
			w := newUnenrolledWorld(t).atLevel(8)
			planted.begin(w)
			addFactor(w)
			if !planted.isLeft(w) {
				t.Errorf("after a first %s, the %s has ended", factor, name)
			}
		}
	}
}

func TestReplayAtLevel8EndsTokensWithTheirSession(t *testing.T) {
	w := newSessionWorld(t).atLevel(8)
	first := w.signInForToken("phone")
	w.signInAgain(first, "phone")

	if w.hasToken(first) || w.state.Sessions.Replaced != nil {
		t.Errorf("the replaced session is kept: %+v", w.state.Sessions.Replaced)
	}
}

func TestReplayAtLevel8StoresNothingForDismissals(t *testing.T) {
	w := newDismissalWorld(t).atLevel(8)
	w.showSeed("app", "")
	w.want(Accepted, w.verify(w.current("app")))
	w.causeWarning()

	w.want(RefusedByPolicy, w.dismiss(w.stepUpWithPhone()))
	if w.state.Warnings.Count != 0 || w.state.Find("app").Confirmed != 0 {
		t.Errorf("the state is %+v", w.state)
	}
}

func TestReplayAtLevel9EnforcesStepUpsOnlyIfThePolicySaysSo(t *testing.T) {
	for isEnforced, want := range map[bool]Outcome{false: Done, true: StepUp} {
		w := ann(t, "phone", "tablet").atLevel(9)
		w.policy.EnforceStepUps, w.policy.AllowAppPasswords = isEnforced, true

		w.want(want, w.remove("tablet"))
		w.want(want, w.createAppPassword("mail", "secret"))
		w.want(want, w.changePassword(ChangePassword{Security: true, Device: "phone"}))
	}
}

func TestReplayAtLevel9RemovesTheLastFactorAfterAWaitOrWithAProof(t *testing.T) {
	w := holder(t, "phone").atLevel(9)
	w.waitAndApply(w.remove("phone"))

	w = holder(t, "phone").atLevel(9)
	w.signsIn("s1", ForChange)
	w.want(Done, citing("s1", w.remove("phone")))
}

func TestReplayAtLevel9TakesABareIDUnlessStepUpsAreSigned(t *testing.T) {
	for isSigned, want := range map[bool]Outcome{false: Done, true: StepUp} {
		w := holder(t, "phone").atLevel(9)
		w.policy.SignedStepUps = isSigned
		w.want(want, w.another("new", w.signInWith("phone", ForChange)))
		w.want(want, w.another("newer", w.finishElsewhere(w.beginPlain(ForChange))))
	}
}

func TestReplayAtLevel9TakesAJustConfirmedPhoneAsAnybodysProof(t *testing.T) {
	for isSigned, want := range map[bool]Outcome{false: Done, true: StepUp} {
		w := ann(t).atLevel(9)
		w.policy.SignedStepUps = isSigned
		w.phone("mobile", "+14155550101")

		if w.want(want, w.another("new", "")); len(w.state.SignIns) > 0 || w.state.Standing != (Standing{}) {
			t.Errorf("the state is %+v", w.state)
		}
	}
}

func TestReplayAtLevel9RemovesAPasskeyThatAnybodyReportsLost(t *testing.T) {
	w, _ := newEquippedUser(t)
	w.atLevel(9)
	if w.want(Done, w.lose("blue", false)); w.state.Passkey("blue") != nil {
		t.Error("the passkey stays")
	}
}

func TestReplayAtLevel9DeletesASuspendedAccountThatIsAskedForTwice(t *testing.T) {
	w := holder(t, "phone").atLevel(9)
	w.suspend("", false)
	w.waitAndApply(w.delete(""))
}
