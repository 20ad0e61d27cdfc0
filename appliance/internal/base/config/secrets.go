package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
)

// MaxPIN bounds a PIN in bytes.
const MaxPIN = 255

// CheckFiles checks the files that the configuration names, and reports everything that is wrong, joined. It reads no
// PIN.
func (c *Config) CheckFiles() error {
	var p problems
	type file struct {
		key, path, what string
		right           func(fs.FileMode) bool
	}
	files := []file{
		{"module.path", c.Module.Path, "a file", fs.FileMode.IsRegular},
		{"module.softhsm2_conf", c.Module.SoftHSM2Conf, "a file", fs.FileMode.IsRegular},
	}
	if c.Module.Kind == TPM {
		files = []file{{"module.path", c.Module.Path, "a TPM, such as /dev/tpmrm0", func(m fs.FileMode) bool {
			return m&(fs.ModeDevice|fs.ModeSocket) != 0 // a socket: a TPM in software
		}}}
		if _, err := c.ApprovalKey(); c.Module.ApprovalKey != "" && err != nil {
			p.add("module.approval_key: %w", err)
		}
	}
	if c.SoftwareState != "" {
		files = nil
		if err := c.checkSoftwareState(); err != nil {
			p.add("module.path: %w", err)
		}
	}
	for _, f := range files {
		if f.path == "" || c.Module.Socket != "" && os.Geteuid() != 0 { // the node's sandbox hides the module
			continue
		}
		if info, err := os.Stat(f.path); err != nil {
			p.add("%s: %v", f.key, err)
		} else if !f.right(info.Mode()) {
			p.add("%s: %s is not %s", f.key, f.path, f.what)
		}
	}
	for _, f := range c.moduleSecretFiles() {
		if c.Module.Socket != "" { // only the module's user reads them
			break
		}
		info, err := os.Stat(f.path)
		if err == nil {
			err = checkOwnerOnly(f.path, info)
		}
		if err != nil {
			p.add("%s: %w", f.key, textfile.HideSecretAsPath(err))
		}
	}
	if _, err := os.Stat(filepath.Join(c.credentials, "so-pin")); c.credentials != "" && err == nil {
		p.add("the systemd credential so-pin: the security officer's PIN must not be on a disk. Delete the credential, and " +
			"its line in the unit. Type the PIN when `strongroom ceremony` asks for it")
	}
	if info, err := os.Stat(c.Node.DataDir); err == nil && !info.IsDir() {
		p.add("node.data_dir: %s is not a directory", c.Node.DataDir)
	}
	return errors.Join(p...)
}

// CheckSecretEncodings finds a PIN or an owner password in an encoding that the module's process would refuse. That
// process may have read its files long ago. It tries no PIN, and skips the files that this user can't read.
func (c *Config) CheckSecretEncodings() error {
	var p problems
	for _, f := range c.moduleSecretFiles() {
		raw, err := textfile.ReadBytes(f.path, textfile.Small)
		if err != nil {
			continue
		}

		content, err := text.Decode(raw)
		if err != nil {
			p.add("%s: %s: %w", f.key, f.path, err)
		}
		clear(content)
	}
	return errors.Join(p...)
}

// The user and the socket of the module's service in the package.
const (
	ModuleUser   = "strongroom-module"
	ModuleSocket = "/run/strongroom-module/socket"
)

// CheckService finds what the service can't use, though root can. The service is the owner of the data directory.
func (c *Config) CheckService() error {
	dir, err := os.Stat(c.Node.DataDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	if dir.Mode().Perm()&0o700 != 0o700 || platform.CheckAccess(c.Node.DataDir, platform.Write) != nil {
		return fmt.Errorf("node.data_dir: the service can't write to %s; check its owner, its mode, and how it is mounted", c.Node.DataDir)
	}
	service := ownerUID(dir)
	if err := c.checkBackupFilesFor(service); err != nil {
		return err
	}
	if c.Module.Socket != "" {
		service = c.moduleUserID()
	}
	if service == "" {
		return nil
	}
	for _, f := range c.moduleSecretFiles() {
		info, err := os.Stat(f.path)
		if err != nil {
			return fmt.Errorf("%s: %w", f.key, textfile.HideSecretAsPath(err))
		}
		if service != "0" && service != ownerUID(info) && !isCredentialWithACL(f.path, info) {
			return fmt.Errorf("%s: the service (user %s) can't read it, because it belongs to user %s; run `chown %[2]s %[4]s`",
				f.key, service, ownerUID(info), f.path)
		}
	}
	return nil
}

// secretFile is a file with a secret, and the setting that names it.
type secretFile struct{ key, path string }

// moduleSecretFiles lists the configured secrets that the module's process reads.
func (c *Config) moduleSecretFiles() []secretFile {
	all := []secretFile{{"module.pin_file", c.pinFilePath()}, {"module.owner_password_file", c.Module.OwnerPasswordFile}}
	return slices.DeleteFunc(all, func(f secretFile) bool { return f.path == "" })
}

// moduleUserID is the id of the user of a module that has a service of its own; empty if it isn't known.
func (c *Config) moduleUserID() string {
	if socket, err := os.Stat(c.Module.Socket); err == nil {
		return ownerUID(socket)
	}
	if u, err := user.Lookup(ModuleUser); err == nil && c.Module.Socket == ModuleSocket {
		return u.Uid
	}
	return ""
}

func ownerUID(info fs.FileInfo) string { return fmt.Sprint(platform.OwnerOf(info).UID) }

// ErrPINFile is in each error of Config.PIN. The module hasn't seen a PIN then.
var ErrPINFile = errors.New("module.pin_file")

// PIN reads the user PIN. The caller destroys it.
func (c *Config) PIN() (*hsm.Secret, error) {
	pin, err := c.unsealPIN()
	if pin == nil && err == nil {
		pin, err = ReadSecret(c.pinFilePath(), "the PIN", 1, MaxPIN)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPINFile, err)
	}
	return pin, nil
}

// FindPINFileInClear returns module.pin_file if that has a PIN that isn't sealed. It goes by the file's size, because a
// node may not read the file, and a sealed PIN is longer than any PIN. An error means that it can't tell.
func (c *Config) FindPINFileInClear() (string, error) {
	const maxLineEnd = 2
	// systemd unseals a credential into a folder that only the module's service can enter.
	isCredential := strings.HasPrefix(c.Module.PINFile, "/run/credentials/")

	info, err := os.Stat(c.Module.PINFile)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist) && !isCredential:
		return "", err
	case err != nil || info.Size() > MaxPIN+maxLineEnd:
		return "", nil
	}
	return c.Module.PINFile, nil
}

// ReadSecret reads a secret from a file of one line of least to most bytes, which nobody but its owner may read; what
// is its name in a message. No message quotes the content.
func ReadSecret(path, what string, least, most int) (*hsm.Secret, error) {
	return modeCheck(checkOwnerOnly).readSecret(path, what, least, most)
}

// ReadConnectorSecret is ReadSecret for connectors. It also takes the mode 0440, because a container that isn't root reads a mounted
// secret through its group.
func ReadConnectorSecret(path, what string, least, most int) (*hsm.Secret, error) {
	return modeCheck(checkOwnerOnlyOrMounted).readSecret(path, what, least, most)
}

// modeCheck refuses a file that too many users can read.
type modeCheck func(path string, info fs.FileInfo) error

func (check modeCheck) readSecret(path, what string, least, most int) (*hsm.Secret, error) {
	f, err := openSecret(path, check)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	secret, err := textfile.ReadSecret(f, path, most)
	if errors.Is(err, textfile.ErrNotOneLine) || err == nil && len(secret) < least {
		clear(secret)
		return nil, fmt.Errorf("%s must hold one line of %d to %d bytes, %s", path, least, most, what)
	}
	if err != nil {
		return nil, err
	}
	return hsm.NewSecret(secret), nil
}

// ReadSecretText is ReadSecret for a text of several lines. The caller checks that what it uses is valid UTF-8.
func ReadSecretText(path string) (*hsm.Secret, error) {
	f, err := openSecret(path, checkOwnerOnly)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := textfile.ReadText(f, path, textfile.Small)
	if err != nil {
		return nil, err
	}
	return hsm.NewSecret(content), nil
}

// openSecret checks the file that it has open, so that nobody can change it in between.
func openSecret(path string, check modeCheck) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, textfile.HideSecretAsPath(err)
	}
	info, err := f.Stat()
	if err == nil {
		err = check(path, info)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func checkOwnerOnlyOrMounted(path string, info fs.FileInfo) error {
	if info.Mode() == 0o440 {
		return nil
	}
	return checkOwnerOnly(path, info)
}

// checkOwnerOnly refuses a secret that others can read.
func checkOwnerOnly(path string, info fs.FileInfo) error {
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a file", path)
	}
	if isCredentialWithACL(path, info) {
		return nil
	}
	return platform.CheckPrivate(path, info)
}

// isCredentialWithACL recognises a credential as systemd 254 and later write it: it belongs to root, and an ACL lets
// the service's user read it. The mode shows that ACL's mask in the group's place.
func isCredentialWithACL(path string, info fs.FileInfo) bool {
	dir, owner := filepath.Dir(path), platform.OwnerOf(info)
	// Commands such as restore read the service's credential too, and don't have the variable.
	isCredential := dir == os.Getenv("CREDENTIALS_DIRECTORY") || filepath.Dir(dir) == "/run/credentials"
	return isCredential && info.Mode() == 0o440 && owner.UID == 0 && owner.GID == 0
}
