package machine

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// Changes returns lines for the JSON fields in which two records differ, sorted by field name.
func Changes(was, next any) []string {
	old, now := flattenJSON(was), flattenJSON(next)
	var lines []string
	all := maps.Clone(old)
	maps.Copy(all, now)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if from, to := old[name], now[name]; from != to {
			lines = append(lines, fmt.Sprintf("%s: %s -> %s", name, orNone(from), orNone(to)))
		}
	}
	return lines
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

// flattenJSON maps the path of each field of a record to its value, as JSON in printable ASCII.
func flattenJSON(record any) map[string]string {
	flat := map[string]string{}
	var add func(path string, raw json.RawMessage)
	add = func(path string, raw json.RawMessage) {
		var object map[string]json.RawMessage
		if len(raw) == 0 || raw[0] != '{' || json.Unmarshal(raw, &object) != nil {
			flat[path] = escapeNonASCII(string(raw))
			return
		}
		for name, value := range object {
			if path != "" {
				name = path + "." + name
			}
			add(name, value)
		}
	}
	add("", json.RawMessage(jsonString(record)))
	return flat
}

// escapeNonASCII writes everything but printable ASCII as an escape.
func escapeNonASCII(s string) string {
	b := make([]byte, 0, len(s))
	for _, r := range s {
		switch {
		case r >= ' ' && r <= '~':
			b = append(b, byte(r))
		case r < 0x10000:
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = fmt.Appendf(b, `\U%08x`, r)
		}
	}
	return string(b)
}

// quoteASCII quotes a name for a text that is signed.
func quoteASCII(s string) string { return strconv.QuoteToASCII(s) }
