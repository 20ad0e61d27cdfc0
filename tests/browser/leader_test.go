//go:build e2e

package browser

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TestLeaderDiesBetweenAnyTwoSteps signs in to the portal with the app, and kills the leader before each step.
// The user gets in all the same, and the webhook gets each notice once.
func TestLeaderDiesBetweenAnyTwoSteps(t *testing.T) {
	r := power(t)
	p := r.startAppPortal(t, r.Rack, "")
	ann, link := p.invite("ann")
	computer, phone := p.newComputer(t), p.newPhone(t, androidAgent)
	phone.enrolByInvitation(link)

	var code string
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"the password", func() {
			computer.beginSignIn("ann")
			computer.see("h1", "Enter your code")
		}},
		{"the request in the app", func() {
			phone.openApp()
			phone.see("dialog dl", "Zürich, Switzerland")
		}},
		{"Allow", func() { code = phone.allow() }},
		{"the code", func() {
			computer.click("#trust")
			computer.enterCode(code)
			computer.see("h1", "My account")
		}},
		{"signing out", func() {
			computer.send("#sign-out")
			computer.see("h1", "Sign in")
		}},
		{"the password in the trusted browser", func() {
			computer.enterPassword("ann")
			computer.see("h1", "My account")
		}},
	} {
		t.Log("killing the leader before", step.name)
		r.KillLeader(t)
		step.do()
		r.Heal(t)
	}

	want := []string{
		// The enrolment: the app signs in once, to make the backup codes.
		"credential.added device", "sign_in.begun", "sign_in.allowed", "sign_in.accepted", "credential.added backup_codes",
		// The steps above. The sign-in of a trusted browser has no notice.
		"sign_in.begun", "sign_in.allowed", "sign_in.accepted", "credential.added browser",
	}
	if diff := cmp.Diff(want, collectNotices(t, ann)); diff != "" {
		t.Errorf("the notices differ (-want +got):\n%s", diff)
	}
}

// collectNotices returns the types of all notices about an account so far, with the kind of each added credential.
// It suspends the account: notices arrive in order, so that of the suspension shows that none is still on its way.
func collectNotices(t *testing.T, person rig.Person) (notices []string) {
	t.Helper()
	_, err := person.At(0).PutSuspension(t.Context(), person.Account, wire.AccountSuspension{Suspended: true})
	rig.Check(t, err)
	person.Told(wire.NoticeSuspensionStarted)

	for _, notice := range person.Pushes.All() {
		switch notice.Type {
		case wire.NoticeSuspensionStarted:
			return notices
		case wire.NoticeCredentialAdded:
			notices = append(notices, notice.Type+" "+notice.Data.Kind)
		default:
			notices = append(notices, notice.Type)
		}
	}
	return notices
}
