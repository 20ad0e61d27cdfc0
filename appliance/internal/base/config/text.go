package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"strongroom.internal/cluster/text"
)

var exampleLine = text.NewPattern(`^(?:# )?([a-z0-9_]+) = `)

// Text writes a configuration as the example with other values, so that the file has all comments. It has the tables that are
// named, or all. Only texts, lists of texts and switches can differ from their defaults.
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
				line = found[1] + " = " + formatValue(values[key].Interface()) + "\n"
			}
		}
		if tables == nil || slices.Contains(tables, table) {
			text = append(text, line...)
		}
	}
	return text
}

func formatValue(value any) string {
	if duration, isDuration := value.(time.Duration); isDuration {
		value = duration.String()
	}

	list, isList := value.([]string)
	if !isList {
		return fmt.Sprintf("%#v", value)
	}
	var items []string
	for _, item := range list {
		items = append(items, formatValue(item))
	}
	return "[" + strings.Join(items, ", ") + "]"
}
