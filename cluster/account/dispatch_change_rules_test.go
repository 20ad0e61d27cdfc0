package account

import "testing"

func TestRemovalLeavesAWorkingFactor(t *testing.T) {
	var (
		app, other = Credential{ID: "app"}, Credential{ID: "other"}
		codes      = BackupCodes{Added: start, Left: [][]byte{{1}}}
	)
	apps := func(seeds ...Credential) []Credential { return append(seeds, app) }
	suspended := func(id string) []Suspension { return []Suspension{{id, start}} }
	passkeyOf := func(party string) Passkeys { return Passkeys{List: []Passkey{{ID: "key", RPID: party}}} }
	webApp := Credential{ID: "other", Kind: Device, Platform: "web"}
	policy := Policy{
		Level: NewestLevel, PasskeyPolicy: PasskeyPolicy{PasskeyRPID: rpID}, WebPolicy: WebPolicy{NoWebDevices: true},
	}

	for rest, c := range map[string]struct {
		state  State
		isLast bool
	}{
		"nothing":               {State{Credentials: apps()}, true},
		"another app":           {State{Credentials: apps(other)}, false},
		"a suspended app":       {State{Credentials: apps(other), Suspensions: suspended("other")}, true},
		"an unused QR code":     {State{Credentials: apps(Credential{ID: "other", Unused: true})}, true},
		"a refused web app":     {State{Credentials: apps(webApp)}, true},
		"a passkey":             {State{Credentials: apps(), Passkeys: passkeyOf(rpID)}, false},
		"a refused passkey":     {State{Credentials: apps(), Passkeys: passkeyOf("example.org")}, true},
		"a number":              {State{Credentials: apps(), Phones: []Phone{{ID: "number", Verified: start}}}, false},
		"an unconfirmed number": {State{Credentials: apps(), Phones: []Phone{{ID: "number"}}}, true},
		"a pass":                {State{Credentials: apps(), Pass: Pass{Added: start}}, true},
		"backup codes":          {State{Credentials: apps(), BackupCodes: codes}, true},
		"backup codes, and the app is suspended": {
			State{Credentials: apps(), BackupCodes: codes, Suspensions: suspended("app")}, false,
		},
		"spent backup codes, and the app is suspended": {
			State{Credentials: apps(), BackupCodes: BackupCodes{Added: start}, Suspensions: suspended("app")}, true,
		},
	} {
		removal := &Command{Remove: &Remove{Credential: "app"}}
		if got := c.state.removesLastWorkingFactor(policy, removal); got != c.isLast {
			t.Errorf("beside %s, the app is the last working factor: %t", rest, got)
		}
	}
}

func TestRecoveryWorksUnderChangeRules(t *testing.T) {
	w := newManagedWorld(t)
	w.suspend("phone", false)

	w.want(Done, w.recover("r1"))
	w.want(Done, w.says(PasswordEvidence))
	w.now += 15 * day
	w.want(Done, w.claim())
	w.want(Done, w.rebind("new", true))
}

func TestLinkTurnsProtectionOffUnderChangeRules(t *testing.T) {
	w := holder(t, "phone")
	w.phone("mobile", "+14155550101")
	w.want(Done, w.protect("phone"))

	w.want(Done, w.undo(true))
}
