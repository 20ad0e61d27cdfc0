package account

import (
	"bytes"
	"reflect"
	"testing"
)

func (w *world) with(id RequestID, c *Command) *Command {
	c.Request = id
	return c
}

func TestRepeatedRequest(t *testing.T) {
	w := ann(t, "phone")
	id := requestID(1)
	first := w.want(Accepted, w.with(id, w.verify(w.current("phone"))))
	// The evaluation of the second time doesn't matter: another node made it, later, and the code is spent.
	w.now += minute
	for _, again := range []*Command{w.verify(), w.verify(w.current("phone")), w.verify(Match{"phone", w.step() - 2})} {
		again.Verify.Keys = 0
		r := w.want(Accepted, w.with(id, again))
		if !r.Replayed || r.Entry != first.Entry || r.Credential != "phone" {
			t.Errorf("replayed as %+v, first %+v", r, first)
		}
	}
	w.want(Accepted, w.verify(w.current("phone"))) // the replays spent nothing
}

func TestRepeatedFailureIsChargedOnce(t *testing.T) {
	w := ann(t, "phone")
	for range 100 {
		w.want(Wrong, w.with(requestID(1), w.verify()))
	}
	if w.state.Failures != 1 || w.state.Charge != 300 {
		t.Errorf("charged %+v", w.state.Attempts)
	}
}

func TestRepeatedRequestWhileLocked(t *testing.T) {
	w := ann(t, "phone")
	accepted := w.with(requestID(1), w.verify(w.current("phone")))
	w.want(Accepted, accepted)
	for range 33 {
		w.guess()
	}
	w.want(Locked, w.verify())
	w.want(Accepted, accepted)
	// A refusal isn't remembered: nothing was done, and when the time has come the request is heard.
	refused := w.with(requestID(2), w.verify())
	w.want(Locked, refused)
	w.now += minute
	w.want(Accepted, w.with(requestID(2), w.verify(w.current("phone"))))
}

func TestRequestConflict(t *testing.T) {
	w := ann(t, "phone", "pad")
	w.want(Wrong, w.with(requestID(1), w.verify()))
	other := w.with(requestID(1), w.verify())
	other.Verify.Device = "pad"
	resync := w.with(requestID(1), w.resync("phone"))
	for _, c := range []*Command{w.with(requestID(1), w.enrol("desk", totp6)), other, resync} {
		if r := w.want(Conflict, c); r.Replayed {
			t.Errorf("%+v", r)
		}
	}
	w.want(Done, w.with(requestID(2), w.asOwner(w.remove("pad"))))
	w.want(Conflict, w.with(requestID(2), w.remove("phone")))
	w.want(Done, w.with(requestID(2), citing(ownersSignIn, w.remove("pad"))))

	// A retry of an enrolment brings a new id and a new seed; another device brings another key.
	w.want(Done, w.with(requestID(3), w.enrol("desk", totp6)))
	again := w.with(requestID(3), w.enrol("desk", totp6))
	again.Enrol.Credential.ID, again.Enrol.Credential.Seed = "desk2", []byte("another")
	if r := w.want(Done, again); r.Credential != "desk" || !r.Replayed {
		t.Errorf("the retry is answered %+v", r)
	}
	again.Enrol.Credential.PublicKey = []byte("another")
	w.want(Conflict, again)
	if len(w.state.Credentials) != 2 {
		t.Errorf("%d credentials", len(w.state.Credentials))
	}
}

func TestRequestsAreForgotten(t *testing.T) {
	w := ann(t, "phone")
	first := w.with(requestID(1), w.verify(w.current("phone")))
	w.want(Accepted, first)
	at := w.now
	w.now = at + RequestLife - 1
	if !w.state.Answered(requestID(1), w.now) {
		t.Error("forgotten too soon")
	}
	w.now++
	if w.state.Answered(requestID(1), w.now) {
		t.Error("remembered too long")
	}
	w.want(Wrong, w.with(requestID(1), w.verify(Match{"phone", w.step() - 20})))

	w = ann(t, "phone")
	for i := range byte(MaxRequests + 3) {
		w.want(Wrong, w.with(requestID(i+1), w.verify()))
		if len(w.state.Requests) > MaxRequests {
			t.Fatalf("%d requests are remembered", len(w.state.Requests))
		}
	}
	if w.state.Answered(requestID(3), w.now) || !w.state.Answered(requestID(4), w.now) {
		t.Error("it isn't the oldest that were dropped")
	}
	if w.state.Answered(RequestID{}, w.now) {
		t.Error("no id was answered")
	}
	// Time doesn't run backwards to bring them back.
	w.now += RequestLife
	w.want(Wrong, w.verify())
	w.now -= RequestLife
	if w.state.Answered(requestID(4), w.now) {
		t.Error("an answer came back")
	}
}

// TestNextSharesNothing: two futures of one state don't write into each other, however much room its slices have.
func TestNextSharesNothing(t *testing.T) {
	w := ann(t, "phone")
	w.want(Wrong, w.with(requestID(1), w.verify()))
	w.state.Credentials = append(make([]Credential, 0, 8), w.state.Credentials...)
	w.state.Requests = append(make(Requests, 0, 8), w.state.Requests...)
	var futures []*State
	var encoded [][]byte
	for i, c := range []*Command{
		w.enrol("pad", totp6), w.enrol("desk", totp8), w.verify(), w.verify(w.current("phone")), w.remove("phone"),
	} {
		d := Apply(w.policy, w.state, w.with(requestID(byte(i+2)), c))
		d.SetEntry(int64(i))
		futures, encoded = append(futures, d.Next), append(encoded, EncodeState(d.Next))
	}
	for i, s := range futures {
		if !bytes.Equal(EncodeState(s), encoded[i]) {
			t.Errorf("future %d was written to by a later one", i)
		}
	}
}

// TestForgottenAcceptIsSpent: only other accepted proofs push one out. When the memory of a request is gone, its code
// still opens nothing.
func TestForgottenAcceptIsSpent(t *testing.T) {
	w := holder(t, "phone")
	c := w.with(requestID(1), w.verify(w.current("phone")))
	w.want(Accepted, c)
	for i := range byte(MaxRequests) {
		w.want(Wrong, w.with(requestID(i+2), w.verify()))
	}
	if r := w.want(Accepted, c); !r.Replayed {
		t.Errorf("%+v", r)
	}
	for i := range byte(MaxRequests) {
		w.want(Accepted, w.with(requestID(i+50), w.checkDevice("phone", challenge)))
	}
	w.want(Spent, w.with(requestID(1), w.verifyWithMAC(w.current("phone"))))
}

func TestAWrongCodeIsRememberedAfterManyRightProofs(t *testing.T) {
	w := holder(t, "phone")
	for i := range byte(MaxRequests) {
		w.want(Accepted, w.with(requestID(i+50), w.checkDevice("phone", challenge)))
	}
	for i := range byte(MaxRequests / 2) {
		w.want(Wrong, w.with(requestID(i+1), w.verify()))
	}
	if r := w.want(Wrong, w.with(requestID(1), w.verify())); !r.Replayed {
		t.Errorf("it is charged again: %+v", r)
	}
}

// typed are commands for which somebody typed something, one of each kind.
var typed = map[string]func(*Command){
	"a code":           func(c *Command) { c.Verify = &Verify{Evaluated: true, MACs: 3} },
	"two codes":        func(c *Command) { c.Resync = &Resync{Credential: "phone", Evaluated: true, MACs: 22} },
	"a sign-in's code": func(c *Command) { c.Enter = &Enter{SignIn: "s1", Evaluated: true, MACs: 3} },
	"a phone's code":   func(c *Command) { c.VerifyPhone = &VerifyPhone{Phone: "p2", Evaluated: true, MACs: 1} },
	"an app password":  func(c *Command) { c.VerifyAppPassword = &VerifyAppPassword{MAC: pepper("wrong"), MACs: 1} },
	"a two-step code":  func(c *Command) { c.VerifyTwoStep = &VerifyTwoStep{Evaluated: true, MACs: 1} },
	"a recovery key":   func(c *Command) { c.VerifyTwoStep = &VerifyTwoStep{Recovery: true, Key: keyMAC("wrong"), MACs: 1} },
	"a recovery's code": func(c *Command) {
		c.RecoveryAct = &RecoveryAct{Recovery: "r1", Act: RecoveryEvidence, Kind: PhoneCodeEvidence, Attempt: &RecoveryAttempt{Evaluated: true, MACs: 1}}
	},
	"a link's token":  func(c *Command) { c.Unprotect = &Unprotect{MACs: 1} },
	"a grant's token": func(c *Command) { c.RedeemGrant = &RedeemGrant{Purpose: GrantReset, MACs: 1} },
}

// TestAnotherCodeIsAConflict: a front-end that uses one key for two codes isn't told the answer of the first for the second,
// nor anything about the second.
func TestAnotherCodeIsAConflict(t *testing.T) {
	for what, set := range typed {
		t.Run(what, func(t *testing.T) {
			w := recovering(t, "phone")
			w.want(Done, w.begin("s1"))
			request := func(code string) *Command {
				c := w.with(requestID(1), w.commandOf(set))
				if c.CodeMAC = []byte(code); c.Verify != nil {
					c.Verify.Keys = w.state.Keys
				}
				if c.Resync != nil {
					c.Resync.Keys = w.state.Keys
				}
				if c.Enter != nil {
					c.Enter.Keys, c.Enter.Made = w.state.Keys, w.state.Channels.Made
				}
				return c
			}
			first := w.apply(request("the first"))
			if !w.state.Answered(requestID(1), w.now) {
				t.Fatalf("%+v isn't remembered", first)
			}
			before := EncodeState(w.state)
			if again := w.apply(request("the first")); !again.Replayed || again.Outcome != first.Outcome || again.Entry != first.Entry {
				t.Errorf("the same code is answered %+v, first %+v", again, first)
			}
			for _, right := range []bool{false, true} {
				c := request("the second")
				if right && c.Verify != nil {
					c.Verify.Matches = []Match{w.current("phone")}
				}
				if r := w.apply(c); r != (Result{Outcome: Conflict, Entry: r.Entry}) {
					t.Errorf("another code is answered %+v", r)
				}
			}
			w.want(Conflict, request("")) // a release without CodeMAC can't say that it is the same code
			if same := bytes.Equal(before, EncodeState(w.state)); same == request("").hasComparedCode() {
				t.Error("a conflict must change the account if a code was compared, and only then")
			}
		})
	}
}

// TestRequestsOutliveAnUpgrade: an earlier release remembered a request without what was typed. When its client asks again,
// it gets its answer.
func TestRequestsOutliveAnUpgrade(t *testing.T) {
	w := ann(t, "phone")
	c := w.with(requestID(1), w.verify(w.current("phone")))
	first := w.want(Accepted, c)
	c = w.with(requestID(1), w.verify())
	c.CodeMAC = []byte("its code")
	if r := w.want(Accepted, c); !r.Replayed || r.Entry != first.Entry {
		t.Errorf("the retry is answered %+v", r)
	}
	c.Verify.Device = "pad"
	w.want(Conflict, c)
}

// TestRequestKinds: the number of a kind is its own, or one request would be answered with what another was.
func TestRequestKinds(t *testing.T) {
	kinds, seen := map[uint8]string{}, map[string]bool{}
	for _, c := range goldenCommands {
		number, _ := c.fingerprint()
		is := kindOf(c)
		if kinds[number] != "" && kinds[number] != is {
			t.Errorf("%s and %s are both remembered as %d", kinds[number], is, number)
		}
		kinds[number], seen[is] = is, true
	}
	for _, kind := range commandKindNames {
		if field, _ := reflect.TypeFor[Command]().FieldByName(kind); !seen[kind] && field.Tag.Get("cbor") != "-" { // acts of officers have no encoding
			t.Errorf("%s has no golden file", kind)
		}
	}
}

// A signature that is wrong must not get the answer of the right one, because its sender knew the Idempotency-Key.
func TestAnotherSignatureIsAConflict(t *testing.T) {
	w := recovering(t, "phone")
	w.want(Done, w.begin("s1"))
	w.want(Done, w.beginReset("s2", "phone"))
	for i, c := range []*Command{
		w.decide("s1", "phone", true), w.fetch("s1", "phone"), w.signed(RecoveryEvidence, "phone"),
		w.reset("s2", "phone", true), w.checkDevice("phone", challenge),
	} {
		w.with(requestID(byte(i+1)), c)
		first := w.apply(c)
		if first.Outcome != Done && first.Outcome != Accepted {
			t.Fatalf("%s: %+v", c.operationName(), first)
		}
		if again := w.want(first.Outcome, c); !again.Replayed || again.Credential != first.Credential {
			t.Errorf("%s: repeated as %+v", c.operationName(), again)
		}
		switch garbage := []byte("garbage"); {
		case c.Decide != nil:
			c.Decide.Signature = garbage
		case c.Fetch != nil:
			c.Fetch.Signature = garbage
		case c.ResetPassword != nil:
			c.ResetPassword.Present = false
			w.want(Conflict, c)
			c.ResetPassword.Present, c.ResetPassword.Signature = true, garbage
		case c.RecoveryAct != nil:
			c.RecoveryAct.Signed.Signature = garbage
		default:
			c.CheckDevice.Time++
			w.want(Conflict, c)
			c.CheckDevice.Time, c.CheckDevice.Signature = c.CheckDevice.Time-1, garbage
		}
		w.want(Conflict, c)
	}
}

// An answer that is repeated is worth what was proved, and not what a proof is worth today.
func TestARepeatedAnswerKeepsItsAssurance(t *testing.T) {
	w := stepper(t)
	w.want(Done, w.sendStep(""))
	c := w.with(requestID(1), w.verifyStep(true))
	w.want(Accepted, c)
	w.want(Done, w.endSteps())
	if r := w.want(Accepted, c); !r.Replayed || r.Assurance != TwoStepLevel {
		t.Errorf("%+v", r)
	}
}
