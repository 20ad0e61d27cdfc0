package journeys

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

func TestRuleThatWouldRefuseTheTokenIsNamed(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	s.InviteWithID("bob")
	s.WaiveAll(site.ChatClient)

	const hotel = "198.51.100.9"
	applications, networks := []string{site.ChatClient, site.OIDCClientID}, []string{hotel + "/32"}
	for _, rule := range []wire.Rule{
		{Name: "no-hotels", Applications: applications, Networks: networks, Deny: true},
		{Name: "hotel-keys", Applications: applications, Networks: networks, Methods: []string{wire.MethodPasskey}},
	} {
		// The browser changes its network while a page is open.
		s.SetRules(rule)
		for _, step := range []*site.Page{s.OpenChat("ann"), s.NewBrowser().OpenPrompt("ann")} {
			step.Browser.Address = hotel
			step.EnterCode(app.NextCode()).RequireName("note").RequireText(rule.Name)
		}
		offer := s.OpenChat("bob")
		offer.Browser.Address = hotel
		offer.Submit("/waiver", site.EnrolLater).RequireName("note").RequireText(rule.Name)

		// The rule comes after the person has left the portal.
		code := s.OpenChat("ann").EnterCode(app.NextCode()).ReadRedirect().Get("code")
		rule.Networks = nil
		s.SetRules(rule)
		answer := s.RequestTokens(site.ChatClient, code)
		if answer.ReadText("error") != "invalid_grant" || !strings.Contains(answer.ReadText("error_description"), rule.Name) {
			t.Errorf("%s: the token endpoint answers %v", rule.Name, answer)
		}
	}
}
