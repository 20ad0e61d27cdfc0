package tests

import (
	"slices"
	"testing"

	"strongroom.internal/api/wire"
)

func TestPasswordAloneEnrolsNobodyUnderAnotherSpelling(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{enrolWithPassword: true, noAccountAttribute: true})
	app, _ := s.enrolApp(s.invite("ann"))
	for _, name := range []string{"ANN", "ªnn", "ａnn"} {
		s.newBrowser().enterPassword(name).requireName("step").enterCode(app.nextCode()).requireName("account")
		if reply := s.beginVPN(name).enterCode(app.nextCode()); !reply.isAccept() {
			t.Errorf("the VPN answers %s with %v", name, reply)
		}
	}
	// The filter finds her by her address too, and nothing says which of her two names is the account.
	s.newBrowser().enterPassword("ann@mail.example").requireText("You need an invitation")
	if accounts := s.listAccounts(); !slices.Equal(accounts, []string{"ann"}) {
		t.Errorf("the tenant has the accounts %q", accounts)
	}
}

func TestAccountMayBeSpelledOtherwiseThanTheEntry(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{people: []string{"Quinn", "robin", "Sam"}, enrolWithPassword: true})
	app, _ := s.enrolApp(s.invite("quinn"))
	_, err := s.frontend.PutAccount(t.Context(), "Quinn", wire.NewAccount{}) // an enrolment that was abandoned
	if err != nil {
		t.Fatal(err)
	}
	s.signInWithCode("Quinn", app.nextCode())

	s.enrolApp(s.invite("RoBin"))
	s.newBrowser().enterPassword("robin").requireText("You need an invitation")

	s.newBrowser().enterPassword("SAM").requireName("passkey")
	if accounts := s.listAccounts(); !slices.Equal(accounts, []string{"Quinn", "RoBin", "Sam", "quinn"}) {
		t.Errorf("the tenant has the accounts %q", accounts)
	}
}

func TestPasswordAloneEnrolsNobodyWhoHasAnAccountUnderTheirAddress(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{enrolWithPassword: true})
	s.enrolApp(s.invite("Ann@mail.example")) // from a time without account_attribute
	for _, name := range []string{"ann", "ann@mail.example"} {
		s.newBrowser().enterPassword(name).requireText("You need an invitation")
	}
}

func TestPortalAndGatewayWithLowerCaseUseTheOlderAccount(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{people: []string{"Sam", "Kim"}, lowerCase: true})
	for older, newer := range map[string]string{"Sam": "sam", "kim": "Kim"} {
		own, _ := s.enrolApp(s.invite(older))
		thiefs, _ := s.enrolApp(s.invite(newer))
		s.signInWithCode(newer, own.nextCode())
		if s.beginVPN(newer).enterCode(thiefs.nextCode()).isAccept() || !s.beginVPN(newer).enterCode(own.nextCode()).isAccept() {
			t.Errorf("the VPN doesn't use the account %s", older)
		}
	}
}
