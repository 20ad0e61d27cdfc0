package config

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// Setting is a string in a configuration.
type Setting struct {
	Key   string // such as "ldap.ca_file" or "clients[2].secret_file", counted from 1
	Value string
	file  string
}

// Path returns the value as a path that is relative to the configuration.
func (s Setting) Path() string { return resolvePath(s.file, s.Value) }

// ReadSettings lists all strings of a configuration of any kind. It is empty for a file that can't be read, which Load and Decode report.
func ReadSettings(path string) []Setting {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	table, err := parseFile(path)
	if err != nil {
		return nil
	}
	return listSettings(path, "", table)
}

func listSettings(file, key string, value any) (all []Setting) {
	switch value := value.(type) {
	case string:
		return []Setting{{Key: key, Value: value, file: file}}
	case []any:
		for i, item := range value {
			all = append(all, listSettings(file, fmt.Sprintf("%s[%d]", key, i+1), item)...)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			all = append(all, listSettings(file, strings.TrimPrefix(key+"."+name, "."), value[name])...)
		}
	}
	return all
}

// secretFileKey matches the settings that name a secret of one line. A node's PIN isn't among them: only its module's
// process reads it.
var secretFileKey = text.NewPattern(`(secret|password)_file$|^(token|backup\.key|oidc\.module\.pin)_file$`)

// maxSecret is the length of the longest secret of one line, in bytes.
const maxSecret = 4096

const backslashAdvice = `between double quotes, a backslash begins an escape: use single quotes, as in 'ACME\name'`

// Warnings names the characters that can't be seen in a configuration, and in the secrets that it names. They are no errors,
// because they may be meant.
func Warnings(path string) (warnings []string) {
	for _, s := range ReadSettings(path) {
		if problem := describeInvisibleSetting(s.Value); problem != "" {
			warnings = append(warnings, s.Key+": the value "+problem)
		}
		if !secretFileKey.MatchString(s.Key) {
			continue
		}
		if problem := describeInvisibleSecret(s.Path()); problem != "" {
			warnings = append(warnings, fmt.Sprintf("%s: the secret in %s %s; remove it unless it belongs to the secret", s.Key, s.Path(), problem))
		}
	}
	return warnings
}

// PINWarning is Warnings for the file of the PIN. It is empty if all is well, and if the PIN is sealed or can't be read.
func (c *Config) PINWarning() string {
	if problem := describeInvisibleSecret(c.pinFilePath()); problem != "" {
		return fmt.Sprintf("module.pin_file: the PIN in %s %s; remove it unless it belongs to the PIN", c.pinFilePath(), problem)
	}
	return ""
}

func describeInvisibleSetting(value string) string {
	if strings.Count(value, " ") >= 2 { // prose may have several lines
		value = strings.NewReplacer("\n", "", "\t", "").Replace(value)
	}
	problem := textfile.DescribeInvisible([]byte(value))
	switch {
	case problem == "":
		return ""
	case strings.ContainsAny(value, "\b\t\n\f\r"):
		return problem + "; " + backslashAdvice
	}
	return problem + "; type it again unless that is meant"
}

func describeInvisibleSecret(path string) string {
	secret, err := ReadConnectorSecret(path, "a secret", 1, maxSecret)
	if err != nil {
		return "" // whoever needs the secret reports that
	}
	defer secret.Destroy()
	return textfile.DescribeInvisible(secret.Reveal())
}
