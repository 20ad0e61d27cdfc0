package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/admin/provision"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
)

const operatorFile = provision.KeyFile

// loadOperatorKey finds an operator's key: nil if the folder has the certificate of another client. A key that needs a passphrase or
// a security key is looked for in ssh-agent first.
func loadOperatorKey(t *term.Terminal, dir string) (ssh.Signer, error) {
	path := filepath.Join(dir, operatorFile)
	raw, err := textfile.Read(path, textfile.Small)
	if errors.Is(err, fs.ErrNotExist) {
		public, err := readSSHPublicKey(path)
		if public == nil {
			return nil, err
		}
		return findKeyInAgent(t, public, path+".pub")
	}
	if err != nil {
		return nil, fmt.Errorf("reading the operator's key: %w", err)
	}
	defer clear(raw)
	if err := client.OwnersOnly(path); err != nil {
		return nil, err
	}
	key, err := ssh.ParsePrivateKey(raw)
	if err == nil {
		return key, nil
	}
	public, _ := readSSHPublicKey(path) // the private key may do without it
	locked, isLocked := errors.AsType[*ssh.PassphraseMissingError](err)
	if isLocked && locked.PublicKey != nil {
		public = locked.PublicKey
	}
	if public != nil {
		if key, err := findKeyInAgent(t, public, path); err == nil || isOnSecurityKey(public) {
			return key, err
		}
	}
	if bytes.HasPrefix(raw, []byte("PuTTY-User-Key-File-")) {
		return nil, fmt.Errorf("reading the operator's key: %s is a key of PuTTY; `puttygen FILE -O private-openssh -o %s` converts it", path, operatorFile)
	}
	if !isLocked {
		return nil, fmt.Errorf("reading the operator's key: %s is not an SSH private key. A security key also needs %s.pub", path, operatorFile)
	}
	passphrase, err := t.SecretOr(term.OperatorPassphraseFile, t.Secret, "Passphrase of "+path)
	if err != nil {
		return nil, err
	}
	defer passphrase.Destroy()
	if key, err = ssh.ParsePrivateKeyWithPassphrase(raw, passphrase.Reveal()); err != nil {
		return nil, fmt.Errorf("opening the operator's key: wrong passphrase for %s. "+
			"If it is forgotten, see `strongroom operators key --help`", path)
	}
	return key, nil
}

// readSSHPublicKey reads the file that ssh-keygen writes beside a private key; nil if there is none.
func readSSHPublicKey(path string) (ssh.PublicKey, error) {
	raw, err := textfile.ReadSSHKey(path + ".pub")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the operator's public key: %w", err)
	}
	public, _, _, _, err := ssh.ParseAuthorizedKey(raw)
	if err != nil {
		return nil, fmt.Errorf("reading the operator's public key: %s.pub must have a line such as ssh-ed25519 AAAA…", path)
	}
	return public, nil
}

func isOnSecurityKey(public ssh.PublicKey) bool { return strings.HasPrefix(public.Type(), "sk-") }

// findKeyInAgent finds a key in ssh-agent. path names it in messages.
func findKeyInAgent(t *term.Terminal, public ssh.PublicKey, path string) (ssh.Signer, error) {
	c, err := platform.DialSSHAgent()
	if err != nil {
		return nil, fmt.Errorf("asking ssh-agent for the key in %s: %w; start it with `%s`, and add the key with ssh-add",
			path, err, platform.StartSSHAgent)
	}
	signers, err := agent.NewClient(c).Signers()
	for _, s := range signers { // the connection stays open for the signatures
		if !bytes.Equal(s.PublicKey().Marshal(), public.Marshal()) {
			continue
		}
		if isOnSecurityKey(public) {
			return securityKey{s, t}, nil
		}
		return s, nil
	}
	_ = c.Close()
	return nil, errors.Join(err, fmt.Errorf("ssh-agent doesn't have the key in %s; add it with ssh-add", path))
}

// securityKey says when it waits for a touch. ssh-agent can't, because it has no terminal.
type securityKey struct {
	ssh.Signer
	terminal *term.Terminal
}

func (k securityKey) Sign(random io.Reader, data []byte) (*ssh.Signature, error) {
	k.terminal.Say("touch your security key")
	signature, err := k.Signer.Sign(random, data)
	if err != nil {
		return nil, fmt.Errorf("%w; plug the security key in, and touch it when it blinks", err)
	}
	return signature, nil
}
