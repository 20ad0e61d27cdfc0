package account

import (
	"slices"
	"testing"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

// newPasskeyWorld has an account whose tenant has passkeys, and lets anybody add one.
func newPasskeyWorld(t *testing.T) *world {
	w := newWorld(t)
	w.policy.OpenEnrolment = true
	w.policy.PasskeyPolicy = PasskeyPolicy{PasskeyRPID: rpID, PasskeyOrigins: []string{origin}}
	w.want(Done, w.create())
	return w
}

// challenged begins a sign-in for a change, and returns its challenge.
func (w *world) challenged(signIn, action string) []byte {
	w.want(Done, w.commandOf(func(c *Command) {
		c.Begin = &Begin{SignIn: signIn, Nonce: make([]byte, NonceSize), Purpose: ForChange, Passkey: &ChallengeRequest{Action: action}}
	}))
	return w.state.SignIn(signIn).Challenge.Sum
}

func (w *world) addPasskey(id, signIn string, k *passkeytest.Key) *Command {
	r := k.Create(rpID, origin, w.challenged(signIn, ""))
	return w.commandOf(func(c *Command) {
		c.AddPasskey = &AddPasskey{ID: id, Challenge: signIn, ClientData: r.ClientDataJSON, Attestation: r.AttestationObject}
	})
}

// signAndRemove adds the passkey "blue", has it sign the sign-in "s2" for an action, and removes it. That sign-in is the
// step-up, unless it is for another change.
func (w *world) signAndRemove(action string) {
	thief := passkeytest.New(passkeytest.Ed25519, "thief")
	w.want(Done, w.device("phone"))
	w.want(Done, w.addPasskey("blue", "s1", thief))

	r := thief.Get(rpID, origin, w.challenged("s2", action))
	w.want(Accepted, w.commandOf(func(c *Command) {
		c.VerifyPasskey = &VerifyPasskey{SignIn: "s2", Handle: r.ID, ClientData: r.ClientDataJSON, AuthenticatorData: r.AuthenticatorData, Signature: r.Signature}
	}))

	removal := citing("s2", w.remove("blue"))
	if action != "" {
		w.asOwner(removal)
	}
	w.want(Done, removal)
}

// Before keys only is on, a node signs its end with a key of its own. It removes that key, and gives the owner's new one the same id.
func TestPasskeyInheritsNoSignatureWithAnID(t *testing.T) {
	owner := passkeytest.New(passkeytest.Ed25519, "owner")

	w := newPasskeyWorld(t)
	w.signAndRemove(actionKeysOnlyOff)
	w.want(Done, w.addPasskey("blue", "s3", owner))
	if w.state.SignIn("s2") != nil {
		t.Error("the signature has outlasted its key")
	}

	// A plain step-up outlives the key whose removal it has authorised, so the id stays taken.
	w = newPasskeyWorld(t)
	w.signAndRemove("")
	w.want(Conflict, w.addPasskey("blue", "s3", owner))
}

// The codes that keys only has barred work again then.
func TestKeysOnlyThatEndsWithAResetIsTold(t *testing.T) {
	w := newPasskeyWorld(t)
	w.policy.Managed = true
	w.want(Done, w.commandOf(func(c *Command) { c.Manage = &Manage{} }))
	w.want(Done, w.addPasskey("blue", "s1", passkeytest.New(passkeytest.Ed25519, "owner")))
	w.state.Passkeys.Only = true
	d := Apply(w.policy, w.state, w.commandOf(func(c *Command) { c.Reset = &Reset{Credentials: []string{"blue"}} }))
	if !slices.ContainsFunc(d.Notices, func(n Notice) bool { return n.Kind == NoticeKeysOnlyOff }) {
		t.Errorf("the reset is %v, with the notices %+v", d.Result.Outcome, d.Notices)
	}
}

func TestPasskeyRequiredRefusesADeviceThatResetsThePassword(t *testing.T) {
	w := newPasskeyWorld(t)
	w.policy.PasskeyRequired = true
	w.want(RefusedByPolicy, w.commandOf(func(c *Command) {
		c.ResetPassword = &ResetPassword{SignIn: "s1", Device: "laptop", Time: start, Signature: []byte{1}, Random: make([]byte, GrantSize)}
	}))
}
