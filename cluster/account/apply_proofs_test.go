package account

import "testing"

// suspend suspends or resumes the account or a credential. The owner resumes a credential with a step-up.
func (w *world) suspend(credential string, lift bool) {
	w.t.Helper()
	c := w.commandOf(func(c *Command) { c.Suspend = &Suspend{Credential: credential, Lift: lift} })
	if lift && credential != "" {
		w.asOwner(c)
	}
	w.want(Done, c)
}

// endsOfAStepUp are events that close the device "phone", which has given a step-up.
var endsOfAStepUp = map[string]func(w *world){
	"account suspended and resumed":    func(w *world) { w.suspend("", false); w.suspend("", true) },
	"credential suspended and resumed": func(w *world) { w.suspend("phone", false); w.suspend("phone", true) },
	"credential suspended and removed": func(w *world) {
		w.suspend("phone", false)
		w.want(Done, w.asOwner(w.remove("phone")))
	},
	"credential reported lost": func(w *world) { w.want(Done, w.lose("phone", false)) },
}

func TestStepUpStaysEnded(t *testing.T) {
	for name, event := range endsOfAStepUp {
		t.Run(name, func(t *testing.T) {
			w := holder(t, "phone", "tablet")
			w.signsIn("s1", ForChange)
			event(w)
			w.want(StepUp, w.another("thief", "s1"))
		})
	}
}

func TestStepUpOutlastsTheSuspensionOfAnotherCredential(t *testing.T) {
	w := holder(t, "phone", "tablet")
	w.signsIn("s1", ForChange)
	w.suspend("tablet", false)
	w.want(Done, citing("s1", w.remove("tablet")))
	w.want(Done, w.another("new", "s1"))
}

func TestProofGenerationChangesWithARestoreAndANewAccount(t *testing.T) {
	w := holder(t, "phone")
	first := w.state.ProofGeneration("phone")
	restored := w.state.Enter(newEpoch(2, w.now)).ProofGeneration("phone")
	w.state = nil
	w.want(Done, w.create())
	w.want(Done, w.device("phone"))
	if again := w.state.ProofGeneration("phone"); first == "" || first == restored || first == again {
		t.Errorf("the generation is %q, after a restore %q, and in a new account %q", first, restored, again)
	}
}

func init() {
	goldenStates["state-ended-proofs"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		Credentials: []Credential{{ID: "app", Kind: Authenticator, Params: totp6, Added: start, Watermark: -1, Unused: true, Expires: start + day}},
		SignIns: []SignIn{{
			ID: "s1", Nonce: []byte("0123456789abcdef"), Purpose: ForBrowser, Begun: start, Expires: start + minute, Called: []string{"p1"},
		}},
		Passkeys: Passkeys{List: []Passkey{{
			ID: "k1", Handle: []byte("handle"), RPID: rpID, Algorithm: -7, PublicKey: []byte("key"), Added: start,
			Transports: ParseTransports([]string{"usb", "nfc", "internal"}),
		}}},
		EndedProofs: EndedProofs{All: 2, Credentials: []EndedCredentialProofs{{"k1", 3}}},
	}
	goldenCommands["command-add-passkey-transports"] = goldenCommand(func(c *Command) {
		c.AddPasskey = &AddPasskey{ID: "k1", Challenge: "s1", Transports: ParseTransports([]string{"ble", "smart-card", "hybrid"})}
	})
}
