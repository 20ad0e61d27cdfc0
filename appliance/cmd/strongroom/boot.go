package main

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-tpm/tpm2"
	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/tpm"
)

func newSealPIN(t *terminal) *cobra.Command {
	var path string
	c := &cobra.Command{
		Use:   "seal-pin",
		Short: "Seal the PIN in the TPM of this machine, for approved images",
		Long: `Reads the user PIN from the terminal without echo, or from stdin, and writes it encrypted to module.pin_file. Only the TPM of
this machine can decrypt it, and only after the boot of an approved image. Images are approved by the key that has signed the running
one, so after a signed update you needn't seal the PIN again. The table [boot] of the configuration names the file with the approvals.

Secure Boot must be on, unless the approvals have register 4 (the boot loader). Otherwise other systems could read the PIN.`,
		Example: "  strongroom module seal-pin --config n1.toml",
		RunE: func(*cobra.Command, []string) error {
			cfg, err := config.Read(path)
			if err != nil {
				return err
			}
			pin, err := t.secret("PIN of the module's user")
			if err != nil {
				return err
			}
			defer pin.Destroy()
			if err := checkSamePIN(cfg, pin); err != nil {
				return err
			}
			if err := errors.Join(cfg.SealPIN(pin), cfg.CheckService()); err != nil {
				return err
			}
			t.say("%s has the sealed PIN", cfg.Module.PINFile)
			return nil
		},
	}
	configFlag(c, &path)
	return c
}

// checkSamePIN refuses to replace the PIN of a TPM. Its keys need that PIN for good, and the file may be the only copy.
func checkSamePIN(cfg *config.Config, pin *hsm.Secret) error {
	if cfg.Module.Kind != config.TPM {
		return nil
	}
	if old, err := cfg.PIN(); err == nil {
		defer old.Destroy()
		if subtle.ConstantTimeCompare(old.Reveal(), pin.Reveal()) != 1 {
			return fmt.Errorf("%s has another PIN, and the keys in a TPM can't get a new one; nothing was done. If the file has the "+
				"PIN in clear, give it on stdin. If the TPM has no keys yet, remove the file", cfg.Module.PINFile)
		}
	}
	return nil
}

// lockKeys encrypts the keys of the cluster for the TPM that has signed a boot proof. So a node that has made its proof in
// software can't open them. Nor can one whose module is a TPM, but whose transport key was made in software. Without a
// certificate of the TPM's maker, the keys stay as they are.
func lockKeys(pack *hsm.KeyPackage, to recipient, module hsm.Info) error {
	if to.boot == nil {
		return nil
	}
	p, err := boot.ParseProof(to.boot)
	if err != nil || p.Certificate == nil {
		return err
	}
	var others []tpm2.TPM2BName
	if module.Kind == config.TPM { // then all nodes have one
		name, err := tpm.TransportName(to.transport)
		if err != nil {
			return err
		}
		others = append(others, *name)
	}
	for _, blob := range blobs(pack) {
		if *blob, err = p.Lock(*blob, others...); err != nil {
			return err
		}
	}
	return nil
}

func blobs(pack *hsm.KeyPackage) []*[]byte {
	all := []*[]byte{&pack.Binding}
	for i := range pack.Wrapping {
		all = append(all, &pack.Wrapping[i].Blob)
	}
	return all
}

// unlocking is the module of a node for which the safe has locked the keys.
type unlocking struct {
	*hsm.Pool
	config *config.Config
}

func (u unlocking) ImportFrom(ctx context.Context, pack hsm.KeyPackage) error {
	var transport *tpm2.AuthHandle
	if u.config.Module.Kind == config.TPM {
		c, err := tpmConfig(u.config)
		if err != nil {
			return err
		}
		if transport, err = tpm.TransportKey(c); err != nil {
			return err
		}
	}
	if err := u.config.Boot.Unlock(transport, blobs(&pack)...); err != nil {
		return err
	}
	return u.Pool.ImportFrom(ctx, pack)
}

// Files in the folder of an operator's credentials, for what a new node proves.
const (
	imageKeyFile = "image-key.pem"  // public key that approves images
	makersFile   = "tpm-makers.pem" // certificates of makers of TPMs
)

// sayBoot tells an operator what a new node has booted. It relies on the files above, and not on the node that answers.
func (o *connection) sayBoot(p *wire.Proposal) {
	_, keys, joins := strings.Cut(p.Text, "\nkeys: SHA-256 ")
	if !joins {
		return
	}
	if p.BootProof == nil {
		o.say("boots: the node has shown no proof of what it boots")
		return
	}
	boots, err := o.verifyBoot(keys, p.BootProof)
	if err != nil {
		boots = "NOT APPROVED: " + err.Error()
	}
	o.say("boots: %s", boots)
}

func (o *connection) verifyBoot(text string, proof []byte) (string, error) {
	file, err := os.ReadFile(filepath.Join(o.credentials, imageKeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Sprintf("not checked: %v; the manual says what this file is", err), nil
	}
	if err != nil {
		return "", err
	}
	key, err := boot.ParseKey(file)
	if err != nil {
		return "", err
	}
	keys, _, _ := strings.Cut(text, "\n")
	request, err := hex.DecodeString(keys)
	if err != nil {
		return "", err
	}
	if !strings.Contains(text, fmt.Sprintf("\nboot proof: SHA-256 %x\n", sha256.Sum256(proof))) {
		return "", errors.New("the node that answers shows another proof than the one in the text")
	}
	p, err := boot.ParseProof(proof)
	if err != nil {
		return "", err
	}
	image, err := p.Verify(request, key)
	if err != nil {
		return "", err
	}
	makers, err := os.ReadFile(filepath.Join(o.credentials, makersFile))
	if err != nil {
		return image + ", if the proof isn't forged: " + err.Error(), nil
	}
	maker, err := p.Maker(makers)
	if err != nil {
		return image + ", if the proof isn't forged: " + err.Error(), nil
	}
	return image + ", says a TPM by " + maker, nil
}
