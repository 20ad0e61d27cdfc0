package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

var exampleLine = regexp.MustCompile(`^(?:# )?([a-z0-9_]+) = `)

// Text writes a configuration as the example with other values, so that the file has all comments. It has the tables that are
// named, or all. Only texts and switches can differ from their defaults.
func (c *Config) Text(tables ...string) []byte {
	defaults := Defaults()
	values, usual := c.fieldsByKey(), defaults.fieldsByKey()
	var text []byte
	table := ""
	for line := range strings.Lines(Example) {
		if strings.HasPrefix(line, "[") {
			table = strings.Trim(line, "[]\n")
		}
		if found := exampleLine.FindStringSubmatch(line); found != nil {
			key := table + "." + found[1]
			if line = "# " + strings.TrimPrefix(line, "# "); !reflect.DeepEqual(values[key].Interface(), usual[key].Interface()) {
				line = fmt.Sprintf("%s = %#v\n", found[1], values[key].Interface())
			}
		}
		if tables == nil || slices.Contains(tables, table) {
			text = append(text, line...)
		}
	}
	return text
}
