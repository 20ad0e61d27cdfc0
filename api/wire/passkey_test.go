package wire_test

import (
	"bytes"
	"encoding/base64"
	"os"
	"testing"

	"strongroom.internal/api/wire"
)

func TestPasskeyChallengeIsThatOfTheGoldenFile(t *testing.T) {
	var examples []struct {
		About     string         `json:"about"`
		Tenant    string         `json:"tenant"`
		Account   string         `json:"account"`
		SignIn    string         `json:"sign_in"`
		Request   wire.NewSignIn `json:"request"`
		Serial    string         `json:"serial"`
		Challenge string         `json:"challenge"`
	}
	b, err := os.ReadFile("testdata/passkey-challenge.json")
	if err != nil || wire.Unmarshal(b, &examples) != nil || len(examples) == 0 {
		t.Fatalf("reading the examples: %v", err)
	}
	for _, x := range examples {
		challenge, err := wire.PasskeyChallenge(x.Tenant, x.Account, x.SignIn, &x.Request, x.Serial)
		if got := base64.RawURLEncoding.EncodeToString(challenge); err != nil || got != x.Challenge {
			t.Errorf("%s: %s, %v; want %s", x.About, got, err, x.Challenge)
		}
	}
}

func TestPasskeyChallengeOfASignInWithAMarkHasTheBareIDAndThePurposeBrowser(t *testing.T) {
	passkey := &wire.PasskeyRequest{}
	want, _ := wire.PasskeyChallenge("acme", "ann", "id", &wire.NewSignIn{Purpose: wire.PurposeBrowser, Passkey: passkey}, "0")
	got, err := wire.PasskeyChallenge("acme", "ann", "id.secret", &wire.NewSignIn{Mark: new(""), Passkey: passkey}, "0")
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %x, %v; want %x", got, err, want)
	}
}

func TestPasskeyResponseTakesWhatBrowsersSend(t *testing.T) {
	for text, ok := range map[string]bool{
		`{"id":"AQID","response":{"clientDataJSON":"e30","userHandle":null},"clientExtensionResults":{"new":1}}`: true,
		`{"rawId":"AQID","response":{"clientDataJSON":"e30=","userHandle":""}}`:                                  true,
		`{"id":"AQ+D","response":{"clientDataJSON":"e30"}}`:                                                      false,
		`{"id":"AQID","response":{"clientDataJSON":{}}}`:                                                         false,
		`{}`: false, `null`: false, ``: false,
	} {
		r, err := wire.ParsePasskeyResponse(text)
		if (err == nil) != ok || ok && (string(r.ID) != "\x01\x02\x03" || string(r.ClientDataJSON) != "{}" || len(r.UserHandle) != 0) {
			t.Errorf("%s: %+v, %v", text, r, err)
		}
	}
}
