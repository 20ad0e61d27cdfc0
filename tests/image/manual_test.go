//go:build image

package image

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// The manual's key has a passphrase, which the other tests' keys lack.
func TestImageBuildsAsTheManualSays(t *testing.T) {
	home, cache := t.TempDir(), strings.TrimSpace(shell(t, ".", repositoryPath(t, "appliance/image/fetch")))
	c := exec.Command("bash", "-ec", strings.Join(codeblock.Commands(t, "block:image-build"), "\n"))
	c.Dir = repositoryPath(t, "")
	c.Env = append(os.Environ(), "HOME="+home, "IMAGE_CACHE="+cache, "IMAGE_PROGRAMS="+programsFolder(t))
	terminal := rig.StartInTerminal(t, c, func(prompt string) (string, bool) {
		return "a long enough passphrase", strings.Contains(prompt, "pass phrase") && strings.HasSuffix(prompt, ":")
	})
	rig.Check(t, terminal.Wait())
	if strings.Contains(terminal.Shown(), "TRIAL KEYS") {
		t.Error("the build has ignored the team's keys")
	}
	shell(t, repositoryPath(t, "bin/image"), "sbverify --cert "+home+"/keys/image.crt update/*.efi; cd update; sha256sum --check SHA256SUMS")
	shell(t, repositoryPath(t, "bin/image"), "for maker in AuthenticAMD GenuineIntel; do grep -q microcode/$maker.bin update/*.efi; done")
}

// updateCommand is the manual's, with the test's web server and a file of checksums.
func updateCommand(t *testing.T, checksums string) string {
	ours := strings.NewReplacer("http://files.example/strongroom", updateURL, "bin/image/update/SHA256SUMS", checksums)
	return ours.Replace(codeblock.Commands(t, "block:image-update")[0])
}
