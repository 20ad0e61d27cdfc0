package typed

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"testing"
)

// MACs of these bytes are stored. With other bytes no backup code works any more.
func TestBackupCodeMessage(t *testing.T) {
	want := golden(t, "backup-code.hex")
	for _, typed := range []string{"2301-ABCD-EFGH-JKMN", " 23ol abcd efgh jkmn\n"} {
		if c, err := ParseBackupCode(typed); err != nil || !bytes.Equal(c.Message("acme", "ann"), want) {
			t.Errorf("%q is another code, or none: %v", typed, err)
		}
	}
}

func TestABackupCodeIsNoAppPassword(t *testing.T) {
	for range 200 {
		c, err := NewBackupCode(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		shown := string(c.Grouped().Reveal())
		if again, err := ParseBackupCode(shown); err != nil || !bytes.Equal(again.Reveal(), c.Reveal()) {
			t.Fatalf("%s can't be read again: %v", shown, err)
		}
		if _, err := ParseAppPassword(shown); err == nil {
			t.Fatalf("%s is an app password too", shown)
		}
	}
	if _, err := ParseBackupCode("abcd-efgh-ijkm-npqr"); err == nil {
		t.Error("an app password is a backup code too")
	}
}

// The hash is stored, and front-ends compute it as api-reference.md specifies.
func TestPassHasTheHashOfTheManual(t *testing.T) {
	const want = "97bae6e8cd3fa16357a91a91e4b8a521701b6ddac810828e24ef995339352e3d"
	shown, hashes, err := NewPass(bytes.NewReader(make([]byte, backupCodeLength)), "ann", 1)
	if err != nil || shown.Reveal() != "2000-0000-0000-0000" || hex.EncodeToString(hashes[0]) != want {
		t.Errorf("the pass is %q with the hashes %x, %v", shown.Reveal(), hashes, err)
	}
}
