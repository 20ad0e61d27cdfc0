//go:build interop

package interop

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	raw "github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/tests/rig"
)

// Other PKCS#11 modules of Debian can't keep the promises. Each is refused, and each broken promise is named.

const (
	modulePIN   = "22222222"
	moduleLabel = "strongroom-test"
)

// refuses opens a module, which must be said to break these promises. Its versions differ in which others they break.
func refuses(t *testing.T, library string, want ...string) {
	t.Helper()
	_, err := pkcs11.Open(t.Context(), pkcs11.Config{
		Module: library, TokenLabel: moduleLabel,
		PIN: func() (*hsm.Secret, error) { return hsm.NewSecret([]byte(modulePIN)), nil },
	})
	if !errors.Is(err, hsm.ErrUnfit) {
		t.Fatalf("%v, want ErrUnfit", err)
	}
	var broken []string
	for line := range strings.Lines(err.Error()) {
		if what, _, ok := strings.Cut(line, " (for "); ok {
			broken = append(broken, strings.TrimSpace(what))
		}
	}
	for _, promise := range want {
		if !slices.Contains(broken, promise) {
			t.Errorf("%q isn't named: %v", promise, err)
		}
	}
}

func TestTPM2PKCS11IsRefused(t *testing.T) {
	t.Setenv("TPM2_PKCS11_TCTI", "swtpm:path="+swtpm.New(t).Path)
	t.Setenv("TPM2_PKCS11_STORE", t.TempDir())
	t.Setenv("TSS2_LOG", "all+none")
	const library = "/usr/lib/x86_64-linux-gnu/pkcs11/libtpm2_pkcs11.so"
	officer, user := hsm.NewSecret([]byte("11111111")), hsm.NewSecret([]byte(modulePIN))
	rig.Check(t, pkcs11.InitToken(t.Context(), library, moduleLabel, officer, user))
	refuses(t, library,
		"HMAC-SHA-1", "HMAC-SHA-256", "HMAC-SHA-512", "an AES key with CKA_UNWRAP_TEMPLATE",
		"RFC 5649 (AES key wrap with padding)", "using a sealed seed", "CKA_SENSITIVE is enforced",
		"CKA_UNWRAP_TEMPLATE is enforced", "CKA_COPYABLE=false is enforced", "CKA_MODIFIABLE=false is enforced",
		"CKA_WRAP_WITH_TRUSTED is enforced", "P-256 signatures", "P-256 keys sealed by RFC 5649",
		"sealing a seed to a P-256 key", "agreeing on a secret (ECDH)", "wrapping a key with RSA-OAEP")
}

// openCryptoki has one token in software for the whole machine. The test has a new one, unless somebody uses it.
func TestOpenCryptokiIsRefused(t *testing.T) {
	const library = "/usr/lib/x86_64-linux-gnu/pkcs11/libopencryptoki.so"
	forget := func() {
		files, err := filepath.Glob("/var/lib/opencryptoki/swtok/*[_.]*")
		rig.Check(t, err)
		for _, file := range files {
			if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
				rig.Check(t, os.Remove(file))
			}
		}
	}
	if _, err := os.Stat("/var/lib/opencryptoki/swtok/MK_USER"); err == nil {
		t.Fatal("openCryptoki's token in software has a user: this test would destroy it")
	}
	forget()
	daemon := slotDaemonCommand(t)
	rig.Check(t, daemon.Start())
	defer func() {
		rig.Check(t, daemon.Process.Signal(os.Interrupt))
		_ = daemon.Wait()
		forget()
	}()
	p := raw.New(library)
	if p == nil {
		t.Fatal("openCryptoki does not load (apt-get install opencryptoki)")
	}
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(10 * time.Second); p.Initialize() != nil; <-tick.C {
		if time.Now().After(deadline) {
			t.Fatal("openCryptoki's daemon does not answer")
		}
	}
	err := initCryptoki(p)
	rig.Check(t, errors.Join(err, p.Finalize())) // else the daemon would wait for us
	refuses(t, library,
		"RFC 5649 (AES key wrap with padding)", "using a sealed seed", "CKA_SENSITIVE is enforced",
		"CKA_UNWRAP_TEMPLATE is enforced", "CKA_WRAP_WITH_TRUSTED is enforced", "P-256 keys sealed by RFC 5649",
		"sealing a seed to a P-256 key")
}

// slotDaemonCommand runs openCryptoki's daemon in the foreground, as its own user if it has one. If root starts such a release, it
// changes the user itself, and goes into the background despite -f.
func slotDaemonCommand(t *testing.T) *exec.Cmd {
	t.Helper()
	service, err := user.Lookup("pkcsslotd")
	if errors.As(err, new(user.UnknownUserError)) {
		return exec.Command("pkcsslotd", "-f")
	}
	rig.Check(t, err)
	return exec.Command("setpriv", "--reuid", service.Uid, "--regid", service.Gid, "--clear-groups", "pkcsslotd", "-f")
}

// initCryptoki makes the token. The first PINs have to be changed.
func initCryptoki(p *raw.Ctx) error {
	const first, officer = "87654321", "11111111"
	slots, err := p.GetSlotList(true)
	if err != nil || len(slots) != 1 {
		return fmt.Errorf("slots %v, %w: want the one in software", slots, err)
	}
	if err := p.InitToken(slots[0], first, moduleLabel); err != nil {
		return err
	}
	session, err := p.OpenSession(slots[0], raw.CKF_SERIAL_SESSION|raw.CKF_RW_SESSION)
	if err != nil {
		return err
	}
	return errors.Join(
		p.Login(session, raw.CKU_SO, first), p.SetPIN(session, first, officer), p.InitPIN(session, officer), p.Logout(session),
		p.Login(session, raw.CKU_USER, officer), p.SetPIN(session, officer, modulePIN), p.Logout(session))
}
