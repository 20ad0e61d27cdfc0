package company

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/text"
)

// describeDifferences has one line for each setting in which two tables differ.
func describeDifferences(present, wanted table) (lines []string) {
	before, after := flatValues{}, flatValues{}
	before.addTable("", present)
	after.addTable("", wanted)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, key := range sortedKeys(all) {
		switch from, to := before[key], after[key]; {
		case from == to:
		case providerTemplate.MatchString(key):
			lines = append(lines, key+": changes")
		default:
			lines = append(lines, hidePasswords(fmt.Sprintf("%s: %s -> %s", key, cmp.Or(from, "none"), cmp.Or(to, "none"))))
		}
	}
	return lines
}

// A configuration that somebody has written can have a password in a URL, or a token in a request to an SMS provider.
var (
	passwordInURL    = text.NewPattern(`(://[^/\s:@"]*:)[^/\s"{]+@`)
	providerTemplate = text.NewPattern(`^providers\[.*\]\.(text|voice)\.`)
)

func hidePasswords(text string) string { return passwordInURL.ReplaceAllString(text, "$1(redacted)@") }

// flatValues has values as JSON, by keys such as oidc.clients[wiki].name.
type flatValues map[string]string

func (f flatValues) addTable(prefix string, t table) {
	for key, value := range t {
		if inner := tableAt(t, key); len(inner) > 0 {
			f.addTable(prefix+key+".", inner)
		} else if items := listAt[table](t, key); items != nil {
			f.addItems(prefix+key, items)
		} else {
			f[prefix+key] = formatValue(value)
		}
	}
}

// addItems goes by the items' names, so that a new one doesn't make all later ones differ. The list of names has their order.
func (f flatValues) addItems(key string, items []table) {
	var names []string
	for i, item := range items {
		name := cmp.Or(stringAt(item, "id"), stringAt(item, "name"), stringAt(item, "service"))
		if name == "" || slices.Contains(names, name) {
			name += "#" + strconv.Itoa(i+1)
		}
		names = append(names, name)
		f.addTable(key+"["+name+"].", item)
	}
	f[key] = formatValue(names)
}

func formatValue(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if encoder.Encode(value) != nil {
		return fmt.Sprint(value) // TOML has nan
	}
	return strings.TrimSpace(text.String())
}
