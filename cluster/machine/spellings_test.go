package machine

import (
	"testing"

	"strongroom.internal/cluster/account"
)

func TestNameHasAnAccountInOtherCaseOnlyIfNothingElseDiffers(t *testing.T) {
	m := newState()
	for _, name := range []string{"ann", "Bob@Example.com", "ÖZGÜR", "eve", "Eve", "kim"} {
		m.actOn(t, name, account.Command{Create: &account.Create{}})
	}
	m.actOn(t, "guessed", account.Command{Verify: &account.Verify{Evaluated: true}})
	if guessed := must(State{m}.Account("acme", "guessed")); guessed == nil || !guessed.Phantom {
		t.Fatalf("a guess has left the record %+v", guessed)
	}

	for name, want := range map[string]bool{
		"Ann": true, "ANN": true, "bob@example.COM": true, "özgür": true, "eve": true, "EVE": true,
		"\u212aim": true, // the Kelvin sign is a third case of k

		"ann": false, "An": false, "Anna": false, "Bob@Example.com": false, "ozgur": false, "Guessed": false, "": false,
	} {
		if got := must(State{m}.HasAccountInOtherCase("acme", name)); got != want {
			t.Errorf("%q has an account in other case: %t", name, got)
		}
	}
	if must(State{m}.HasAccountInOtherCase("umbra", "Ann")) {
		t.Error("another tenant's account counts")
	}
}
