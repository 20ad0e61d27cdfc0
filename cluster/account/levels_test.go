package account

import "testing"

// Nodes of 1.7 must get the same states, and couldn't read the new fields.
func TestRulesOfLevel6WaitForIt(t *testing.T) {
	for level, isNew := range map[uint32]bool{5: false, 6: true} {
		w := newManagedWorld(t)
		w.policy.Level = level
		w.want(Done, w.device("tablet"))
		apply := func(c Command) Decision {
			c.Time, c.Tenant, c.Account = w.now, "acme", "alice"
			return Apply(w.policy, w.state, &c)
		}
		changed := apply(Command{ChangePassword: &ChangePassword{}}).Next
		reset := apply(Command{Reset: &Reset{Credentials: []string{"tablet"}}}).Next
		stolen := apply(Command{Suspend: &Suspend{Credentials: []string{"tablet"}, Stolen: true}}).Next
		for rule, holds := range map[string]bool{
			"a new password ends proofs":  changed.ProofGeneration("tablet") != w.state.ProofGeneration("tablet"),
			"a reset allows no recovery":  reset.refusesRecovery(w.policy, w.now),
			"a theft is remembered":       stolen.Management.Theft != 0,
			"a passkey from a code waits": new(AddPasskey).findEndOfWait(w.policy, w.state, w.now) != 0,
		} {
			if holds != isNew {
				t.Errorf("at level %d, %s: %t", level, rule, holds)
			}
		}
	}
}

func init() {
	goldenStates["state-level-6"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		SignIns: []SignIn{{
			ID: "s1", Nonce: []byte("0123456789abcdef"), Purpose: ForChange, Begun: start, Expires: start + minute, Invited: true,
			Challenge: &Challenge{Serial: "serial", Sum: []byte("sum"), Origin: "https://example.com"},
		}},
		Passkeys:    Passkeys{List: []Passkey{{ID: "k1", Handle: []byte("handle"), PublicKey: []byte("key"), WaitsUntil: start, Unverified: true}}},
		Management:  Management{AwaitsOwner: true, Theft: start},
		Tightenings: Tightenings{Codes: 1, Passkeys: 2, Synced: 3, Unverified: 4, WebApps: 5, Browsers: 6},
	}
}
