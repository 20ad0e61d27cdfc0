package tests

import (
	"fmt"
	"net/url"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/tests/rig"
)

// The clients of detourClientTables.
const (
	managingClient  = "managing"  // asks for the password, and leads to "My account"
	enrollingClient = "enrolling" // names the account itself, and enrols newcomers
)

func detourClientTables(d *rig.Directory) string {
	tables := ordinaryClientTables(d)
	for id, more := range map[string]string{managingClient: "ask_password = true\nallow_my_account = true", enrollingClient: "allow_enrolment = true"} {
		tables += fmt.Sprintf("[[oidc.clients]]\nid = %q\nsecret_file = \"secret\"\nredirect_uris = [%q]\n%s\n", id, redirectURI, more)
	}
	return tables
}

func TestDetoursOpenNothingMore(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true, portalTables: detourClientTables})
	checkLogoutEndsDetour(s)
	checkPromptEnrolsNobodyForARenamedPerson(s)
}

func checkLogoutEndsDetour(s *site) {
	app, _ := s.enrolApp(s.inviteWithID("ann"))
	b := s.newBrowser()
	home := b.authorise(managingClient).enterSSOPassword("ann").submit("/step/account", nil).enterCode(app.nextCode()).requireName("account")
	b.changeAccount(fields{"do": "add-backup-codes"}).requireName("backup-codes")
	copied := b.clone()
	b.logOut()
	if codes := b.get("/backup-codes").readBackupCodes(); len(codes) > 0 {
		s.t.Error("the next person at the browser reads the backup codes")
	}
	for what, later := range map[string]*browser{"the browser": b, "a copy of its cookies": copied} {
		home.browser = later
		if home.submit("/oidc/resume", nil); later.hasSSOSession(chatClient) {
			s.t.Errorf("after a logout, the way back gives %s a session", what)
		}
	}
}

func checkPromptEnrolsNobodyForARenamedPerson(s *site) {
	openPrompt := func() *page {
		request := newAuthorisation(enrollingClient, fields{"login_hint": "bob", "code_challenge": codeVerifier, "code_challenge_method": "S256"})
		pushed := s.callBackChannel(backChannelCall{path: oidc.PushPath, client: enrollingClient, form: request})
		b := s.newBrowser()
		b.get("/")
		return b.get(oidc.AuthorizePath + "?" + url.Values{"client_id": {enrollingClient}, "request_uri": {pushed.readText("request_uri")}}.Encode())
	}
	s.inviteWithID("bob")
	openPrompt().requireName("passkey")

	s.directory.Rename("bob", "robert")
	renamed := &wire.Person{ID: s.directory.ID("robert"), Login: "robert", Renamed: true}
	_, err := s.frontend.PutAccount(s.t.Context(), "bob", wire.NewAccount{Person: renamed})
	rig.Check(s.t, err)
	s.directory.Add("bob")
	openPrompt().requireName("note").requireClientError(oidc.AccessDenied)
}
