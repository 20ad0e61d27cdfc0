package account

import (
	"fmt"
	"reflect"
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

func (w *world) newID(prefix string) string {
	w.salts++
	return fmt.Sprint(prefix, w.salts)
}

// beginPlain begins a sign-in whose id gets a secret, and returns that id.
func (w *world) beginPlain(purpose Purpose) string {
	w.t.Helper()
	c := w.begin(w.newID("s"))
	c.Begin.Purpose = purpose
	w.want(Done, c)
	return c.Begin.SignIn
}

// enterCodeOf types the present code of a seed into a sign-in.
func (w *world) enterCodeOf(seed, signIn string) *Command {
	c := w.enter(signIn)
	c.Enter.Matches, c.Enter.Repeat = []Match{w.current(seed)}, c.Salt[:RepeatSize]
	return c
}

// signInWith finishes a new sign-in with the next code of a seed, and returns its id.
func (w *world) signInWith(seed string, purpose Purpose) string {
	w.t.Helper()
	w.now += 30 * second
	signIn := w.beginPlain(purpose)
	w.want(Accepted, w.enterCodeOf(seed, signIn))
	return signIn
}

func (w *world) permitOf(signIn string) Permit {
	w.t.Helper()
	permit, isGiven := w.state.FindPermitOfSignIn(w.policy, signIn, w.now)
	if !isGiven {
		w.t.Fatalf("%s gives no permit", signIn)
	}
	return permit
}

func (w *world) isValid(permit Permit) bool { return w.state.IsPermitValid(w.policy, permit, w.now) }

func (w *world) wantVerdict(want SignInVerdict, mark Mark) {
	w.t.Helper()
	if got := w.state.DecideSignIn(w.policy, mark, false, w.now); got != want {
		w.t.Fatalf("the verdict is %d, want %d, with the mark %+v", got, want, mark)
	}
}

func (w *world) nextMark(old Mark) Mark { return w.state.UpdateMark(w.policy, old, w.now) }

// restore goes on from a backup of the state, once codes work again.
func (w *world) restore(backup *State) {
	epoch := newEpoch(max(w.state.Epoch, 1)+1, w.now)
	w.state, w.now = backup.Enter(epoch), epoch.CodesFrom(30)
}

// citing names a sign-in as the command's step-up, if its kind has one.
func citing(signIn string, c *Command) *Command {
	if field := reflect.ValueOf(*c).FieldByName(kindOf(c)).Elem().FieldByName("SignIn"); field.IsValid() {
		field.SetString(signIn)
	}
	return c
}

// withBareID is citing by a sender who has only read the id.
func withBareID(signIn string, c *Command) *Command {
	c.HasStepUpSecret = false
	return citing(signIn, c)
}

// withPermit makes a genuine permit the command's step-up, as a node does.
func withPermit(permit Permit, c *Command) *Command {
	c.Permit = &permit
	return withBareID(permit.SignIn, c)
}

func (w *world) suspendAccount() *Command {
	return w.commandOf(func(c *Command) { c.Suspend = &Suspend{} })
}

func (w *world) newPassword() *Command { return w.changePassword(ChangePassword{}) }

func (w *world) resume(credential string) *Command {
	return w.commandOf(func(c *Command) { c.Suspend = &Suspend{Credential: credential, Lift: true} })
}

func (w *world) turnOff(q TurnOff) *Command { return w.commandOf(func(c *Command) { c.TurnOff = &q }) }

func (w *world) signOutEverywhere() *Command {
	return w.commandOf(func(c *Command) { c.EndSession = &EndSession{Session: "all"} })
}

// showQRCode is what a front-end sends to add an authenticator app.
func (w *world) showQRCode(id string) *Command {
	c := w.authenticator(id, RevealedDoor)
	c.Enrol.Guarded = true
	return c
}

// confirmApp types the first code of a seed that was shown.
func (w *world) confirmApp(id string) *Command {
	c := w.verifyWithMAC(w.current(id))
	c.Verify.Device, c.Verify.Confirms = id, true
	return c
}

// addGuardedPhone is what a front-end sends to add a number.
func (w *world) addGuardedPhone(id string) *Command {
	c := w.addPhone(id, fmt.Sprintf("+1415555%04d", w.salts%10_000))
	c.AddPhone.Guarded = true
	return c
}

func (w *world) newBackupCodes() *Command {
	return w.commandOf(func(c *Command) { c.MakeBackupCodes = &MakeBackupCodes{Codes: [][]byte{backupCodeMAC}} })
}

// useBackupCode finishes a new sign-in with the one code of newBackupCodes, and returns its id.
func (w *world) useBackupCode(purpose Purpose) string {
	w.t.Helper()
	attempt := &VerifyBackupCode{MAC: backupCodeMAC, SignIn: w.beginPlain(purpose)}
	w.want(Accepted, w.commandOf(func(c *Command) { c.VerifyBackupCode = attempt }))
	return attempt.SignIn
}

// newNewcomer is an account without a factor, in a tenant that allows every kind of credential.
func newNewcomer(t fataler) *world {
	w := newWorld(t)
	w.policy.AllowAppPasswords = true
	w.policy.PasskeyPolicy = PasskeyPolicy{PasskeyRPID: rpID, PasskeyOrigins: []string{origin}}
	w.want(Done, w.create())
	return w
}

// newAppUser is an account whose only factor is the authenticator "app".
func newAppUser(t fataler) *world {
	w := newNewcomer(t)
	w.want(Done, w.authenticator("app", ImportedDoor))
	return w
}

// newUserWithoutCodes is an account whose last factor was a backup code. It returns the sign-in that has used it.
func newUserWithoutCodes(t fataler) (*world, string) {
	w := newAppUser(t)
	w.want(Done, w.device("phone"))
	w.want(Done, citing(w.signInWith("app", ForChange), w.remove("app")))
	w.want(Done, citing(w.signInWith("phone", ForChange), w.newBackupCodes()))
	w.want(Done, w.lose("phone", false))
	return w, w.useBackupCode(ForBrowser)
}

// newEquippedUser is an account with the authenticator "app", the device "phone", the number "mobile", the passkey
// "blue", and the suspended authenticator "stolen". None of its proofs is fresh.
func newEquippedUser(t fataler) (*world, *passkeytest.Key) {
	w, passkey := newAppUser(t), passkeytest.New(passkeytest.Ed25519, "blue")
	stepUp := w.signInWith("app", ForChange)
	w.want(Done, w.another("phone", stepUp))
	w.want(Done, citing(stepUp, w.addPasskey("blue", "registration", passkey)))
	w.phone("mobile", "+14155550101")
	w.want(Done, w.authenticator("stolen", ImportedDoor))
	w.suspend("stolen", false)

	w.now += hour
	return w, passkey
}

// additions are the ways in that a front-end can add to an account. The commands have no step-up yet.
var additions = map[string]func(*world) *Command{
	"add a device":        func(w *world) *Command { return w.another(w.newID("device"), "") },
	"add an app":          func(w *world) *Command { return w.showQRCode(w.newID("app")) },
	"add a number":        func(w *world) *Command { return w.addGuardedPhone(w.newID("number")) },
	"add an app password": func(w *world) *Command { return w.createAppPassword(w.newID("mail"), "secret") },
	"add a passkey": func(w *world) *Command {
		id := w.newID("key")
		return w.addPasskey(id, w.newID("s"), passkeytest.New(passkeytest.Ed25519, id))
	},
}

// otherGuardedChanges are what else only the owner may do to the account of newEquippedUser.
var otherGuardedChanges = map[string]func(*world) *Command{
	"make backup codes":     (*world).newBackupCodes,
	"remove the app":        func(w *world) *Command { return w.remove("app") },
	"remove the passkey":    func(w *world) *Command { return w.remove("blue") },
	"remove the number":     func(w *world) *Command { return w.removePhone("mobile") },
	"resume the stolen app": func(w *world) *Command { return w.resume("stolen") },
	"shut the others out":   func(w *world) *Command { return w.changePassword(ChangePassword{Security: true}) },
	"turn two-factor off":   func(w *world) *Command { return w.turnOff(TurnOff{}) },
	"delete the account":    func(w *world) *Command { return w.commandOf(func(c *Command) { c.Delete = &Delete{} }) },
}

// forEachGuardedChange runs a subtest for each of additions and otherGuardedChanges.
func forEachGuardedChange(t *testing.T, test func(t *testing.T, change func(*world) *Command)) {
	for _, changes := range []map[string]func(*world) *Command{additions, otherGuardedChanges} {
		for name, change := range changes {
			t.Run(name, func(t *testing.T) { test(t, change) })
		}
	}
}

// ownersSignIn is the id of the sign-in that asOwner gives the account.
const ownersSignIn = "owner's"

// asOwner gives a command a fresh step-up, by a working factor that the command doesn't remove if there is one. The
// sign-in is put straight into the state, so that a test of another rule keeps its failures, entries and notices.
// Below LevelPermits, the command stays as it is.
func (w *world) asOwner(c *Command) *Command {
	w.t.Helper()
	if w.policy.Level < LevelPermits {
		return c
	}

	prover := ""
	for _, added := range w.state.listAdditions() {
		isBetter := prover == "" || prover == c.findRemovedCredential()
		if isBetter && w.state.isFactor(added.id) && w.state.canProve(added.id) {
			prover = added.id
		}
	}
	if prover == "" {
		w.t.Fatalf("the owner has no working factor")
	}
	if w.state.Phone(prover) != nil {
		prover = PhoneChannel(prover)
	}

	next := *w.state
	next.SignIns = append(copyWithout(next.SignIns, func(x SignIn) bool { return x.ID == ownersSignIn }), SignIn{
		ID: ownersSignIn, Nonce: make([]byte, NonceSize), Purpose: ForChange,
		Begun: w.now, Ended: w.now, Expires: w.now + minute, End: Verified, By: prover,
	})
	w.state = &next
	return citing(ownersSignIn, c)
}
