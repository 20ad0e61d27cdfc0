package account

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

const rpID, origin = "example.com", "https://login.example.com"

func TestChallengeIsThatOfFrontEnds(t *testing.T) {
	var examples []struct {
		About, Tenant, Account, Serial, Subject, Challenge string
		SignIn                                             string `json:"sign_in"`
		Request                                            struct {
			Purpose string
			Passkey struct {
				Random []byte
				Origin string
				Change struct{ Action string }
			}
		}
	}
	if err := json.Unmarshal(must(os.ReadFile("../../api/wire/testdata/passkey-challenge.json")), &examples); err != nil || len(examples) == 0 {
		t.Fatalf("reading the examples: %v", err)
	}
	for _, x := range examples {
		r := x.Request
		q := Begin{
			SignIn: x.SignIn, Purpose: ParsePurpose(strings.ReplaceAll(r.Purpose, "_", "-")),
			Passkey: &ChallengeRequest{r.Passkey.Random, r.Passkey.Change.Action, x.Subject, r.Passkey.Origin},
		}
		if got := base64.RawURLEncoding.EncodeToString(q.ChallengeOf(x.Tenant, x.Account, x.Serial)); got != x.Challenge {
			t.Errorf("%s: %s, want %s", x.About, got, x.Challenge)
		}
	}
}

// A node chooses everything in a Begin, and a restore sets the counter back.
func TestChallengeNeverComesTwice(t *testing.T) {
	p := Policy{Level: NewestLevel, PasskeyPolicy: PasskeyPolicy{PasskeyRPID: rpID}}
	begin := func(s *State) *State {
		n := Apply(p, s, goldenCommands["command-begin-passkey"]).Next
		if x := n.SignIns[0].Challenge; x == nil || len(x.Sum) != 32 {
			t.Fatalf("the challenge is %+v", x)
		}
		return n
	}
	backup := &State{Version: stateVersion, Salt: []byte("0123456789abcdef"), Time: start}
	first := begin(backup)
	forgotten := *first
	forgotten.SignIns, forgotten.Requests = nil, nil
	for when, again := range map[string]*State{"it is forgotten": begin(&forgotten), "a restore": begin(backup.Enter(newEpoch(2, start)))} {
		if bytes.Equal(first.SignIns[0].Challenge.Sum, again.SignIns[0].Challenge.Sum) {
			t.Errorf("after %s, a sign-in has the same challenge again", when)
		}
	}
}

func TestPasskeyPolicyRefusesWhatNoBrowserSends(t *testing.T) {
	for origin, ok := range map[string]bool{
		"https://example.com": true, "https://a.example.org:8443": true, "http://localhost:8080": true, "http://app.localhost": true,
		androidOrigin + strings.Repeat("aB-_", 10) + "xyz": true,

		"https://example.com/": false, "https://Example.com": false, "https://example.com:443": false, "https://example.com:": false,
		"http://example.com": false, "http://notlocalhost": false, "example.com": false, "https://*.example.com": false, "https://": false,
		"https://example.com:08443": false, "https://example.com:65536": false, androidOrigin + "AB:CD": false, "": false,
	} {
		if err := (PasskeyPolicy{PasskeyRPID: rpID, PasskeyOrigins: []string{origin}}).validate(); (err == nil) != ok {
			t.Errorf("%q: %v", origin, err)
		}
	}
	for _, id := range []string{"127.0.0.1", "https://example.com", "Example.com", "example.com:443", ""} {
		if (PasskeyPolicy{PasskeyRPID: id, PasskeyOrigins: []string{origin}}).validate() == nil {
			t.Errorf("%q is taken for a relying party", id)
		}
	}
}

func init() {
	goldenStates["state-passkey-without-pin"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		Passkeys: Passkeys{List: []Passkey{
			{ID: "k1", Handle: []byte("handle"), PublicKey: []byte("key"), LastVerification: userNotVerified},
		}},
	}
	goldenStates["state-passkeys"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		SignIns: []SignIn{{
			ID: "s1", Nonce: []byte("0123456789abcdef"), Purpose: ForChange, Begun: start, Expires: start + minute,
			Challenge: &Challenge{"serial", []byte("sum"), actionDelete, []byte("change"), true, true, ""},
		}},
		Passkeys: Passkeys{
			[]Passkey{{
				"k1", "blue", []byte("handle"), rpID, -7, []byte("key"), []byte("model"), true, 5, start, start, 0, 0,
				false, 0,
			}},
			true, 9,
		},
	}
	for name, set := range map[string]func(*Command){
		"command-begin-passkey": func(c *Command) {
			c.Begin = &Begin{SignIn: "s1", Nonce: c.Salt, Purpose: ForChange, Passkey: &ChallengeRequest{c.Salt, actionRemove, "k1", ""}}
		},
		"command-add-passkey": func(c *Command) {
			c.AddPasskey = &AddPasskey{"k1", "blue", "s1", []byte("client data"), []byte("attestation"), "s2", "token", 0}
		},
		"command-verify-passkey": func(c *Command) {
			c.VerifyPasskey = &VerifyPasskey{"s1", []byte("handle"), []byte("user"), []byte("client data"), []byte("data"), []byte("signature")}
		},
		"command-keys-only":    func(c *Command) { c.SetKeysOnly = &SetKeysOnly{true, "s1"} },
		"command-lose-passkey": func(c *Command) { c.Lose = &Lose{Device: "k1", SignIn: "s1"} },
	} {
		goldenCommands[name] = goldenCommand(set)
	}
}
