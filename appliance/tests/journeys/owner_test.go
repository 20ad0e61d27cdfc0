package journeys

import (
	"crypto/ed25519"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
)

func TestLossReportEndsTheTrustInOtherBrowsers(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"bob"}})
	_, codes := s.EnrolApp(s.Invite("bob"))
	phone := s.AddDevice("bob", s.StepUp("bob", codes[0]))
	trusted := s.NewBrowser()
	trusted.TicksTrust = true
	trusted.EnterPassword("bob").EnterCode(codes[1]).RequireName("account")

	s.SignInWithCode("bob", codes[2]).ChangeAccount(site.Fields{"do": "lost", "id": phone.ID}).RequireText("It is reported lost")
	trusted.EnterPassword("bob").RequireName("step")
}

func TestPassWithTrustSignsInAndTrustsNoBrowser(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{People: []string{"ann"}})
	s.EnrolApp(s.Invite("ann"))
	code := wire.NewSecret(s.IssuePass("ann")[0])

	signIn, err := s.Frontend.BeginSignIn(t.Context(), "ann", wire.NewSignIn{Purpose: wire.PurposeBrowser})
	if err != nil {
		t.Fatal(err)
	}

	trust := &wire.NewCredential{Browser: wire.NewSecret("the browser of the owner")}
	answer, err := s.Frontend.Verify(t.Context(), "ann", wire.Verification{SignIn: signIn.ID, BackupCode: code, Trust: trust})
	if err != nil || answer.Outcome != wire.Accepted || answer.Issued != nil {
		t.Errorf("the pass gets %+v, %v", answer, err)
	}
}

func TestWaiverAndItsTokenCarryRenamed(t *testing.T) {
	t.Parallel()
	s := site.StartWithRules(t, site.Config{})
	s.InviteWithID("ann")
	s.WaiveAll(site.ChatClient)
	person := &wire.Person{ID: s.Directory.ID("ann"), Login: "ann", Renamed: true}
	if _, err := s.Frontend.PutAccount(t.Context(), "ann", wire.NewAccount{Person: person}); err != nil {
		t.Fatal(err)
	}

	ctx := client.WithRules(t.Context(), s.ReadAccount("ann").RulesVersion)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public := key.Public().(ed25519.PublicKey)
	session := &wire.NewSession{Key: public, Uses: []wire.SessionUse{{Kind: wire.SessionPrompt, Minutes: 5}}}
	waiver := &wire.WaiverRequest{Application: site.ChatClient, Person: person.ID, Session: session}
	answer, err := s.Frontend.Verify(ctx, "ann", wire.Verification{Waiver: waiver})
	if err != nil || answer.Outcome != wire.Waived || !answer.Renamed {
		t.Errorf("the waiver is %+v, %v", answer, err)
	}

	grant := wire.TokenGrant{
		KeyID: account.SessionKeyID(public, wire.SessionPrompt), ID: "the only grant of the session", Client: site.ChatClient,
		TimeMS: s.Clock.Now().UnixMilli(),
	}
	grant.Signature = ed25519.Sign(key, grant.Message())
	if !s.RequireDone(s.Frontend.IssueToken(ctx, "ann", wire.TokenRequest{Grant: grant})).Renamed {
		t.Error("the token has no mark")
	}
}
