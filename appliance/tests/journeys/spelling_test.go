package journeys

import (
	"slices"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// allowSimilarNames lets a test create accounts whose names differ only by case, as older releases did.
func allowSimilarNames(p *wire.Policy) { p.CaseSensitiveNames = true }

func TestPasswordAloneEnrolsNobodyUnderAnotherSpelling(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{EnrolWithPassword: true, NoAccountAttribute: true})
	app, _ := s.EnrolApp(s.Invite("ann"))
	for _, name := range []string{"ANN", "ªnn", "ａnn"} {
		s.NewBrowser().EnterPassword(name).RequireName("step").EnterCode(app.NextCode()).RequireName("account")
		if reply := s.BeginVPN(name).EnterCode(app.NextCode()); !reply.IsAccept() {
			t.Errorf("the VPN answers %s with %v", name, reply)
		}
	}
	// The filter finds her by her address too, and nothing says which of her two names is the account.
	s.NewBrowser().EnterPassword("ann@mail.example").RequireText("You need an invitation")
	if accounts := s.ListAccounts(); !slices.Equal(accounts, []string{"ann"}) {
		t.Errorf("the tenant has the accounts %q", accounts)
	}
}

func TestAccountMayBeSpelledOtherwiseThanTheEntry(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{
		People: []string{"Quinn", "robin", "Sam"}, EnrolWithPassword: true, Policy: allowSimilarNames,
	})
	app, _ := s.EnrolApp(s.Invite("quinn"))
	_, err := s.Frontend.PutAccount(t.Context(), "Quinn", wire.NewAccount{}) // an enrolment that was abandoned
	if err != nil {
		t.Fatal(err)
	}
	s.SignInWithCode("Quinn", app.NextCode())

	s.EnrolApp(s.Invite("RoBin"))
	s.NewBrowser().EnterPassword("robin").RequireText("You need an invitation")

	s.NewBrowser().EnterPassword("SAM").RequireName("passkey")
	if accounts := s.ListAccounts(); !slices.Equal(accounts, []string{"Quinn", "RoBin", "Sam", "quinn"}) {
		t.Errorf("the tenant has the accounts %q", accounts)
	}
}

func TestPasswordAloneEnrolsNobodyWhoHasAnAccountUnderTheirAddress(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{EnrolWithPassword: true})
	s.EnrolApp(s.Invite("Ann@mail.example")) // from a time without account_attribute
	for _, name := range []string{"ann", "ann@mail.example"} {
		s.NewBrowser().EnterPassword(name).RequireText("You need an invitation")
	}
}

func TestPortalAndGatewayWithLowerCaseUseTheOlderAccount(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"Sam", "Kim"}, LowerCase: true, Policy: allowSimilarNames})
	for older, newer := range map[string]string{"Sam": "sam", "kim": "Kim"} {
		own, _ := s.EnrolApp(s.Invite(older))
		thiefs, _ := s.EnrolApp(s.Invite(newer))
		s.SignInWithCode(newer, own.NextCode())
		if s.BeginVPN(newer).EnterCode(thiefs.NextCode()).IsAccept() || !s.BeginVPN(newer).EnterCode(own.NextCode()).IsAccept() {
			t.Errorf("the VPN doesn't use the account %s", older)
		}
	}
}
