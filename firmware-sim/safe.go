package firmwaresim

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"strongroom.internal/cluster/durable"
)

// makeSafe makes the token that can pass the wrapping keys on.
func (r *Rack) makeSafe(ctx context.Context) error {
	err := r.Safe.createEmpty(ctx)
	if err == nil && r.usesPairing { // `cluster create` makes the rest
		return os.WriteFile(r.Safe.SOPINFile(), []byte(rand.Text()+"\n"), 0o600)
	}
	if err == nil && r.hardware == TPM {
		err = r.Safe.makeApprovalKey()
	}
	if err != nil {
		return err
	}
	return r.Safe.writeTOML(r.Safe.moduleConfig())
}

// ensureSafe makes the safe of a rack that was made before there was one. There, each node's token can pass the wrapping
// key on, so a copy of one is a safe. Only virtual hardware can be copied.
func (r *Rack) ensureSafe() error {
	if r.usesPairing {
		return nil
	}
	if _, err := os.Stat(r.Safe.ConfigFile()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	first := r.Chassis[0].Token
	r.printProgress("copying the token of %s: the copy is the safe", r.Chassis[0].slot)
	if err := errors.Join(os.RemoveAll(r.Safe.dir), os.CopyFS(r.Safe.path(tokenDir), os.DirFS(first.path(tokenDir)))); err != nil {
		return err
	}
	for from, to := range map[string]string{first.PINFile(): r.Safe.PINFile(), first.SOPINFile(): r.Safe.SOPINFile()} {
		pin, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(to, pin, 0o600)
		}
		if err != nil {
			return err
		}
	}
	copied := Token{dir: r.Safe.dir, label: first.label}
	return errors.Join(copied.writeSoftHSMConf(), copied.writeTOML(copied.moduleConfig()))
}

// approvalKeyFile is the file of the key that says to which TPMs the keys of the cluster may go. Nodes have only its public
// half.
func (c Token) approvalKeyFile() string { return c.path("approval") }

// copyApprovalKey gives a chassis with a TPM the public half, which init and join need.
func (c *Chassis) copyApprovalKey() error {
	if c.chip == nil {
		return nil
	}
	public, err := os.ReadFile(c.rack.Safe.approvalKeyFile() + ".pub")
	if err != nil {
		return err
	}
	return os.WriteFile(c.approvalKeyFile()+".pub", public, 0o644)
}

// copySafeRecords copies the two files that a restore on the last node reads from the safe's folder. The safe stays away.
func (r *Rack) copySafeRecords(fromDir, toDir string) error {
	for _, name := range []string{filepath.Base(r.Safe.ConfigFile()), "operators.json"} {
		content, err := os.ReadFile(filepath.Join(fromDir, name))
		if err == nil {
			err = durable.WriteFile(filepath.Join(toDir, name), content, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// makeApprovalKey makes the approval key, as ssh-keygen does.
func (c Token) makeApprovalKey() error {
	passphrase := rand.Text()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(c.SOPINFile(), []byte(passphrase+"\n"), 0o600),
		writeSSHKeyPair(c.approvalKeyFile(), key, passphrase))
}
