package config

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
)

// DefaultPath is where the services look for the configuration.
const DefaultPath = "/etc/strongroom/strongroom.toml"

// Load reads the file and checks it: syntax, keys, values, and the files that it names. The error lists everything that
// is wrong, one problem a line.
func Load(path string) (*Config, error) { return loadAndCheck(path, (*Config).Validate) }

func loadAndCheck(path string, validate func(*Config) error) (*Config, error) {
	c, err := readNodeFile(path, validate)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(validate(c), c.CheckFiles()); err != nil {
		return nil, &Error{Path: path, Problems: flattenErrors(err)}
	}
	return c, nil
}

// Read reads the file and checks its syntax and keys only.
func Read(path string) (*Config, error) { return readNodeFile(path, (*Config).Validate) }

func readNodeFile(path string, validate func(*Config) error) (*Config, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("finding the configuration: %w", err)
	}
	table, err := parseFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w. This command is for a node's own machine; on the image, use the console. On a new node, "+
			"`strongroom setup` writes the file, and `strongroom config example` prints one to start from", err)
	}
	if err != nil {
		return nil, err
	}
	c := Defaults()
	c.path, c.credentials = path, os.Getenv("CREDENTIALS_DIRECTORY")
	fields, values := c.fieldsByKey(), flattenTable("", table)
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(values)) {
		field, known := fields[key]
		if table, ok := values[key].(map[string]any); ok && len(table) == 0 && isSection(key) {
			continue
		}
		if key == "module.so_pin_file" {
			file, _ := values[key].(string)
			if !filepath.IsAbs(file) { // it may be the PIN itself
				file = "that it names"
			}
			problems = append(problems, fmt.Errorf("%s: the security officer's PIN must not be on a disk. "+
				"First write it down, and keep it offline. Delete the file %v, and this line. "+
				"Type the PIN when `strongroom ceremony` asks for it", key, file))
			continue
		}
		if !known {
			problems = append(problems, Unknown(key, maps.Keys(fields)))
			continue
		}
		if err := setField(field, values[key]); err != nil && strings.HasSuffix(key, "_file") {
			problems = append(problems, fmt.Errorf("%s: %w, the name of a file", key, err)) // the value may be the secret itself
		} else if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w, not %v", key, err, values[key]))
		}
	}
	if len(problems) > 0 {
		// Check the values too, so that one run shows everything.
		problems = append(problems, flattenErrors(validate(&c))...)
		return nil, &Error{Path: path, Problems: problems}
	}
	return &c, nil
}

func parseFile(path string) (map[string]any, error) {
	var table map[string]any
	content, err := textfile.ReadPublic(path, textfile.Small)
	if err == nil {
		table, err = ParseTOML(content)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the configuration %s: %w", path, err)
	}
	return table, nil
}

// flattenTable returns the values of nested tables by their full keys, such as module.path. An empty table is a value.
func flattenTable(prefix string, table map[string]any) map[string]any {
	values := map[string]any{}
	for key, value := range table {
		if inner, _ := value.(map[string]any); len(inner) > 0 {
			maps.Copy(values, flattenTable(prefix+key+".", inner))
		} else {
			values[prefix+key] = value
		}
	}
	return values
}

// resolvePath resolves a path that a file names, and that is relative to this file.
func resolvePath(file, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(file), path)
}

// Error is everything that is wrong with a file.
type Error struct {
	Path     string
	Problems []error
}

func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "the configuration %s has %s:", e.Path, pluralise(len(e.Problems), "problem"))
	for _, p := range e.Problems {
		b.WriteString("\n  " + p.Error())
	}
	return b.String()
}

func pluralise(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Keys lists every key of the file, sorted.
func Keys() []string {
	return slices.Sorted(maps.Keys((&Config{}).fieldsByKey()))
}

func isSection(name string) bool {
	return slices.ContainsFunc(Keys(), func(key string) bool { return strings.HasPrefix(key, name+".") })
}

func (c *Config) fieldsByKey() map[string]reflect.Value {
	found := make(map[string]reflect.Value)
	root := reflect.ValueOf(c).Elem()
	for i := range root.NumField() {
		section := root.Type().Field(i).Tag.Get("toml")
		if section == "" {
			continue
		}
		for j := range root.Field(i).NumField() {
			found[section+"."+root.Field(i).Type().Field(j).Tag.Get("toml")] = root.Field(i).Field(j)
		}
	}
	return found
}

func flattenErrors(err error) []error {
	if err == nil {
		return nil
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var all []error
		for _, e := range joined.Unwrap() {
			all = append(all, flattenErrors(e)...)
		}
		return all
	}
	return []error{err}
}
