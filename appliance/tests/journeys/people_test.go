package journeys

import (
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/hsm/otp"
	"strongroom.internal/tests/rig"
)

// The thief has an enroller's key, and everybody's password. There is one attack for each row of directory.Person.ChooseAccount.
func TestStolenEnrollerKeyGainsNothingByDirectoryIDs(t *testing.T) {
	t.Parallel()
	s, settings := startStaffSite(t, "ann", "ben", "cem", "dan")
	y, d, thief := s.NewSynchroniser(settings), s.Directory, s.Node.NewClient("tenant/"+site.Tenant+"/enroller/stolen")
	put := func(account string, person wire.Person) string {
		return rig.Problem(thief.PutAccount(t.Context(), account, wire.NewAccount{Person: &person}))
	}
	expectProblem := func(attack, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: the answer is %q, want %q", attack, got, want)
		}
	}
	plant := func(account string, person wire.Person) *site.App {
		_, err := thief.PutAccount(t.Context(), account, wire.NewAccount{})
		rig.Check(t, err)
		if person.ID != "" {
			expectProblem("planting "+account, put(account, person), "")
		}
		added := s.RequireDone(thief.AddCredential(t.Context(), account,
			wire.NewCredential{Authenticator: &wire.Authenticator{}}))
		uri, err := otp.ParseURI(added.Issued.URI.Reveal())
		rig.Check(t, err)
		planted := &site.App{Clock: s.Clock, Seed: uri.Secret.Reveal()}
		first, err := s.Frontend.Verify(t.Context(), account, wire.Verification{Code: wire.NewSecret(planted.NextCode())})
		if err != nil || first.Outcome != wire.Accepted {
			t.Fatalf("the thief's first code for %s: %+v, %v", account, first, err)
		}
		return planted
	}
	expectOnly := func(attack, login string, own, planted *site.App) {
		t.Helper()
		if s.PassesVPN(login, planted) || own != nil && !s.PassesVPN(login, own) {
			t.Errorf("%s: the thief gets in as %s, or the owner doesn't", attack, login)
		}
	}
	bens, _ := s.EnrolApp(s.Invite("ben")) // accounts from before ids
	cems, _ := s.EnrolApp(s.Invite("cem"))
	y.RunOnce()
	anns, _ := s.EnrolApp(s.Invite("ann"))
	dans, _ := s.EnrolApp(s.Invite("dan"))

	expectProblem("1, a second account with her id", put("evil", wire.Person{ID: d.ID("ann")}), "person-taken")
	expectProblem("1, another id for her account", put("ann", wire.Person{ID: "other"}), "person-fixed")
	put("ann", wire.Person{ID: d.ID("ann"), Login: "nobody", Renamed: true})
	evil := plant("evil", wire.Person{ID: "evil", Login: "ann"})
	expectOnly("1, her login on the thief's account", "ann", anns, evil)
	if s.PassesWithoutDirectory("ann", evil) {
		t.Error("1: a connector without a directory follows the login")
	}

	d.Rename("dan", "dan.new")
	expectOnly("2, an account with another id under his new login", "dan.new", dans, plant("dan.new", wire.Person{ID: "other"}))

	expectOnly("3, an account named by his id", "ben", bens, plant(d.ID("ben"), wire.Person{}))

	expectOnly("4, his id on a new account", "cem", nil, plant("evil-cem", wire.Person{ID: d.ID("cem")}))
	d.Rename("ann", "ann.new")
	expectOnly("4, an account without an id under her new login", "ann.new", nil, plant("ann.new", wire.Person{}))
	report := y.RunOnce()
	if !slices.Equal(report.TwoAccounts, []string{"ann.new", "cem"}) {
		t.Errorf("the alert is about %q", report.TwoAccounts)
	}
	for _, link := range report.Links {
		if link.Note == "" && link.Account != "ben" {
			t.Errorf("the list for the officers has %+v, without a note", link)
		}
	}
	s.SignAsOfficers(wire.Resets{Link: &wire.Links{Links: []wire.Link{
		{Account: "evil-cem", Person: "left-1", Replaces: d.ID("cem")}, {Account: "cem", Person: d.ID("cem")}, {Account: "ann.new", Person: "left-2"},
	}}})
	if len(y.RunOnce().TwoAccounts) > 0 || !s.PassesVPN("cem", cems) || !s.PassesVPN("ann.new", anns) {
		t.Error("after the officers have decided, the owners don't get in")
	}

	expectProblem("5, another id for his account", put("ben", wire.Person{ID: "third"}), "person-fixed")
	s.ResetAccount("ben")
	expectProblem("5, the same after a reset", put("ben", wire.Person{ID: "third"}), "person-fixed")

	s.PutSuspension("dan", wire.AccountSuspension{Suspended: true, Directory: true})
	answer, err := thief.PutSuspension(t.Context(), "dan", wire.AccountSuspension{Suspended: true, Directory: true, Delete: true})
	if err != nil || answer.Outcome != wire.TooSoon || answer.RetryAt.Sub(s.Clock.Now()) < 6*site.Day {
		t.Errorf("the directory's deletion doesn't wait: %+v, %v", answer, err)
	}
	expectProblem("his id, while his account waits for its erasure", put("evil-dan", wire.Person{ID: d.ID("dan.new")}), "person-taken")
}
