//go:build e2e && interop

package manual

import (
	"strings"
	"testing"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// A folder stands in for /etc, and a software TPM for the machine's. In the place of the restart, the test unseals the PIN as
// systemd does for the service.
func TestInteropSystemdSealsThePIN(t *testing.T) {
	const pin = "the-modules-pin"
	dir, device := t.TempDir(), " --tpm2-device=swtpm:path="+swtpm.New(t).Path
	here := strings.NewReplacer(" /etc/", " etc/", "systemd-creds encrypt", "systemd-creds encrypt"+device)
	rig.Shell(t, dir, "mkdir -p etc/strongroom; printf "+pin+" >etc/strongroom/pin")
	for _, line := range codeblock.Commands(t, "block:seal-pin") {
		if !strings.HasPrefix(line, "systemctl ") {
			rig.Shell(t, dir, here.Replace(line))
		}
	}
	_, setting, _ := strings.Cut(codeblock.Text(t, "block:sealed-pin-unit"), "LoadCredentialEncrypted=")
	setting, _, _ = strings.Cut(setting, "\n")
	name, file, _ := strings.Cut(setting, ":/")
	rig.Shell(t, dir, "systemd-creds decrypt"+device+" --name="+name+" "+file+" unsealed")
	if got := rig.Shell(t, dir, "cat unsealed"); got != pin {
		t.Errorf("the service would get the PIN %q, want %q", got, pin)
	}
}
