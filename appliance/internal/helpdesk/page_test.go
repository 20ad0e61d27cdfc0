package helpdesk

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
)

func expectOnPage(t *testing.T, page string, data any, want string) {
	t.Helper()
	var html strings.Builder
	if err := pages()[page].ExecuteTemplate(&html, "content", view{Page: page, Data: data}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(html.String(), want) {
		t.Errorf("%q is not on the page:\n%s", want, &html)
	}
}

func TestRequestSaysWhatBecameOfItAndItsMail(t *testing.T) {
	done := proposalRow{Proposal: &wire.Proposal{State: stateDone}}
	mailed := func(state mailState) *proposalPage {
		return &proposalPage{
			proposalRow: done, Secret: "link", Issued: &issued{}, MailedTo: "ann@acme.example", OwnersMail: state,
		}
	}

	for want, page := range map[string]*proposalPage{
		"hasn't taken it yet":    mailed(mailWaits),
		"was mailed to":          mailed(mailSent),
		"refused the first mail": mailed(mailRefused),
		"no longer known":        mailed(""),
		"was shown once":         {proposalRow: done, Secret: "link", Issued: &issued{}, WasShown: true},
		"2 that the account":     {proposalRow: done, Removed: 2},
		"It was overtaken":       {proposalRow: proposalRow{Proposal: &wire.Proposal{State: "failed", Outcome: "conflict"}}},
		"Tell the officers": {
			proposalRow: proposalRow{Proposal: &wire.Proposal{State: stateOpen}}, OfficersMail: mailRefused,
		},
	} {
		expectOnPage(t, "proposal", page, want)
	}
}

func TestAccessPageGivesNoVerdictForAnUnnamedApplication(t *testing.T) {
	page := accessPage{
		subject: healthySituation().subject, Explanation: &access.Explanation{Application: "Handbook", GetsIn: true},
	}
	expectOnPage(t, "access", page, "The rules let them into")

	page.IsUnnamed = true
	expectOnPage(t, "access", page, "No rule names")
}

func TestApplicationIsFoundByItsShownNameOrItsRule(t *testing.T) {
	list := &wire.AccessRules{Rules: []wire.Rule{{Name: "closed", Applications: []string{"wiki"}}}}
	for _, c := range []struct{ name, rule, want string }{
		{"wiki", "", "wiki"},
		{"Wiki", "", "wiki"},
		{"My account", "", wire.MyAccount},
		{"Handbook", "closed", "wiki"},
		{"Handbook", "", "Handbook"},
	} {
		if got := findApplicationID(list, c.name, c.rule); got != c.want {
			t.Errorf("%+v gives %q", c, got)
		}
	}
}

func TestSearchListsTheRequestsOfATicket(t *testing.T) {
	request := proposalRow{Proposal: &wire.Proposal{SupportCase: wire.SupportCase{TicketNumber: "HELP-77"}}}
	expectOnPage(t, "search", searchResults{Text: "help-77", Proposals: []proposalRow{request}}, "ticket HELP-77")
}

func TestPersonsPageLinksToTheApplicationThatARuleRefused(t *testing.T) {
	s := healthySituation()
	refuseLastSignIn(&s, "verify", "code", "refused-by-rule")
	s.Account.History.SignIns[0].Application, s.Account.History.SignIns[0].Rule = "Wiki", "closed"

	page := newPersonPage(caseFile{situation: s, policy: tenantPolicy{HasRules: true}})

	expectOnPage(t, "person", page, "application=Wiki&amp;rule=closed")
}
