package textfile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/cluster/text"
)

// ErrNoSSHKey says that a text is no public SSH key.
var ErrNoSSHKey = errors.New("is not a public SSH key")

// ReadSSHKey returns a public key as a line of authorized_keys. It converts the format of RFC 4716, which PuTTYgen saves.
// It refuses anything else, which may be a secret and would otherwise be sent to a node.
func ReadSSHKey(path string) ([]byte, error) {
	content, err := Read(path, Small)
	if err != nil {
		return nil, err
	}
	defer clear(content)
	if secret := SecretInFile(content); secret != "" {
		return nil, fmt.Errorf("%s has %s; give the public one, whose file usually ends in .pub", path, secret)
	}
	line, err := ConvertSSHKeys(string(content))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line)); err != nil {
		return nil, fmt.Errorf("%s %w: it must be a line such as ssh-ed25519 AAAA…", path, ErrNoSSHKey)
	}

	line = strings.ToValidUTF8(line, "?") // the key has been parsed, so only comments are changed
	return []byte(strings.TrimSpace(line)), nil
}

const ssh2Begin = "---- BEGIN SSH2 PUBLIC KEY ----"

var ssh2Key = text.NewPattern(`(?s)` + ssh2Begin + `(.*?)(?:---- END SSH2 PUBLIC KEY ----|$)`)

// ConvertSSHKeys turns each public key of RFC 4716 in a text into a line of authorized_keys, and keeps what is around it.
func ConvertSSHKeys(s string) (converted string, err error) {
	converted = ssh2Key.ReplaceAllStringFunc(strings.ReplaceAll(s, "\r\n", "\n"), func(block string) string {
		var encoded strings.Builder
		for line := range strings.Lines(strings.ReplaceAll(ssh2Key.FindStringSubmatch(block)[1], "\\\n", "")) {
			if !strings.Contains(line, ":") { // a header
				encoded.WriteString(strings.TrimSpace(line))
			}
		}
		blob, _ := base64.StdEncoding.DecodeString(encoded.String()) // then it is no key
		key, damaged := ssh.ParsePublicKey(blob)
		if damaged != nil {
			err = errors.New("it begins as an SSH2 public key, but the key is damaged; save it again")
			return ""
		}
		return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
	})
	return converted, err
}
