package term

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/hsm"
)

// SecretFile is the name of a file in Terminal.SecretsDir.
type SecretFile string

// The files of Terminal.SecretsDir. unattended.md lists them.
const (
	OperatorPassphraseFile SecretFile = "operator-passphrase"
	SafePassphraseFile     SecretFile = "safe-passphrase" // also the PIN of an HSM's security officer
	NewSafePassphraseFile  SecretFile = "new-safe-passphrase"
	StateKeyFile           SecretFile = "state-key" // further ones end in -2, -3 and so on
	UserPINFile            SecretFile = "user-pin"
	PairingCodeFile        SecretFile = "pairing-code"
)

// ReadSecretFile returns nil if there is no SecretsDir, or it lacks the file.
func (t *Terminal) ReadSecretFile(name SecretFile) (*hsm.Secret, error) {
	if t.SecretsDir == "" {
		return nil, nil
	}
	if _, err := os.Stat(t.SecretsDir); err != nil {
		return nil, fmt.Errorf("--secrets-dir: %w", err)
	}

	path := filepath.Join(t.SecretsDir, string(name))
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return config.ReadSecret(path, "the secret", 1, maxSecret)
}

// SecretOr reads a secret from its file. If there is none, it calls ask, such as Secret or PIN, with the prompt.
func (t *Terminal) SecretOr(name SecretFile, ask func(prompt string) (*hsm.Secret, error), prompt string) (*hsm.Secret, error) {
	secret, err := t.ReadSecretFile(name)
	if secret != nil || err != nil {
		return secret, err
	}

	secret, err = ask(prompt)
	if err != nil && t.SecretsDir != "" {
		err = fmt.Errorf("%w, and %s has no file %s", err, t.SecretsDir, name)
	}
	return secret, err
}

// NewPassphraseOr is SecretOr for NewPassphrase.
func (t *Terminal) NewPassphraseOr(name SecretFile, prompt string) (*hsm.Secret, error) {
	passphrase, err := t.SecretOr(name, t.NewPassphrase, prompt)
	if err == nil && len(passphrase.Reveal()) < minPassphrase {
		passphrase.Destroy()
		return nil, fmt.Errorf("%s: a passphrase needs at least %d characters", name, minPassphrase)
	}
	return passphrase, err
}

// ShowPrivately shows a secret on the terminal itself, and never on Err, which may go to a log. It uses the alternate
// screen, which has no scrollback, and clears that when whileShown returns.
func (t *Terminal) ShowPrivately(text string, whileShown func() error) error {
	screen, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("opening the terminal: %w", err)
	}
	defer screen.Close()

	const enter, leave = "\x1b[?1049h\x1b[H", "\x1b[2J\x1b[?1049l"
	if _, err := fmt.Fprintf(screen, "%s\n%s\n", enter, text); err != nil {
		return err
	}
	defer fmt.Fprintln(screen, leave)
	return whileShown()
}
