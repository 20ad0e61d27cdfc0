package account

import (
	"crypto/ed25519"
	"testing"
)

// newRuledWorld has an account with the device "phone" and the number "p", and one rule.
func newRuledWorld(t *testing.T, rule Rule) *world {
	w := holder(t, "phone")
	w.phone("p", "+41445550100")

	rule.Name = "rule"
	w.policy.Rules, w.policy.AllowAppPasswords = Rules{rule}, true
	return w
}

func underRule(c *Command) *Command {
	c.Rules = &RuleChoice{Names: []string{"rule"}}
	return c
}

// sendText begins a sign-in, and returns the attempt with the code that the phone has got.
func (w *world) sendText(begin *Command) *Command {
	id := begin.Begin.SignIn
	w.want(Done, begin)
	w.want(Done, w.send(id, "p"))
	return w.enter(id, w.live(id, "phone/p"))
}

func (w *world) addDeviceWith(id, signIn string) {
	c := w.device(id)
	c.Enrol.SignIn = signIn
	w.want(Done, c)
}

func TestCredentialsInheritTheirProofUntilTheWaitIsOver(t *testing.T) {
	w := newRuledWorld(t, Rule{Methods: []string{methodOTP}})
	w.now += dayLength
	end := w.now + passkeyWait

	text := w.sendText(w.begin("text"))
	text.Enter.Register, text.Enter.Device = true, &w.device("registered").Enrol.Credential
	w.want(Accepted, text)
	w.addDeviceWith("child", "text")
	w.addDeviceWith("unproved", "")
	w.want(Done, w.enrolKind(Authenticator, "imported"))
	w.want(Accepted, underRule(w.verify(w.current("imported"))))

	w.now += dayLength
	w.want(Done, w.begin("push"))
	w.want(Done, w.decide("push", "child", true))
	w.want(Accepted, w.enter("push", w.live("push", "device/child")))
	w.addDeviceWith("grandchild", "push")
	w.want(Done, w.asOwner(w.remove("child")))

	heirs := []string{"registered", "unproved", "grandchild"}
	w.now = end - 1
	for _, id := range heirs {
		w.want(RefusedByRule, underRule(w.verify(w.current(id))))
	}
	if int(w.state.Failures) != len(heirs) {
		t.Errorf("%d of the codes that were compared and refused are charged", w.state.Failures)
	}

	w.now = end
	for _, id := range heirs {
		w.want(Accepted, underRule(w.verify(w.current(id))))
	}
	if len(w.state.Inherited) > 0 {
		t.Errorf("the state keeps %v", w.state.Inherited)
	}
}

func TestRightCodeThatWaitsIsChargedOnlyAsAGuessAtAnotherCredential(t *testing.T) {
	w := newRuledWorld(t, Rule{Methods: []string{methodOTP}})
	w.now += dayLength
	w.want(Accepted, w.sendText(w.begin("text")))
	w.addDeviceWith("new", "text")
	w.now += hour

	try := func(what string, outcome Outcome, c *Command, failures uint32) {
		t.Helper()
		if w.want(outcome, underRule(c)); w.state.Failures != failures {
			t.Fatalf("after %s, the account has %d failures, want %d", what, w.state.Failures, failures)
		}
	}
	try("a code that was compared with the old seed first", RefusedByRule, w.verify(w.current("new")), 1)
	for range MaxFailures {
		try("a code that was compared alone", RefusedByRule, w.verify(w.current("new")), 1)
	}
	try("a wrong code", Wrong, w.verify(), 2)

	w.want(Done, w.begin("push"))
	w.want(Done, w.decide("push", "new", true))
	try("the only sent code", RefusedByRule, w.enter("push", w.live("push", "device/new")), 2)

	w.want(Done, w.send("push", "p"))
	try("one of two sent codes", RefusedByRule, w.enter("push", w.live("push", "device/new")), 3)
}

func TestAppPasswordWaitsOnlyWhereARulePrefersAFactor(t *testing.T) {
	w := newRuledWorld(t, Rule{Methods: []string{methodAppPassword}})
	w.verified("s")
	c := w.createAppPassword("mail", "secret")
	c.CreateAppPassword.SignIn = "s"
	w.want(Done, c)
	w.want(Accepted, underRule(w.verifyAppPassword("secret")))

	w.policy.Rules[0].Methods = []string{methodAppPassword, methodPasskey}
	w.want(RefusedByRule, underRule(w.verifyAppPassword("secret")))
}

func TestDeviceSignatureCountsAsACodeAndAges(t *testing.T) {
	const challenge = "sixteen bytes or more"
	for _, rule := range []Rule{{RememberDays: new(1)}, {Methods: []string{methodPasskey, methodBrowser}}} {
		w := newRuledWorld(t, rule)
		if rule.Methods == nil {
			w.want(Accepted, underRule(w.checkDevice("phone", challenge)))
		}

		w.now += dayLength
		w.want(RefusedByRule, underRule(w.checkDevice("phone", challenge)))
	}
}

func TestHopelessCodeIsFreeOnlyIfNothingWasCompared(t *testing.T) {
	w := newRuledWorld(t, Rule{Methods: []string{methodPasskey}})
	uncompared := underRule(w.verify())
	uncompared.Verify.Evaluated, uncompared.Verify.MACs = false, 0
	if w.want(RefusedByRule, uncompared); w.state.Failures != 0 {
		t.Error("a code is charged that no module has seen")
	}
	if w.want(RefusedByRule, underRule(w.verify())); w.state.Failures != 1 {
		t.Error("a comparison is free")
	}
}

func TestCodeAfterAPasswordGivesNoKeyAStepUp(t *testing.T) {
	w := newRuledWorld(t, Rule{})
	w.now += dayLength

	thief, begin := newHeldKey("s", SessionAccount), w.begin("s")
	begin.Begin.Purpose, begin.Begin.Session = ForChange, &NewSession{Key: thief.Public().(ed25519.PublicKey)}
	atGateway := w.sendText(begin)
	atGateway.Enter.SignIn, atGateway.Enter.Combined = "", true
	w.want(Accepted, atGateway)

	c := w.device("stranger")
	c.Enrol.SignIn = "s"
	w.want(StepUp, thief.signStepUp(c))
}
