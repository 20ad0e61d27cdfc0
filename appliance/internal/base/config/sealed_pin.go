package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/tpm"
)

// pinCredential is the name of a systemd credential (systemd.exec(5), LoadCredentialEncrypted=).
const pinCredential = "pin"

// TrialPINFile has a newly sealed PIN while `strongroom module seal-pin --secure-boot` tries it. The package's module
// then reads it instead of module.pin_file. A boot removes it.
const TrialPINFile = "/run/strongroom-seal-pin/pin"

// pinFilePath returns the file that has the PIN now.
func (c *Config) pinFilePath() string {
	if c.Module.PINFile == "" && c.credentials != "" && c.Module.Kind != TPM {
		return filepath.Join(c.credentials, pinCredential)
	}
	if c.Module.Socket == ModuleSocket {
		if _, err := os.Stat(TrialPINFile); !errors.Is(err, fs.ErrNotExist) {
			return TrialPINFile
		}
	}
	return c.Module.PINFile
}

// unsealPIN opens a sealed PIN. It returns nil if the PIN in the file isn't sealed.
func (c *Config) unsealPIN() (pin *hsm.Secret, err error) {
	file, err := textfile.Read(c.pinFilePath(), textfile.Small)
	if err != nil {
		return nil, textfile.HideSecretAsPath(err)
	}
	defer clear(file) // it may be the PIN
	sealed, err := boot.ParseSealed(file)
	if err != nil || sealed == nil {
		return nil, err
	}

	var approvals boot.Approvals
	if sealed.IsForImages() {
		if approvals, err = c.Boot.readApprovals(); err != nil {
			return nil, err
		}
	}

	unseal := func(t transport.TPM) error {
		raw, err := sealed.Open(t, approvals)
		pin = hsm.NewSecret(raw)
		return err
	}
	err = c.withBootTPM(unseal)

	// An idle session of another program must not keep a node from starting. The direct device saves no sessions, so it
	// isn't affected.
	if direct, hasDirectDevice := tpm.DirectDevice(c.Boot.TPM); hasDirectDevice && tpm.IsSessionRefused(err) {
		if c.withBootTPMAt(direct, unseal) == nil {
			return pin, nil
		}
	}
	return pin, c.explainUnsealingError(sealed, err)
}

// explainUnsealingError adds what the operator can do.
func (c *Config) explainUnsealingError(sealed *boot.Sealed, err error) error {
	sealAgain := "run `strongroom module seal-pin` again"
	if !sealed.IsForImages() {
		sealAgain = "run `strongroom module seal-pin --secure-boot` again, with your copy of the PIN"
	}

	switch {
	case errors.Is(err, boot.ErrOther) && sealed.IsForImages():
		return fmt.Errorf("the PIN is sealed to another boot: %w. Start an approved image, or %s", err, sealAgain)
	case errors.Is(err, boot.ErrOther):
		return fmt.Errorf("the PIN is sealed to another boot: %w. If an update explains that, %s", err, sealAgain)
	case errors.Is(err, boot.ErrOtherTPM) && c.Module.Kind == TPM:
		return fmt.Errorf("%w. If a node's TPM was cleared or replaced, its keys are gone too: "+
			`see "Replace a node" in nodes.md. Otherwise, %s`, err, sealAgain)
	case errors.Is(err, boot.ErrOtherTPM):
		return fmt.Errorf("%w. If you know why, %s", err, sealAgain)
	}
	return err
}

// SealPIN has the TPM seal the PIN for all images that are approved by the same key as the running one.
func (c *Config) SealPIN(pin *hsm.Secret) error {
	if c.Module.PINFile == "" {
		return errors.New("module.pin_file is missing: name the file for the sealed PIN")
	}
	key, err := c.Boot.readImageKey()
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w. This needs a kernel image that you have signed. With a distribution's kernel, run "+
			"`strongroom module seal-pin --secure-boot`, which is weaker: see hardening.md", err)
	}
	if err != nil {
		return err
	}

	return c.withBootApprovals(func(t transport.TPM, approvals boot.Approvals) error {
		sealed, err := boot.Seal(t, key, approvals, IsSecureBootOn(), pin.Reveal())
		if err == nil {
			err = checkUnseals(t, sealed, approvals, pin)
		}
		if err != nil {
			return fmt.Errorf("sealing the PIN: %w", err)
		}
		return c.WritePINFile(c.Module.PINFile, sealed.PEM())
	})
}

// SealPINToSecureBoot has the TPM seal the PIN to the machine's Secure Boot state, and returns the content for
// module.pin_file. It writes nothing.
func (c *Config) SealPINToSecureBoot(pin *hsm.Secret) (file []byte, err error) {
	err = c.withBootTPM(func(t transport.TPM) error {
		sealed, err := boot.SealToSecureBoot(t, pin.Reveal())
		if err != nil {
			return err
		}
		file = sealed.PEM()
		return checkUnseals(t, sealed, nil, pin)
	})
	return file, err
}

func checkUnseals(t transport.TPM, sealed *boot.Sealed, approvals boot.Approvals, pin *hsm.Secret) error {
	again, err := sealed.Open(t, approvals)
	defer clear(again)
	if err == nil && !bytes.Equal(again, pin.Reveal()) {
		err = errors.New("the unsealed PIN differs from the one that was sealed")
	}
	if err != nil {
		return fmt.Errorf("the TPM can't unseal it, so the file stays as it was: %w", err)
	}
	return nil
}

// WritePINFile writes or replaces a PIN's file in one step. If root does that, the module's service can still read the
// file, also after a crash in between.
func (c *Config) WritePINFile(path string, content []byte) error {
	uid, gid, isKnown := c.findPINFileOwner(path)
	if !isKnown || os.Geteuid() != 0 {
		return durable.WriteFile(path, content, 0o600)
	}

	draft := path + ".sealing"
	defer os.Remove(draft)
	if err := durable.WriteFile(draft, content, 0o600); err != nil {
		return err
	}
	if err := os.Lchown(draft, uid, gid); err != nil {
		return err
	}
	return durable.Rename(draft, path)
}

// findPINFileOwner returns the owner of an existing file, or else the user of the module's service.
func (c *Config) findPINFileOwner(path string) (uid, gid int, isKnown bool) {
	if old, err := os.Stat(path); err == nil {
		owner := platform.OwnerOf(old)
		return int(owner.UID), int(owner.GID), true
	}

	const unchanged = -1
	uid, err := strconv.Atoi(c.moduleUserID())
	return uid, unchanged, err == nil
}

// HasSealedPIN reports whether the PIN is known to be sealed, by this program or by systemd. It reads no PIN.
func (c *Config) HasSealedPIN() bool {
	inClear, err := c.FindPINFileInClear()
	return c.Module.PINFile != "" && inClear == "" && err == nil
}
