package account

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
