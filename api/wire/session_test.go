package wire_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"testing"

	"strongroom.internal/api/wire"
)

// Front-ends in other languages sign these bytes, so they never change.
func TestSessionKeysSignTheDocumentedBytes(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public := key.Public().(ed25519.PublicKey)

	sum := sha256.Sum256([]byte("\x00\x00\x00\x19strongroom/session-key/v1\x00\x00\x00\x20" + string(public) + "\x00\x00\x00\x03sso"))
	if got := wire.SessionKeyID(public, wire.SessionSSO); got != hex.EncodeToString(sum[:16]) {
		t.Errorf("the key's id is %s", got)
	}
	signature := ed25519.Sign(key, []byte("\x00\x00\x00\x15strongroom/step-up/v1\x00\x00\x00\x02s1"))
	if got := wire.SignStepUp(key, "s1"); got != "s1:"+base64.RawURLEncoding.EncodeToString(signature) {
		t.Errorf("Step-Up is %s", got)
	}
	grant := wire.TokenGrant{KeyID: "K", ID: "J", Client: "wiki", Challenge: "P", TimeMS: 0x0102}
	want := "\x00\x00\x00\x19strongroom/token-grant/v1" + "\x00\x00\x00\x01K" + "\x00\x00\x00\x01J" + "\x00\x00\x00\x04wiki" +
		"\x00\x00\x00\x00" + "\x00\x00\x00\x01P" + "\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x01\x02"
	if got := grant.Message(); !bytes.Equal(got, []byte(want)) {
		t.Errorf("a grant signs %q", got)
	}
}
