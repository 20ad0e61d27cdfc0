package safe

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

func expectErrorWith(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want an error with %q", err, part)
		}
	}
}

// A stick that is pulled while swtpm replaces its state can keep only the temporary file.
func TestSoftwareSafeWithoutItsStateIsRefused(t *testing.T) {
	dir := t.TempDir()
	rig.Shell(t, dir, "ssh-keygen -q -t ecdsa -N '' -f "+approvalKeyFile)
	var shown strings.Builder
	s := &Safe{Terminal: &term.Terminal{Out: io.Discard, Err: &shown}, Path: filepath.Join(dir, "safe.toml")}
	expectErrorWith(t, s.MakeTPMFolder(t.Context(), NewTPM{}), "only at a terminal")
	s.SecretsDir = t.TempDir()
	rig.Check(t, s.MakeTPMFolder(t.Context(), NewTPM{}))
	rig.Check(t, s.Close())
	if !strings.Contains(shown.String(), "state key of the safe in "+dir) {
		t.Error("the state key is shown without its safe, so it could be taken for that of another safe")
	}
	key, err := os.ReadFile(filepath.Join(s.SecretsDir, string(term.StateKeyFile)))
	rig.Check(t, err)

	state, temporary := filepath.Join(dir, softwareState, "tpm2-00.permall"), filepath.Join(dir, softwareState, "TMP2-00.permall")
	load := func() error {
		_, err := config.LoadSafe(s.Path)
		return err
	}
	rig.Check(t, os.Rename(state, temporary))
	expectErrorWith(t, load(), state+" is missing", "rename "+temporary)
	rig.Write(t, state, "")
	expectErrorWith(t, load(), state+" is empty", "rename "+temporary)

	rig.Check(t, os.Rename(temporary, state)) // as the message says
	rig.Write(t, temporary, "half of a newer state")
	rig.Check(t, load())
	software, err := startSoftwareTPM(t.Context(), filepath.Dir(state), key)
	rig.Check(t, err)
	rig.Check(t, software.stop())

	rig.Check(t, os.Remove(state))
	expectErrorWith(t, load(), state+" is missing", "use a copy")
}

func TestSoftwareSafeNamesAppArmorWhenAccessIsDenied(t *testing.T) {
	software := &softwareTPM{stateDir: "/media/stick/safe/tpm"}
	software.said.WriteString("swtpm: SWTPM_NVRAM_Lock_Dir: Could not open lockfile: Permission denied\n")
	expectErrorWith(t, software.explainEnd(), "AppArmor", "/etc/apparmor.d/local/usr.bin.swtpm", `"/media/stick/safe/tpm/**" rwk,`)
}

func TestSoftwareSafeAsksForThePackageOnlyIfItIsMissing(t *testing.T) {
	need.Installed(t, "swtpm")
	_, err := startSoftwareTPM(t.Context(), filepath.Join(t.TempDir(), "unplugged"), []byte("KEY"))
	if err == nil || strings.Contains(err.Error(), "install") {
		t.Errorf("without the folder: %v", err)
	}
	t.Setenv("PATH", t.TempDir())
	_, err = startSoftwareTPM(t.Context(), t.TempDir(), []byte("KEY"))
	expectErrorWith(t, err, "apt-get install swtpm", "dnf install swtpm")
}

func TestMissingSafeIsNotTakenForAMissingNode(t *testing.T) {
	_, err := config.LoadSafe(FindConfig(t.TempDir()))
	if err == nil || !strings.Contains(err.Error(), "Name the folder that has safe.toml") {
		t.Errorf("an empty folder gives: %v", err)
	}
}

func TestStateKeyStaysIfTheNewOneIsNotHandedOut(t *testing.T) {
	dir := t.TempDir()
	running, err := startSoftwareTPM(t.Context(), dir, []byte("old"))
	rig.Check(t, err)
	identity, err := running.identify()
	rig.Check(t, err)

	expectErrorWith(t, running.changeKey(t.Context(), []byte("new"), func() error { return io.EOF }), "EOF")
	rig.Check(t, checkOpensAs(t.Context(), dir, []byte("old"), identity))

	running, err = startSoftwareTPM(t.Context(), dir, []byte("old"))
	rig.Check(t, err)
	rig.Check(t, running.changeKey(t.Context(), []byte("new"), func() error { return nil }))
	rig.Check(t, checkOpensAs(t.Context(), dir, []byte("new"), identity))
	expectErrorWith(t, checkOpensAs(t.Context(), dir, []byte("old"), identity), "doesn't open")
}
