//go:build e2e

package manual

import (
	"os"
	"strings"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

func checkModule(r *reader) {
	r.replace("safe.toml", r.desk.Path("safe.toml"))
	r.follow("block:module-check", "block:module-check-output")
}

// copySafe attaches a new token beside the safe's. Its label puts it first in the list that the command offers.
func copySafe(r *reader) {
	const userPIN, officerPIN = "second-user", "second-officer"
	settings := r.shell(`grep -oP '^softhsm2_conf = "\K[^"]+' ` + r.rack.Safe.ConfigFile())
	rig.Shell(r.t, r.rack.Safe.Dir(), "SOFTHSM2_CONF="+strings.TrimSpace(settings)+
		" softhsm2-util --init-token --free --label another-safe --pin "+userPIN+" --so-pin "+officerPIN)
	firstOfficerPIN, err := os.ReadFile(r.rack.Safe.SOPINFile())
	rig.Check(r.t, err)
	r.write("answers", strings.Join([]string{strings.TrimSpace(string(firstOfficerPIN)), "1", userPIN, officerPIN, ""}, "\n"))
	r.shell("mkdir -p media/stick")
	r.replace("key copy", "key copy --single-custodian <answers")
	r.follow("block:copy-safe")
	r.expect(r.read("media/stick/safe/safe.toml"), "another-safe")
	r.shell("cmp media/stick/safe/operators.json " + r.desk.Path("operators.json"))
}

func signImageName(r *reader) {
	r.write("text", "strongroom boot image v1\n")
	r.shell("openssl genrsa -out image-key.pem 2048")
	r.write("signature", r.run(codeblock.Commands(r.t, "block:sign-image-name")[0]))
	r.run("openssl dgst -sha256 -prverify image-key.pem -signature <(base64 -d signature) text", "Verified OK")
}
