package journeys

import (
	"fmt"
	"net/url"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// The clients of detourClientTables.
const (
	managingClient  = "managing"  // asks for the password, and leads to "My account"
	enrollingClient = "enrolling" // names the account itself, and enrols newcomers
)

func detourClientTables(d *rig.Directory) string {
	tables := site.OrdinaryClientTables(d)
	for id, more := range map[string]string{
		managingClient: "ask_password = true\nallow_my_account = true", enrollingClient: "allow_enrolment = true",
	} {
		tables += fmt.Sprintf("[[oidc.clients]]\nid = %q\nsecret_file = \"secret\"\nredirect_uris = [%q]\n%s\n",
			id, site.RedirectURI, more)
	}
	return tables
}

func TestDetoursOpenNothingMore(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true, PortalTables: detourClientTables})
	checkLogoutEndsDetour(s)
	checkPromptEnrolsNobodyForARenamedPerson(s)
}

func checkLogoutEndsDetour(s *site.Site) {
	app, _ := s.EnrolApp(s.InviteWithID("ann"))
	b := s.NewBrowser()
	home := b.Authorise(managingClient).EnterSSOPassword("ann").
		Submit("/step/account", nil).EnterCode(app.NextCode()).RequireName("account")
	b.ChangeAccount(site.Fields{"do": "add-backup-codes"}).RequireName("backup-codes")
	copied := b.Clone()
	b.LogOut()
	if codes := b.Get("/backup-codes").ReadBackupCodes(); len(codes) > 0 {
		s.T.Error("the next person at the browser reads the backup codes")
	}
	for what, later := range map[string]*site.Browser{"the browser": b, "a copy of its cookies": copied} {
		home.Browser = later
		if home.Submit("/oidc/resume", nil); later.HasSSOSession(site.ChatClient) {
			s.T.Errorf("after a logout, the way back gives %s a session", what)
		}
	}
}

func checkPromptEnrolsNobodyForARenamedPerson(s *site.Site) {
	openPrompt := func() *site.Page {
		request := site.NewAuthorisation(enrollingClient, site.Fields{
			"login_hint": "bob", "code_challenge": site.CodeVerifier, "code_challenge_method": "S256",
		})
		pushed := s.CallBackChannel(site.BackChannelCall{Path: oidc.PushPath, Client: enrollingClient, Form: request})
		b := s.NewBrowser()
		b.Get("/")
		return b.Get(oidc.AuthorizePath + "?" +
			url.Values{"client_id": {enrollingClient}, "request_uri": {pushed.ReadText("request_uri")}}.Encode())
	}
	s.InviteWithID("bob")
	openPrompt().RequireName("passkey")

	s.Directory.Rename("bob", "robert")
	renamed := &wire.Person{ID: s.Directory.ID("robert"), Login: "robert", Renamed: true}
	_, err := s.Frontend.PutAccount(s.T.Context(), "bob", wire.NewAccount{Person: renamed})
	rig.Check(s.T, err)
	s.Directory.Add("bob")
	requireClientError(openPrompt().RequireName("note"), oidc.AccessDenied)
}
