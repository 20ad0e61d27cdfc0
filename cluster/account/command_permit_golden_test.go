package account

import (
	"encoding/hex"
	"testing"
)

func init() {
	proofMAC := []byte("fedcba9876543210")
	goldenStates["state-level-10"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		SignIns: []SignIn{{
			ID: "s1", Nonce: []byte("0123456789abcdef"), Purpose: ForChange, Begun: start, Expires: start + minute,
			Client: 0x0102030405060708, IsFinishedElsewhere: true, FirstClick: FirstClick{proofMAC, requestID(1), 7},
		}},
		Tightenings: Tightenings{Passwords: 1},
		Standing:    Standing{HadFactor: true, TurnedOff: Stamp{Count: 1}, Resumed: Stamp{Epoch: 2, Count: 2}},
	}

	signature := []byte("signature")
	for name, set := range map[string]func(*Command){
		"command-turn-off": func(c *Command) {
			c.TurnOff, c.HasStepUpSecret, c.CreateAccount = &TurnOff{SignIn: "s1", WithoutOwner: true}, true, true
		},
		"command-delete-by-support": func(c *Command) { c.Delete = &Delete{WithoutOwner: true, EvenIfSuspended: true} },
		"command-confirm": func(c *Command) {
			c.Verify = &Verify{Keys: 1, Device: "app", Evaluated: true, MACs: 3, Confirms: true}
			c.Permit, c.ProofMAC = &Permit{start, "phone", "s1", 2, 1}, proofMAC
		},
		"command-begin-with-secret": func(c *Command) {
			c.Begin = &Begin{SignIn: "s1", Nonce: c.Salt, Purpose: ForBrowser, HasSecret: true}
		},
		"command-decide-whole-id": func(c *Command) {
			c.Decide = &Decide{
				SignIn: "s1", Device: "phone", Allow: true, Time: start, Signature: signature, IDSuffix: ".secret",
			}
		},
		"command-fetch-whole-id": func(c *Command) {
			c.Fetch = &Fetch{SignIn: "s1", Device: "phone", Time: start, Signature: signature, IDSuffix: ".secret"}
		},
	} {
		goldenCommands[name] = goldenCommand(set)
	}
}

// Front-ends store marks, and a mark with another identity never forgets its factor.
func TestIdentityInAMarkNeverChanges(t *testing.T) {
	mark := goldenStates["state-level-10"].UpdateMark(Policy{Level: LevelPermits}, Mark{}, start)
	if got := hex.EncodeToString(mark.Account[:]); got != "b3dd1af0e8456120" {
		t.Errorf("the identity is %s", got)
	}
}
