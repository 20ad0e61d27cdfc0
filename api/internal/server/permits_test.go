package server

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
)

func TestPasswordOnlySignInNeedsNoAccount(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	if !u.openWithPassword().isSignedIn() {
		t.Error("the permit doesn't count")
	}
	problem(t, errorOf(u.GetAccount(t.Context(), u.name)), "not-found")
}

func TestPermitEndsForGood(t *testing.T) {
	events := map[string]func(*siteUser){
		"a suspension that is lifted": func(u *siteUser) {
			u.setSuspended(true)
			u.setSuspended(false)
		},
		"a password that is reset": func(u *siteUser) { (&siteSession{siteUser: u}).changePassword() },
		"the end of all sessions": func(u *siteUser) {
			expect(u.t, wire.Done)(u.EndSession(u.t.Context(), u.name, wire.AllSessions))
		},
		"the end of two-factor": func(u *siteUser) {
			s := u.openAsOwner()
			expect(u.t, wire.Done)(s.turnOff())
		},
		"a deletion": func(u *siteUser) {
			s := u.openAsOwner()
			expect(u.t, wire.Done)(u.DeleteAccount(s.context(), u.name))
		},
	}
	kinds := map[string]func(*siteUser) *siteSession{
		"the password": (*siteUser).openWithPassword,
		"a code":       (*siteUser).enrol,
		"a remembered browser": func(u *siteUser) *siteSession {
			u.enrol()
			s := u.openWithCode()
			if err := s.sendPassword(); err != nil {
				u.t.Fatal(err)
			}
			return s
		},
	}

	for event, happen := range events {
		for kind, open := range kinds {
			t.Run(kind+", then "+event, func(t *testing.T) {
				u := newSiteUser(t, wire.Policy{})
				s := open(u)
				if !s.isSignedIn() {
					t.Fatal("the permit doesn't count before")
				}

				happen(u)
				if s.isSignedIn() {
					t.Error("the permit still counts")
				}
			})
		}
	}
}

// openAsOwner returns a session with a fresh step-up. It enrols the user first, if they have no app.
func (u *siteUser) openAsOwner() *siteSession {
	if u.app.Params.Digits == 0 {
		return u.enrol()
	}

	s := u.openWithCode()
	s.stepUp()
	return s
}

func TestFirstFactorEndsOtherPasswordOnlySessions(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	thief := u.openWithPassword()
	u.wait(time.Second)

	if owner := u.enrol(); thief.isSignedIn() || !owner.isSignedIn() {
		t.Errorf("the thief is signed in: %v; the owner: %v", thief.isSignedIn(), owner.isSignedIn())
	}
	problem(t, errorOf(u.AddCredential(thief.context(), u.name, newApp)), "password-needed")
}

func TestPasswordOnlyPermitAddsAFirstFactorForTenMinutes(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	s := u.openWithPassword()
	u.wait(11 * time.Minute)

	s.changePassword() // that makes the permit no younger
	problem(t, errorOf(u.AddCredential(s.context(), u.name, newApp)), "password-needed")
	if !s.isSignedIn() {
		t.Error("the session has ended")
	}
	u.enrol()
}

func TestOwnPasswordChangeKeepsOnlyThatSession(t *testing.T) {
	for kind, open := range map[string]func(*siteUser) (own, other *siteSession){
		"the password": func(u *siteUser) (_, _ *siteSession) { return u.openWithPassword(), u.openWithPassword() },
		"a code":       func(u *siteUser) (_, _ *siteSession) { return u.enrol(), u.openWithCode() },
	} {
		t.Run(kind, func(t *testing.T) {
			own, other := open(newSiteUser(t, wire.Policy{}))
			own.changePassword()
			if !own.isSignedIn() || other.isSignedIn() {
				t.Fatalf("the own session goes on: %v; the other: %v", own.isSignedIn(), other.isSignedIn())
			}

			other.changePassword()
			if other.isSignedIn() {
				t.Error("a permit that had ended has got a next one")
			}
		})
	}
}

func TestRetriedPasswordChangeGetsTheNextPermit(t *testing.T) {
	s := newSiteUser(t, wire.Policy{}).enrol()
	once := client.WithIdempotencyKey(s.context(), "once")
	for range 2 {
		answer := expect(t, wire.Done)(s.keep(s.ChangePassword(once, s.name, wire.PasswordChange{})))
		if answer.Permit.IsZero() || !s.isSignedIn() {
			t.Fatalf("the answer is %+v", answer)
		}
	}
}

func TestPermitCountsOnlyUnchangedAndForItsAccount(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	byPassword := u.openWithPassword().permit.Reveal()
	problem(t, u.CheckPermit(t.Context(), "u-bob", wire.PermitCheck{Permit: wire.NewSecret(byPassword)}), "permit-ended")

	s := u.enrol()
	good := s.permit.Reveal()
	forged := []string{"", "permit.", good + "A", good[:len(good)-1], strings.TrimPrefix(good, "permit.")}
	for i := len("permit."); i < len(good); i += 7 {
		changed := []byte(good)
		changed[i] ^= 1
		forged = append(forged, string(changed))
	}
	for _, text := range forged {
		problem(t, u.CheckPermit(t.Context(), u.name, wire.PermitCheck{Permit: wire.NewSecret(text)}), "permit-ended")
	}

	u.moveToEmptyTenant()
	if s.isSignedIn() {
		t.Error("the permit counts in another tenant")
	}
}

func TestPermitComesOnlyWithAProofForASignIn(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	u.enrol()

	bare := expect(t, wire.Accepted)(u.Verify(t.Context(), u.name, wire.Verification{Code: u.nextCode()}))
	read, err := u.GetSignIn(t.Context(), u.name, u.openWithCode().signIn, wire.SignInQuery{})
	if err != nil || !read.Permit.IsZero() || !bare.Permit.IsZero() {
		t.Errorf("a bare code gives %+v, and reading gives %+v, %v", bare, read, err)
	}

	withoutMark, err := u.BeginSignIn(t.Context(), "u-bob", wire.NewSignIn{})
	if err != nil || !withoutMark.Permit.IsZero() || withoutMark.ID == "" {
		t.Errorf("a sign-in without a mark is %+v, %v", withoutMark, err)
	}
}

func TestCodeThatIsTypedElsewhereGivesNoStepUp(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	v := o.allowSignIn(t, wire.PurposeBrowser)
	atVPN := wire.Verification{PasswordAndCode: wire.NewSecret("password" + v.Code.Reveal())}
	expect(t, wire.Done)(o.Verify(t.Context(), o.name, atVPN))

	expect(t, wire.Ended)(o.Verify(t.Context(), o.name, v))
	proved := client.WithStepUp(t.Context(), v.SignIn)
	problem(t, errorOf(o.AddCredential(proved, o.name, wire.NewCredential{BackupCodes: true})), "step-up")
	if x, err := o.GetSignIn(t.Context(), o.name, v.SignIn, wire.SignInQuery{}); err != nil || x.Proof != nil {
		t.Errorf("the sign-in is %+v, %v", x, err)
	}
}

func TestStepUpPassesFromAVerifierToAnEnroller(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	enroller := o.rig.client(t, "tenant/"+o.tenant+"/enroller/other")
	codes := wire.NewCredential{BackupCodes: true}
	expect(t, wire.Done)(enroller.AddCredential(o.proved(t.Context(), t), o.name, codes))

	// An id that a passkey signs has no secret, so it counts only from the client that began it.
	x, _ := o.challenged(t, wire.PurposeChange, nil)
	answer := expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, wire.Verification{SignIn: x.ID, Code: o.code(0)}))
	byID := client.WithStepUp(t.Context(), x.ID)
	problem(t, errorOf(enroller.AddCredential(byID, o.name, codes)), "step-up")
	expect(t, wire.Done)(o.AddCredential(byID, o.name, codes))
	expect(t, wire.Done)(enroller.AddCredential(client.WithStepUp(t.Context(), answer.Permit.Reveal()), o.name, codes))
}

func TestConfirmedPhoneIsAStepUpOnlyForItsOwnRequest(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{AllowReveal: true})
	o.name = "bob"
	phone := expect(t, wire.Sent)(o.AddCredential(t.Context(), o.name, newTextPhone("+41445550167"))).Issued.Credential
	confirmed := expect(t, wire.Done)(o.ConfirmCredential(t.Context(), o.name, phone, wire.Confirmation{Code: o.sent(t, "", phone)}))

	problem(t, errorOf(o.AddCredential(t.Context(), o.name, newApp)), "step-up")
	problem(t, errorOf(o.AddCredential(client.WithStepUp(t.Context(), phone), o.name, newApp)), "step-up")
	expect(t, wire.Done)(o.AddCredential(client.WithStepUp(t.Context(), confirmed.Permit.Reveal()), o.name, newApp))
}

func TestNewAppIsNotConfirmedByTheOldOne(t *testing.T) {
	s := newSiteUser(t, wire.Policy{}).enrol()
	oldCode := s.nextCode()
	second := s.addApp()

	expect(t, wire.Wrong)(s.confirm(second, oldCode))
	expect(t, wire.Wrong)(s.confirm(second, wire.NewSecret("12345")))
	expect(t, wire.Done)(s.confirm(second, s.nextCode()))

	other := &siteSession{siteUser: s.siteUser}
	problem(t, errorOf(other.confirm(second, s.nextCode())), "exists") // an enroller verifies no codes
}

func TestFirstPasskeyCreatesItsAccount(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{}))
	o.name = "bob"
	key := newPasskey(passkeytest.ES256)
	expect(t, wire.Done)(o.AddCredential(t.Context(), o.name, o.created(t, key)))

	if answer := expect(t, wire.Accepted)(o.tap(t, key)); answer.Permit.IsZero() {
		t.Error("the passkey gives no permit")
	}
}

func TestCodeGivesNoPermitWherePasskeysAreRequired(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{PasskeyRequired: true}))
	v := o.allowSignIn(t, wire.PurposeChange)
	if answer := expect(t, wire.Accepted)(o.Verify(t.Context(), o.name, v)); !answer.Permit.IsZero() {
		t.Error("a code lets the user in")
	}

	first := o.created(t, newPasskey(passkeytest.ES256))
	expect(t, wire.Done)(o.AddCredential(client.WithStepUp(t.Context(), v.SignIn), o.name, first))
}

func TestTypoIsAWrongThatDoesNotCount(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	made := expect(t, wire.Done)(u.AddCredential(u.enrol().context(), u.name, wire.NewCredential{BackupCodes: true}))
	s := &siteSession{siteUser: u, remembered: wire.NewSecret("a damaged cookie")}
	if err := s.sendPassword(); err != nil {
		t.Fatal(err)
	}

	for _, typo := range []string{"", " ", "1234", "12345", "my password"} {
		expect(t, wire.Wrong)(s.sendCode(wire.NewSecret(typo)))
	}
	if failures := u.account(t).Failures; failures != 0 {
		t.Errorf("%d typos have counted", failures)
	}

	backupCode, _, _ := strings.Cut(made.Issued.BackupCodes.Reveal(), "\n")
	expect(t, wire.Accepted)(s.sendCode(wire.NewSecret(backupCode)))
	expect(t, wire.Done)(s.keep(u.AddCredential(s.context(), u.name, wire.NewCredential{BackupCodes: true})))
	if !s.isSignedIn() {
		t.Error("new backup codes have signed their own session out")
	}
}

func TestDoubleClickGetsTheFirstAnswer(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	s := u.openWithPassword()
	app := s.addApp()
	second, code := *s, u.nextCode()
	expect(t, wire.Done)(s.confirm(app, code))
	if !second.isSignedIn() {
		t.Fatal("the second click on the first code is signed out")
	}
	expect(t, wire.Done)(second.confirm(app, code))

	if err := s.sendPassword(); err != nil {
		t.Fatal(err)
	}
	second, code = *s, u.nextCode()
	expect(t, wire.Accepted)(s.sendCode(code))
	expect(t, wire.Accepted)(second.sendCode(code))
	if second.permit.Reveal() != s.permit.Reveal() || second.remembered.IsZero() {
		t.Error("the second click lacks the permit or remembered")
	}

	u.wait(11 * time.Second)
	expect(t, wire.Ended)(second.sendCode(code))
}

func TestDoubleClickGivesNoFreeGuess(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	u.enrol()
	s := u.openWithCode()
	code := codeOf(u.app, u.rig.Now())

	listed := &siteSession{siteUser: u, signIn: bareID(s.signIn)}
	expect(t, wire.Ended)(listed.sendCode(code))
	expect(t, wire.Ended)(s.sendCode(wrong(code)))
	expect(t, wire.Ended)(s.sendCode(code))
	if failures := u.account(t).Failures; failures != 1 {
		t.Errorf("the guess counts %d times", failures)
	}
}

func TestRepeatedCodeGivesNoPermitAfterAPasswordChange(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	u.enrol()
	owner := &siteSession{siteUser: u}
	if err := owner.sendPassword(); err != nil {
		t.Fatal(err)
	}
	thief := *owner
	proof := wire.Verification{SignIn: owner.signIn, Code: u.nextCode()}
	sameKey := client.WithIdempotencyKey(t.Context(), "form-1")
	expect(t, wire.Accepted)(owner.keep(u.Verify(sameKey, u.name, proof)))

	owner.changePassword()

	expect(t, wire.Ended)(thief.keep(u.Verify(t.Context(), u.name, proof)))
	expect(t, wire.Ended)(thief.keep(u.Verify(sameKey, u.name, proof)))
	if !thief.permit.IsZero() {
		t.Error("a repeated code gives a permit")
	}
	owner.addApp()
}

func TestStaleSessionCannotTurnTwoFactorOffByAskingTwice(t *testing.T) {
	u := newSiteUser(t, wire.Policy{})
	s := u.enrol()
	for _, pause := range []time.Duration{time.Hour, 8 * 24 * time.Hour} {
		u.wait(pause)
		problem(t, errorOf(s.turnOff()), "step-up")
		problem(t, errorOf(u.DeleteAccount(s.context(), u.name)), "step-up")
	}

	staleMark := u.mark
	s.stepUp()
	expect(t, wire.Done)(s.turnOff())
	if !s.isSignedIn() || len(u.account(t).Credentials) > 0 {
		t.Errorf("the session has ended, or the account is %+v", u.account(t))
	}

	u.mark = staleMark // as if the answer was lost
	u.openWithPassword()
}
