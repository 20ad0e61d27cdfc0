package safe

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
)

// The files in the folder of a safe that this package has made. Without ConfigFile, the others mean nothing.
const (
	ConfigFile      = "safe.toml"
	approvalKeyFile = "approval"
	softwareState   = "state"
)

// NewFiles names what MakeTPMFolder can write beside the configuration.
func NewFiles() []string { return []string{approvalKeyFile, approvalKeyFile + ".pub", softwareState} }

// FindConfig returns the path of a safe's configuration. People may name that file, or its folder, which needn't exist yet.
func FindConfig(named string) string {
	info, err := os.Stat(named)
	if named == "" || err == nil && !info.IsDir() || err != nil && strings.HasSuffix(named, ".toml") {
		return named
	}
	return filepath.Join(named, ConfigFile)
}

// besideConfig returns the path of a file in the safe's folder.
func (s *Safe) besideConfig(name string) string { return filepath.Join(filepath.Dir(s.Path), name) }

// NewTPM describes a TPM that becomes a safe.
type NewTPM struct {
	Device string // empty: a safe in software
	// OwnerPasswordFile has the password of the TPM's owner hierarchy; empty: it has none.
	OwnerPasswordFile string
	// ApprovalKey is the private key of an existing cluster, with its public half beside it. Empty: a new one is made.
	ApprovalKey string
}

// MakeTPMFolder writes the folder of a new safe. It replaces no file. The safe has no keys yet.
func (s *Safe) MakeTPMFolder(ctx context.Context, n NewTPM) error {
	if n.Device == "" {
		if err := s.checkCanHandOutStateKey(); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(s.Path), 0o700); err != nil {
		return fmt.Errorf("making the safe's folder: %w", err)
	}
	if err := s.checkFolderIsOwn(); err != nil {
		return err
	}
	if err := s.provideApprovalKey(n.ApprovalKey); err != nil {
		return fmt.Errorf("writing the approval key: %w", err)
	}
	kind, path := config.TPM, n.Device
	if n.Device == "" {
		kind, path = config.SoftwareTPM, softwareState
		if err := s.makeSoftwareState(ctx); err != nil {
			return err
		}
	}
	text := fmt.Sprintf("[module]\nkind = %q\npath = %q\napproval_key = %q\n", kind, path, approvalKeyFile+".pub")
	if n.OwnerPasswordFile != "" {
		file, err := filepath.Abs(n.OwnerPasswordFile)
		if err != nil {
			return err
		}
		text += fmt.Sprintf("owner_password_file = %q\n", file)
	}
	return durable.WriteFile(s.Path, []byte(text), 0o600)
}

// checkFolderIsOwn refuses a folder in which something else has the name of one of the safe's files.
func (s *Safe) checkFolderIsOwn() error {
	if _, err := textfile.ReadSSHKey(s.besideConfig(approvalKeyFile + ".pub")); err == nil {
		return nil
	}
	for _, name := range NewFiles() {
		if _, err := os.Lstat(s.besideConfig(name)); err == nil {
			return fmt.Errorf("%s is not part of a safe: give the safe a new folder", s.besideConfig(name))
		}
	}
	return nil
}

// provideApprovalKey keeps a key that is in the folder already: a person or an interrupted command has put it there.
func (s *Safe) provideApprovalKey(existing string) error {
	path := s.besideConfig(approvalKeyFile)
	if _, err := os.Stat(path); err == nil {
		s.Say("keeping the approval key %s", path)
		return nil
	}
	if existing != "" {
		return errors.Join(copyFile(existing+".pub", path+".pub"), copyFile(existing, path))
	}
	s.callHolder()
	s.Say("choose the passphrase of the safe. Restores and most ceremonies need it, and nobody can reset it")
	var err error
	if s.pin, err = s.NewPassphraseOr(term.SafePassphraseFile, "New passphrase of the safe"); err != nil {
		return err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	private, err := ssh.MarshalPrivateKeyWithPassphrase(key, "", s.pin.Reveal())
	if err != nil {
		return err
	}
	public, err := ssh.NewPublicKey(key.Public())
	if err != nil {
		return err
	}
	if err := durable.WriteFile(path+".pub", ssh.MarshalAuthorizedKey(public), 0o644); err != nil {
		return err
	}
	return durable.WriteFile(path, pem.EncodeToMemory(private), 0o600)
}

func copyFile(from, to string) error {
	content, err := textfile.Read(from, textfile.Small)
	if err != nil {
		return err
	}
	return durable.WriteFile(to, content, 0o600)
}

// makeSoftwareState leaves the TPM running, and hands its key out.
func (s *Safe) makeSoftwareState(ctx context.Context) (err error) {
	dir := s.besideConfig(softwareState)
	if _, err := os.Stat(dir); err == nil { // it may be a safe that has lost its configuration, so it stays
		kept := dir + "-" + strings.ToLower(rand.Text()[:6])
		s.Say("moving an earlier state to %s", kept)
		if err := durable.Rename(dir, kept); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	key := newStateKey()
	if s.software, err = startSoftwareTPM(ctx, dir, []byte(key)); err != nil {
		_ = os.Remove(dir) // only if it is empty
		return err
	}
	return s.handOutStateKey(key)
}
