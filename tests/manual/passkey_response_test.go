//go:build e2e

package manual

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

func TestPasskeyResponseIsEncodedWithoutToJSON(t *testing.T) {
	dir := t.TempDir()
	rig.Write(t, dir+"/page.mjs", codeblock.Text(t, "block:passkey-response")+`
		const bytes = (...values) => new Uint8Array(values).buffer;
		console.log(encodeResponse({
		  id: "AQI", type: "public-key", toJSON() { throw new TypeError("Illegal invocation"); },
		  response: { clientDataJSON: bytes(251, 255), authenticatorData: bytes(3), signature: bytes(4), userHandle: null },
		}));`)
	got, err := wire.ParsePasskeyResponse(rig.Shell(t, dir, "node page.mjs"))
	rig.Check(t, err)
	want := wire.PasskeyResponse{
		ID: []byte{1, 2}, ClientDataJSON: []byte{251, 255}, AuthenticatorData: []byte{3}, Signature: []byte{4},
		AttestationObject: []byte{}, UserHandle: []byte{},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
