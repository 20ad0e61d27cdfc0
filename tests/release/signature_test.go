//go:build release

package release

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

const goodSignature = `Good "strongroom-release" signature`

func TestManualsCommandsVerifyTheRelease(t *testing.T) {
	said := rig.Shell(t, inBin(t, "release"), printedCommands(t, "block:check-signature"))
	if !strings.Contains(said, goodSignature) {
		t.Errorf("the commands say:\n%s", said)
	}
	materials := readFile(t, findFile(t, "*_sbom.cdx.json"))
	for _, name := range strings.Fields(rig.Shell(t, inBin(t, "release"), "ls strongroom*")) {
		if !strings.Contains(said, name+": OK\n") {
			t.Errorf("%s has no checksum", name)
		}
		if !strings.HasSuffix(name, ".json") && !strings.HasSuffix(name, ".txt") && !strings.Contains(materials, `"ref": "`+name+`"`) {
			t.Errorf("the bill of materials lacks %s", name)
		}
	}
}

func TestManualsCommandsRefuseAChangedRelease(t *testing.T) {
	dir, commands := t.TempDir(), printedCommands(t, "block:check-signature")
	said := rig.Shell(t, dir, fmt.Sprintf(`ssh-keygen -q -t ed25519 -N '' -f team; mkdir out; echo program >out/file
		RELEASE_KEY=team %q out; ls out; cut -d ' ' -f 2 team.pub | grep -Ff - out/allowed_signers`, inBin(t, "../appliance/package/sign")))
	if strings.Contains(said, "TRIAL") {
		t.Errorf("the team's key is taken for a trial key:\n%s", said)
	}
	expectation{says: goodSignature}.check(t, dir+"/out", commands)
	expectation{exit: 1, says: "file: FAILED"}.check(t, dir+"/out", "echo other >file\n"+commands)
	expectation{exit: 255, says: "incorrect signature"}.check(t, dir+"/out", "sha256sum file >SHA256SUMS\n"+commands)
}
