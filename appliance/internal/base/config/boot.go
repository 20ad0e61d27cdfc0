package config

import (
	"crypto/rsa"
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/tpm"
)

// Boot names the TPM, and the files about the image that was booted. The defaults are those of systemd.
type Boot struct {
	// The TPM that measures the boot. Limits: an absolute path.
	TPM string `toml:"tpm"`
	// The public key that signs the approved images. Limits: an absolute path.
	ImageKey string `toml:"image_key"`
	// The signatures of the booted image, as systemd-measure or ukify writes them. Limits: an absolute path.
	Approvals string `toml:"approvals"`
}

// readApprovals reads the approvals that come with the image.
func (b *Boot) readApprovals() (boot.Approvals, error) {
	file, err := textfile.Read(b.Approvals, textfile.Small)
	if err != nil {
		return nil, fmt.Errorf("boot.approvals: %w", err)
	}
	return boot.ParseApprovals(file)
}

func (b *Boot) readImageKey() (*rsa.PublicKey, error) {
	file, err := textfile.Read(b.ImageKey, textfile.Small)
	if err != nil {
		return nil, fmt.Errorf("boot.image_key: %w", err)
	}
	return boot.ParseKey(file)
}

// ProveBoot has the TPM say what the machine has booted, for a request with this hash.
func (c *Config) ProveBoot(request []byte) (proof *boot.Proof, err error) {
	key, err := c.Boot.readImageKey()
	if err != nil {
		return nil, err
	}
	err = c.withBootApprovals(func(t transport.TPM, approvals boot.Approvals) (err error) {
		proof, err = boot.Prove(t, request, key, approvals)
		return err
	})
	return proof, err
}

// WithModuleTPM opens the TPM that is the module, and calls a function with it.
func (c *Config) WithModuleTPM(fn func(transport.TPM) error) error {
	t, err := tpm.DialAsOwner(c.Module.Path, c.OwnerPassword)
	if err != nil {
		return fmt.Errorf("module.path: %w", err)
	}
	return errors.Join(fn(t), t.Close())
}

// withBootTPM opens the TPM that measures the boot, and calls a function with it. If the module is a TPM, this is usually the same
// one, perhaps under another path. So it gets the module's owner password if it asks for one.
func (c *Config) withBootTPM(fn func(transport.TPM) error) error {
	return c.withBootTPMAt(c.Boot.TPM, fn)
}

// withBootTPMAt is withBootTPM for one of that TPM's devices.
func (c *Config) withBootTPMAt(path string, fn func(transport.TPM) error) (err error) {
	var t transport.TPMCloser
	if c.Module.Kind == TPM {
		t, err = tpm.DialAsOwner(path, c.OwnerPassword)
	} else {
		t, err = tpm.Dial(path)
	}
	if err != nil {
		return fmt.Errorf("boot.tpm: %w", err)
	}
	return errors.Join(fn(t), t.Close())
}

// WithTPMOfProof opens the TPM that has made a proof, and calls a function with it.
func (c *Config) WithTPMOfProof(p *boot.Proof, fn func(transport.TPM) error) error {
	if p.HasRegisters() {
		return c.withBootTPM(fn)
	}
	return c.WithModuleTPM(fn)
}

// withBootApprovals is withBootTPM, with the approvals of the image.
func (c *Config) withBootApprovals(fn func(transport.TPM, boot.Approvals) error) error {
	approvals, err := c.Boot.readApprovals()
	if err != nil {
		return err
	}
	return c.withBootTPM(func(t transport.TPM) error { return fn(t, approvals) })
}
