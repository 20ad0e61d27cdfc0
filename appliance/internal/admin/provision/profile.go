package provision

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
)

// Profile is where an operator's commands find their key and their cluster.
type Profile struct {
	Config      string // client.toml, which needn't exist
	Credentials string // the folder of the key
}

// KeyFile is an operator's SSH key in the folder of their credentials; with .pub, only its public half.
const KeyFile = "operator"

// MakeKey writes a new SSH key, and keeps a copy of an old one. Without a passphrase, it is in clear.
func (p Profile) MakeKey(passphrase *hsm.Secret) error {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	var private *pem.Block
	if passphrase == nil {
		private, err = ssh.MarshalPrivateKey(key, "")
	} else {
		private, err = ssh.MarshalPrivateKeyWithPassphrase(key, "", passphrase.Reveal())
	}
	if err != nil {
		return err
	}
	public, err := ssh.NewPublicKey(key.Public())
	if err != nil {
		return err
	}
	path := filepath.Join(p.Credentials, KeyFile)
	if err := os.MkdirAll(p.Credentials, 0o700); err != nil {
		return err
	}
	if err := copyFormerKey(path); err != nil {
		return err
	}
	if err := durable.WriteFile(path, pem.EncodeToMemory(private), 0o600); err != nil {
		return err
	}
	return durable.WriteFile(path+".pub", ssh.MarshalAuthorizedKey(public), 0o644)
}

// copyFormerKey keeps both halves of a key that is about to be replaced. It may still have to sign for its successor.
func copyFormerKey(path string) error {
	contents := map[string][]byte{}
	for _, half := range []string{path, path + ".pub"} {
		content, err := textfile.Read(half, textfile.Small)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		contents[half] = content
	}

	_, err := writeCopies(contents)
	return err
}

// CreateConfig writes a client.toml that names only the credentials, unless there is one.
func (p Profile) CreateConfig() error {
	if _, err := os.Stat(p.Config); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(p.Config), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(p.Config, []byte(p.credentialsLine()), 0o600)
}

func (p Profile) credentialsLine() string {
	folder, err := filepath.Abs(p.Credentials)
	if err != nil {
		folder = p.Credentials
	}
	switch home, _ := filepath.Abs(filepath.Dir(p.Config)); home {
	case folder:
		folder = "."
	case filepath.Dir(folder):
		folder = filepath.Base(folder)
	}
	return "credentials = " + strconv.Quote(folder) + "\n"
}

var (
	// connectionSetting matches `nodes` and `credentials` with their values. A bracket inside quotes or a comment doesn't end the list.
	connectionSetting = text.NewPattern(`(?m)^[ \t]*(nodes[ \t]*=[ \t]*\[("[^"]*"|'[^']*'|#.*|[^\]])*\]|credentials[ \t]*=).*\n?`)
	nodesSetting      = text.NewPattern(`(?m)^[ \t]*nodes[ \t]*=`)
	firstTable        = text.NewPattern(`(?m)^[ \t]*\[[a-z]`)
)

// replaceConnection returns a client.toml with other nodes and credentials, and all else as it was.
func (p Profile) replaceConnection(config []byte, nodes []string) []byte {
	tables := len(config)
	if at := firstTable.FindIndex(config); at != nil {
		tables = at[0]
	}
	head := formatNodesSetting(nodes) + "\n" + p.credentialsLine()
	return bytes.Join([][]byte{[]byte(head), connectionSetting.ReplaceAll(config[:tables], nil), config[tables:]}, nil)
}

// formerSuffix ends the names of the files that were those of another cluster.
const formerSuffix = ".former"

// writeCopies writes the former contents of files beside them, and returns the end of the copies' names. It numbers the
// copies, so that none replaces an earlier one. A content is nil if its file is missing.
func writeCopies(contents map[string][]byte) (suffix string, err error) {
	paths, suffix := slices.Sorted(maps.Keys(contents)), formerSuffix
	isTaken := func(path string) bool {
		_, err := os.Lstat(path + suffix)
		return err == nil
	}
	for number := 2; slices.ContainsFunc(paths, isTaken); number++ {
		suffix = fmt.Sprint(formerSuffix, "-", number)
	}

	for _, path := range listExisting(contents) {
		if err := durable.WriteFile(path+suffix, contents[path], 0o600); err != nil {
			return "", err
		}
	}
	return suffix, nil
}

func listExisting(contents map[string][]byte) (paths []string) {
	paths = slices.Sorted(maps.Keys(contents))
	return slices.DeleteFunc(paths, func(path string) bool { return contents[path] == nil })
}

// keepCopies copies the files with which an operator has reached other nodes.
func keepCopies(t *term.Terminal, contents map[string][]byte) error {
	suffix, err := writeCopies(contents)
	if err != nil {
		return err
	}

	paths := strings.Join(listExisting(contents), " and ")
	t.Say("your commands reached other nodes until now. The copies of %s end in %s", paths, suffix)
	return nil
}

// saveConnection has later commands reach a cluster. It keeps a copy of what named other nodes.
func (p Profile) saveConnection(t *term.Terminal, nodes []string, authority []byte) error {
	if err := p.CreateConfig(); err != nil {
		return err
	}
	config, err := textfile.Read(p.Config, textfile.Small)
	if err != nil {
		return err
	}
	path := filepath.Join(p.Credentials, client.AuthorityFile)
	old, err := textfile.Read(path, textfile.Small)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	next := p.replaceConnection(config, nodes)
	isNewAuthority := !bytes.Contains(old, bytes.TrimSpace(authority))
	if old != nil && isNewAuthority || nodesSetting.Match(config) && !bytes.Equal(next, config) {
		if err := keepCopies(t, map[string][]byte{p.Config: config, path: old}); err != nil {
			return err
		}
	}

	if isNewAuthority {
		if err := durable.WriteFile(path, authority, 0o644); err != nil {
			return err
		}
	}
	if err := durable.WriteFile(p.Config, next, 0o600); err != nil {
		return fmt.Errorf("writing the client's configuration: %w", err)
	}
	return nil
}
