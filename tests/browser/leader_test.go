//go:build e2e

package browser

import (
	"strings"
	"testing"
)

// TestLeaderDiesBetweenAnyTwoSteps: the same end, no notice lost and none acted on twice.
func TestLeaderDiesBetweenAnyTwoSteps(t *testing.T) {
	r := power(t)
	stage, password := r.visitor(t)
	phone, mac := stage.another("phone"), stage.another("mac")
	var code string
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"the password", func() {
			mac.fill("#password", password)
			mac.send("#continue")
			mac.see("h1", "Two-factor")
		}},
		{"the notice", func() { phone.see("#requests", "near Zürich") }},
		{"Allow", func() { code = allow(phone) }},
		{"the code", func() {
			enter(mac, code)
			mac.see("h1", "Hello")
			mac.see("#trust", "This Mac is trusted")
		}},
		{"signing out", func() { mac.click("#sign-out"); mac.see(".said", "signed out") }},
		{"again, without a code", func() {
			mac.fill("#password", password)
			mac.send("#continue")
			mac.see("h1", "Hello")
			mac.see(".said", "No code was needed")
		}},
	} {
		r.KillLeader(t)
		step.do()
		t.Log("with the leader killed before it:", step.name)
		r.Heal(t)
	}
	mac.click("#to-account")
	for words, want := range map[string]int{
		"Somebody began to sign in": 1, "A sign-in was allowed": 1, "Somebody signed in with a second factor": 1,
		"A trusted device was added": 2, // the phone, and the Mac
	} {
		mac.see("#notices", words)
		if got := strings.Count(mac.text("#notices"), words); got != want {
			t.Errorf("%q is there %d times, want %d", words, got, want)
		}
	}
	mac.shoot("account", light)
}
