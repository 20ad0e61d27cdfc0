package account

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func newSessionWorld(t fataler) *world {
	w := newWorld(t)
	w.want(Done, w.create())
	w.want(Done, w.device("phone"))
	w.want(Done, w.device("tablet"))
	return w
}

// heldKey is the key of a sign-in, in its browser.
type heldKey struct {
	ed25519.PrivateKey
	signIn, keyID string
}

func newHeldKey(signIn, kind string) heldKey {
	seed := sha256.Sum256([]byte(signIn))
	key := ed25519.NewKeyFromSeed(seed[:])
	return heldKey{key, signIn, SessionKeyID(key.Public().(ed25519.PublicKey), kind)}
}

func (w *world) openSession(device string, use SessionUse) heldKey {
	w.t.Helper()
	k := newHeldKey(fmt.Sprint("s", w.salts), use.Kind)
	c := w.begin(k.signIn)
	c.Begin.Purpose, c.Begin.Session = ForBrowser, &NewSession{Key: k.Public().(ed25519.PublicKey), Uses: []SessionUse{use}}
	w.want(Done, c)
	w.want(Done, w.decide(k.signIn, device, true))
	w.want(Accepted, w.enter(k.signIn, w.live(k.signIn, "device/"+device)))
	return k
}

func (w *world) grantToken(k heldKey) *Command {
	c := w.command()
	challenge := sha256.Sum256([]byte("verifier"))
	g := TokenGrant{
		KeyID: k.keyID, ID: fmt.Sprint("jti", w.salts), Client: "wiki, method passkey", Issued: Time(w.salts),
		Challenge: base64.RawURLEncoding.EncodeToString(challenge[:]),
	}
	g.Signature = ed25519.Sign(k.PrivateKey, g.Message())
	c.IssueToken = &IssueToken{Grant: g, Verifier: "verifier"}
	return c
}

func (w *world) hasSession(k heldKey) bool {
	return w.state.IsSessionValid(w.policy, w.state.Sessions.FindByKey(k.keyID), w.now)
}

func (k heldKey) signStepUp(c *Command) *Command {
	c.StepUpSignature = ed25519.Sign(k.PrivateKey, StepUpMessage(k.signIn))
	return c
}

var hourOfSSO = SessionUse{Kind: SessionSSO, Minutes: 60}

func TestGrantCountsOnlyAsItWasSigned(t *testing.T) {
	w := newSessionWorld(t)
	k, other := w.openSession("phone", hourOfSSO), w.openSession("phone", hourOfSSO)
	for _, change := range []func(*TokenGrant){
		func(g *TokenGrant) { g.KeyID = other.keyID },
		func(g *TokenGrant) { g.ID += "x" },
		func(g *TokenGrant) { g.Client = "vault" },
		func(g *TokenGrant) { g.Nonce = "another" },
		func(g *TokenGrant) { g.Challenge = "" },
		func(g *TokenGrant) { g.Issued++ },
	} {
		c := w.grantToken(k)
		change(&c.IssueToken.Grant)
		w.want(BadSignature, c)
	}
	c := w.grantToken(k)
	c.IssueToken.Verifier = ""
	w.want(Wrong, c)
	c.IssueToken.Verifier, c.Request = "verifier", requestID(1)
	w.want(Done, c)
	if !w.want(Done, c).Replayed || !w.logged("audience wiki%2C method passkey, method otp, proof ") {
		t.Errorf("the retry is no replay, or the client's id isn't escaped in %s", w.entries[len(w.entries)-1])
	}
	c.Request = requestID(2)
	w.want(Spent, c)
	w.policy.PasskeyRequired = true
	w.want(RefusedByPolicy, w.grantToken(k))
}

func TestForgottenGrantStaysSpent(t *testing.T) {
	w := newSessionWorld(t)
	k := w.openSession("phone", hourOfSSO)
	reused, once := w.grantToken(k), w.grantToken(k)
	if w.state.IsGrantRedeemed(w.policy, &once.IssueToken.Grant, w.now) {
		t.Error("a grant is confirmed before its token")
	}
	w.want(Done, reused)
	w.want(Spent, reused)
	w.want(Done, once)
	for range maxRedeemedGrants {
		w.want(Done, w.grantToken(k))
	}
	if w.state.IsGrantRedeemed(w.policy, &reused.IssueToken.Grant, w.now) || !w.state.IsGrantRedeemed(w.policy, &once.IssueToken.Grant, w.now) {
		t.Error("only the grant that came once must still be confirmed")
	}
	w.want(Spent, once)
}

func TestOldestSessionGoesButNotForPrompts(t *testing.T) {
	w := newSessionWorld(t)
	first, second := w.openSession("phone", hourOfSSO), w.openSession("phone", hourOfSSO)
	for range MaxSessions - 1 {
		w.openSession("phone", hourOfSSO)
		w.openSession("phone", SessionUse{Kind: SessionPrompt, Minutes: 15})
		w.openSession("phone", SessionUse{Kind: SessionPrompt, Minutes: 15})
	}
	if w.hasSession(first) || !w.hasSession(second) || len(w.state.Sessions.List) != 2*MaxSessions {
		t.Errorf("of %d sessions, the first counts: %t, and the second: %t", len(w.state.Sessions.List), w.hasSession(first), w.hasSession(second))
	}
}

func TestStepUpNeedsTheKeyOfItsSignIn(t *testing.T) {
	w := newSessionWorld(t)
	k, other := w.openSession("phone", hourOfSSO), w.openSession("phone", hourOfSSO)
	w.want(StepUp, w.another("thief", k.signIn))
	w.want(StepUp, heldKey{PrivateKey: other.PrivateKey, signIn: k.signIn}.signStepUp(w.another("thief", k.signIn)))
	w.signsIn("vpn", ForLegacy)
	w.want(StepUp, w.another("thief", "vpn"))
	w.want(Done, k.signStepUp(w.another("laptop", k.signIn)))

	w.want(Done, k.signStepUp(w.commandOf(func(c *Command) { c.ChangePassword = &ChangePassword{SignIn: k.signIn} })))
	if !w.hasSession(k) || w.hasSession(other) {
		t.Error("a new password must end all sessions but the one that has set it")
	}
	w.want(Done, w.commandOf(func(c *Command) { c.EndSession = &EndSession{Session: k.keyID} }))
	w.want(StepUp, k.signStepUp(w.another("thief", k.signIn)))
}

func TestNewPasswordMarksOnlyTheSessionThatHasSetIt(t *testing.T) {
	w := newSessionWorld(t)
	own, other := w.openSession("phone", hourOfSSO), w.openSession("phone", hourOfSSO)
	isMarked := func(k heldKey) bool { return w.state.Sessions.FindByKey(k.keyID).PasswordMark == "new" }
	change := ChangePassword{SignIn: own.signIn, PasswordMark: "new"}
	refused := change
	refused.Device = "stranger"

	w.want(StepUp, w.changePassword(change))
	w.want(NotFound, own.signStepUp(w.changePassword(refused)))
	if isMarked(own) {
		t.Error("a refused change has marked the session")
	}

	w.want(Done, own.signStepUp(w.changePassword(change)))
	if !w.hasSession(own) || !isMarked(own) || w.hasSession(other) || isMarked(other) {
		t.Errorf("the sessions are %+v", w.state.Sessions.List)
	}
}

// Otherwise, a new kind of command would take a step-up without its signature.
func TestFindStepUpKnowsEachKind(t *testing.T) {
	actsOnTheSignIn := []string{"Begin", "Decide", "Fetch", "Send", "Enter", "Cancel", "VerifyPasskey", "VerifyBackupCode"}
	for _, kind := range commandKindNames {
		var c Command
		pointer := reflect.ValueOf(&c).Elem().FieldByName(kind)
		pointer.Set(reflect.New(pointer.Type().Elem()))
		if c.Suspend != nil { // only resuming takes a step-up
			c.Suspend.Lift, c.Suspend.Credential = true, "app"
		}
		if field := pointer.Elem().FieldByName("SignIn"); field.IsValid() && !slices.Contains(actsOnTheSignIn, kind) {
			if field.SetString("s1"); c.FindStepUp() != "s1" {
				t.Errorf("FindStepUp doesn't know %s", kind)
			}
		}
	}
}

// expectedSession is what an onlooker knows of one key.
type expectedSession struct {
	heldKey
	family, kind, device string
	expires              Time
	isEnded              bool
	redeemed             []*Command
}

// TestSessionsFollowTheirModel is the model of IssueToken and EndSession.
func TestSessionsFollowTheirModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newSessionWorld(rt)
		var all []*expectedSession
		counts := func(x *expectedSession) bool { return !x.isEnded && w.now < x.expires }
		endWhere := func(fits func(*expectedSession) bool) {
			for _, x := range all {
				x.isEnded = x.isEnded || fits(x)
			}
		}
		open := func(use SessionUse) *expectedSession {
			device := rapid.SampledFrom([]string{"phone", "tablet"}).Draw(rt, "device")
			k := w.openSession(device, use)
			all = append(all, &expectedSession{heldKey: k, family: k.keyID, kind: use.Kind, device: device, expires: w.now + hour})
			return all[len(all)-1]
		}
		open(hourOfSSO)
		for _, action := range rapid.SliceOfN(rapid.IntRange(0, 9), 6, 12).Draw(rt, "actions") {
			switch x := rapid.SampledFrom(all).Draw(rt, "session"); {
			case action == 0:
				open(SessionUse{Kind: rapid.SampledFrom([]string{SessionSSO, SessionPrompt, SessionAccount, SessionDesk}).Draw(rt, "kind"), Minutes: 60})
			case action == 1 && counts(x):
				open(SessionUse{Kind: x.kind, Minutes: 60, Continues: x.keyID}).family = x.family
			case action == 2 && counts(x):
				w.want(Done, w.commandOf(func(c *Command) { c.EndSession = &EndSession{Session: x.family} }))
				open(SessionUse{Kind: x.kind, Minutes: 60, Continues: x.family}).family = x.family // on a page that was open
				endWhere(func(other *expectedSession) bool { return other.family == x.family })
			case action == 3:
				w.suspend(x.device, false)
				w.suspend(x.device, true)
				endWhere(func(other *expectedSession) bool { return other.device == x.device })
			case action == 4:
				w.want(Done, w.commandOf(rapid.SampledFrom([]func(*Command){
					func(c *Command) { c.EndSession = &EndSession{Session: "all"} },
					func(c *Command) { c.ChangePassword = &ChangePassword{} },
				}).Draw(rt, "end")))
				endWhere(func(*expectedSession) bool { return true })
			case action == 5:
				w.now += 30 * minute
				w.want(Done, w.commandOf(func(c *Command) { c.EndSession = &EndSession{Expired: true} }))
			case action == 6 && len(x.redeemed) > 0 && counts(x):
				w.want(Spent, x.redeemed[0])
			default:
				c := w.grantToken(x.heldKey)
				want := counts(x) && (x.kind == SessionSSO || x.kind == SessionPrompt && len(x.redeemed) == 0)
				if got := w.apply(c).Outcome; (got == Done) != want {
					rt.Fatalf("a token of %+v is %v", x, got)
				} else if want {
					x.redeemed = append(x.redeemed, c)
				}
			}
			for _, x := range all {
				if w.hasSession(x.heldKey) != counts(x) {
					rt.Fatalf("%+v counts: %t", x, !counts(x))
				}
			}
		}
	})
}

func TestRestoreEndsSessions(t *testing.T) {
	w := newSessionWorld(t)
	k := w.openSession("phone", hourOfSSO)
	w.state = w.state.Enter(newEpoch(2, w.now))
	w.want(Ended, w.grantToken(k))
}

func init() {
	goldenCommands["command-begin-session"] = goldenCommand(func(c *Command) {
		c.Begin = &Begin{SignIn: "s1", Nonce: goldenNonce, Purpose: ForBrowser, Session: &NewSession{
			Key: []byte("an Ed25519 public key, 32 bytes."), Uses: []SessionUse{{Kind: SessionSSO, Minutes: 600, Continues: "former"}},
			PasswordMark: "mark", Browser: "Firefox", Place: "Bern",
		}}
	})
	goldenCommands["command-issue-token"] = goldenCommand(func(c *Command) {
		g := TokenGrant{KeyID: "key", ID: "jti", Client: "wiki", Nonce: "n", Challenge: "c", Issued: start, Signature: []byte("signature")}
		c.IssueToken = &IssueToken{Grant: g, Verifier: "v", Service: "Wiki"}
	})
	goldenCommands["command-issue-token-statement"] = goldenCommand(func(c *Command) {
		c.IssueToken = new(*goldenCommands["command-issue-token"].IssueToken)
		c.IssueToken.Statement = &TokenStatement{
			Salt: "a salt with 22 letters", ClaimsHash: make([]byte, sha256.Size), AuthTime: 1,
			KeyID: "kid", PublicKey: []byte("public key"), Spelling: "Ann",
		}
	})
	goldenCommands["command-end-session"] = goldenCommand(func(c *Command) {
		c.EndSession, c.StepUpSignature = &EndSession{Session: "all"}, []byte("signature")
	})
}
