package portal

import (
	"testing"

	"strongroom.internal/api/wire"
)

func TestPasskeysAreNamedByTheirMaker(t *testing.T) {
	iCloud := &wire.Passkey{AAGUID: "fbfc3007154e4ecc8c0b6e020557d7bd"}
	a := &wire.Account{Credentials: []wire.Credential{{Passkey: iCloud}, {Passkey: iCloud}, {Passkey: iCloud, Name: "Mine"}, {Passkey: &wire.Passkey{}}}}
	want := [][2]string{{"iCloud Keychain", ""}, {"iCloud Keychain (2)", ""}, {"Mine", "iCloud Keychain"}, {"Passkey", ""}}
	for i, k := range nameCredentials(a, "ann", Config{}.chooseLanguage()) {
		if got := [2]string{k.Title, k.Maker}; got != want[i] {
			t.Errorf("got %q, want %q", got, want[i])
		}
	}
}
