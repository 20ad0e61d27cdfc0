//go:build interop

package interop

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/rig"
)

// p11-kit's client returns a new list of functions each time it is asked. The login has to use the one that was
// initialised. Then the trials say why the module is of no use.
func TestP11KitIsRefusedAfterTheLogin(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("SOFTHSM2_CONF", "") // so that it is put back
	rig.Check(t, softhsm.Use(dir))
	out, err := exec.Command("softhsm2-util", "--init-token", "--free", "--label", moduleLabel,
		"--pin", softhsm.UserPIN, "--so-pin", softhsm.OfficerPIN).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	socket := filepath.Join(dir, "socket")
	server := exec.Command("p11-kit", "server", "--foreground", "--name", socket, "--provider", softhsm.Library, "pkcs11:token="+moduleLabel)
	rig.Check(t, server.Start())
	defer func() {
		rig.Check(t, server.Process.Signal(os.Interrupt))
		_ = server.Wait()
	}()
	rig.Eventually(t, func(context.Context) error {
		_, err := os.Stat(socket)
		return err
	})
	t.Setenv("P11_KIT_SERVER_ADDRESS", "unix:path="+socket)
	_, err = pkcs11.Open(t.Context(), pkcs11.Config{
		Module: "/usr/lib/x86_64-linux-gnu/pkcs11/p11-kit-client.so", TokenLabel: moduleLabel, PIN: softhsm.User,
	})
	if t.Log(err); !errors.Is(err, hsm.ErrUnfit) || !strings.Contains(err.Error(), "RFC 5649 (AES key wrap with padding) (for") {
		t.Error("want that it is unfit for lack of RFC 5649")
	}
}
