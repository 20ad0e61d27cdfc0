package company

import (
	"crypto/ecdh"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/cluster/machine"
)

func newPasskey(t *testing.T, seed byte) string {
	t.Helper()
	key, err := ecdh.P256().NewPrivateKey(slices.Repeat([]byte{seed}, 32))
	if err != nil {
		t.Fatal(err)
	}
	fields := struct{ Type, Curve, Point, RPID string }{ssh.KeyAlgoSKECDSA256, "nistp256", string(key.PublicKey().Bytes()), "acme.example"}
	return machine.Operator{Key: ssh.Marshal(fields)}.PublicKey()
}

func TestOfficersGetPasskeysOnlyAtFirstOrOnRequest(t *testing.T) {
	var choice officerChoice
	var entries []string
	passkeys := map[string][]passkey{}
	for i, name := range []string{"olga", "omar", "otto"} {
		choice.listed = append(choice.listed, officer{Name: name, Account: name})
		entries = append(entries, name+" account="+name+" "+newPasskey(t, byte(i+1)))
		passkeys[name] = []passkey{{SSHKey: newPasskey(t, byte(i+1))}}
	}
	expect := func(when string, want ...string) {
		t.Helper()
		if got, _ := choice.chooseEntries(passkeys); !slices.Equal(got, want) {
			t.Errorf("%s (-want +got):\n%s", when, cmp.Diff(want, got))
		}
	}
	expect("at first", entries...)
	delete(passkeys, "otto")
	expect("while one has no passkey")

	choice.present, passkeys["otto"] = []string{entries[2], entries[1]}, []passkey{{SSHKey: newPasskey(t, 9)}}
	expect("after a removal, and with another passkey", choice.present...)
	choice.open = []string{"officers.olga", "officers.otto"}
	expect("on request", "otto account=otto "+newPasskey(t, 9), entries[1], entries[0])
}
