package provision

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/text"
)

// clientSettings is the configuration of a client or a connector, as far as it says how to reach the cluster.
type clientSettings struct {
	Nodes       []string
	Credentials string // the path of the folder

	path string
	text []byte // nil: there is no such file
}

func readClientSettings(path string) (*clientSettings, error) {
	s := &clientSettings{path: path}
	text, err := textfile.ReadPublic(path, textfile.Small)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	var values map[string]any
	if err == nil {
		values, err = config.ParseTOML(text)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the configuration %s: %w", path, err)
	}

	s.text = text
	nodes, _ := values["nodes"].([]any) // a value of another type is replaced
	for _, address := range nodes {
		s.Nodes = append(s.Nodes, fmt.Sprint(address))
	}
	s.Credentials, _ = values["credentials"].(string)
	if s.Credentials != "" && !filepath.IsAbs(s.Credentials) {
		s.Credentials = filepath.Join(filepath.Dir(path), s.Credentials)
	}
	return s, nil
}

// These match a setting up to the end of its value. A bracket inside quotes or a comment doesn't end the list.
var (
	nodesWithValue       = text.NewPattern(`(?m)^[ \t]*nodes[ \t]*=[ \t]*\[("[^"]*"|'[^']*'|#.*|[^\]])*\]`)
	credentialsWithValue = text.NewPattern(`(?m)^[ \t]*credentials[ \t]*=[ \t]*("[^"]*"|'[^']*')`)
)

// rewrite returns the configuration with these nodes and this folder, and all else as it was. A file that is missing or
// empty begins as the example.
func (s *clientSettings) rewrite(example string, nodes []string, folder string) ([]byte, error) {
	before := string(s.text)
	if strings.TrimSpace(before) == "" {
		before = example
	}

	text := before
	if s.Credentials == "" {
		profile := Profile{Config: s.path, Credentials: folder}
		text = putSetting(text, credentialsWithValue, strings.TrimSpace(profile.credentialsLine()))
	}
	if !slices.Equal(s.Nodes, nodes) {
		text = putSetting(text, nodesWithValue, formatNodesSetting(nodes))
	}

	if !hasSameOtherSettings(before, text) {
		return nil, fmt.Errorf("%s has nodes or credentials in a form that this command can't change, so nothing was "+
			"done. Delete these two settings, and run it again", s.path)
	}
	return []byte(text), nil
}

func formatNodesSetting(nodes []string) string {
	var quoted []string
	for _, address := range nodes {
		quoted = append(quoted, strconv.Quote(address))
	}
	return "nodes = [" + strings.Join(quoted, ", ") + "]"
}

// putSetting replaces a setting before the first table, or else adds it as the first line.
func putSetting(text string, pattern *text.Pattern, setting string) string {
	head := text
	if table := firstTable.FindStringIndex(text); table != nil {
		head = text[:table[0]]
	}

	at := pattern.FindStringIndex(head)
	if at == nil {
		return setting + "\n" + text
	}
	return text[:at[0]] + setting + text[at[1]:]
}

// hasSameOtherSettings reports whether two texts are TOML, and differ at most in nodes and credentials.
func hasSameOtherSettings(a, b string) bool {
	var parsed []map[string]any
	for _, text := range []string{a, b} {
		values, err := config.ParseTOML([]byte(text))
		if err != nil {
			return false
		}
		delete(values, "nodes")
		delete(values, "credentials")
		parsed = append(parsed, values)
	}
	return len(parsed[0])+len(parsed[1]) == 0 || reflect.DeepEqual(parsed[0], parsed[1])
}

// replaceFile writes a file that has no secret of its own. If the file exists, it keeps its owner and mode, and a copy
// of its former content stays beside it.
func replaceFile(t *term.Terminal, path string, content []byte) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return durable.WriteFile(path, content, 0o644)
	}
	if err != nil {
		return err
	}

	former, errRead := textfile.ReadBytes(path, textfile.Small)
	target, errLink := filepath.EvalSymlinks(path)
	if err := errors.Join(errRead, errLink); err != nil {
		return err
	}
	suffix, err := writeCopies(map[string][]byte{path: former})
	if err != nil {
		return err
	}

	if err := durable.WriteFile(target, content, info.Mode().Perm()); err != nil {
		return err
	}
	t.Say("the former %s is now %[1]s%s. Restart the programs that have read it", path, suffix)
	if os.Geteuid() != 0 {
		return nil
	}
	owner := platform.OwnerOf(info)
	return os.Lchown(target, int(owner.UID), int(owner.GID))
}
