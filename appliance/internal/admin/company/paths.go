package company

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// A setting that is a path names one of three things:
//
//   - a secret, by a plain name such as vpn.secret. It is only on the servers, and apply puts it there.
//   - an attachment: a public file beside the company's file, which apply copies.
//   - anything else on the server, such as a TLS key, or whatever has an absolute path. Apply leaves that alone.
var (
	pathKey       = text.NewPattern(`(^|_)(file|dir|credentials)$|^syslog_(authority|certificate|key)$`)
	secretKey     = text.NewPattern(`(secret|password|^key|^token|^token_keys|^service_account)_file$`)
	secretName    = text.NewPattern(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,100}\.(secret|password|pem|json)$`)
	attachmentKey = text.NewPattern(`^((ca|logo|keys|log_policy)_file|texts_dir|syslog_authority)$`)
	// freePlace matches the settings whose keys an SMS provider chooses.
	freePlace = text.NewPattern(`: (form|headers): `)
)

func (s setting) isSecret() bool {
	return secretKey.MatchString(s.key) && secretName.MatchString(s.value)
}

func (s setting) isAttachment() bool {
	return attachmentKey.MatchString(s.key) && !filepath.IsAbs(s.value)
}

func listPaths(settings table) []setting {
	return slices.DeleteFunc(listSettings(settings, ""), func(s setting) bool { return !pathKey.MatchString(s.key) || freePlace.MatchString(s.place) })
}

// listSecrets has each file once.
func listSecrets(settings table) (secrets []setting) {
	for _, s := range listPaths(settings) {
		if s.isSecret() && !slices.ContainsFunc(secrets, func(other setting) bool { return other.value == s.value }) {
			secrets = append(secrets, s)
		}
	}
	return secrets
}

func resolvePath(folder, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(folder, path)
}

// withShortPaths returns a copy in which two spellings of a path are equal.
func withShortPaths(settings table, folder string) table {
	settings = mergeTables(settings)
	for _, s := range listPaths(settings) {
		s.set(strings.TrimPrefix(resolvePath(folder, s.value), folder+"/"))
	}
	return settings
}

// attachments has the content of public files, by their paths in a server's folder.
type attachments map[string][]byte

// maxAttachments bounds those of one connector together, in bytes.
const maxAttachments = 4 * textfile.Small

// attach reads the file or the folder of a setting, and renames it after its content. So another version replaces nothing that a
// running connector uses, and changes the configuration.
func (a attachments) attach(s setting, baseFolder string) error {
	path, err := filepath.Abs(resolvePath(baseFolder, s.value))
	if err != nil {
		return err
	}
	members, err := listMembers(s, path)
	if err != nil {
		return err
	}
	contents, sum, size := attachments{}, sha256.New(), 0
	for _, content := range a {
		size += len(content)
	}
	for _, member := range members {
		content, err := textfile.ReadBytes(filepath.Join(path, member), textfile.Small)
		if err != nil {
			return err
		}
		if secret := textfile.SecretInFile(content); secret != "" {
			return fmt.Errorf("%s has %s, and everybody on the servers could read it; "+
				"name a file without that secret", path, secret)
		}
		if size += len(content); size > maxAttachments {
			return fmt.Errorf("the files of one connector can have at most %d MiB together", maxAttachments>>20)
		}
		contents[member] = content
		fmt.Fprintf(sum, "%s%s", member, content)
	}
	kind, _, _ := strings.Cut(s.key, "_")
	name := fmt.Sprintf("%s-%x", kind, sum.Sum(nil)[:4])
	if kind == "ca" || kind == "syslog" {
		name += ".crt"
	}
	for member, content := range contents {
		a[filepath.Join(name, member)] = content
	}
	s.set(name)
	return nil
}

// listMembers returns the names in a folder of texts. A file has one member without a name.
func listMembers(s setting, path string) (members []string, err error) {
	if s.key != "texts_dir" {
		return []string{""}, nil
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if !entry.IsDir() && !strings.HasPrefix(entry.Name(), ".") {
			members = append(members, entry.Name())
		}
	}
	if err == nil && members == nil {
		err = fmt.Errorf("%s is empty; it must have files such as de.toml", path)
	}
	return members, err
}
