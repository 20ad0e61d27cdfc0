package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// configFiles says how to learn the keys of each kind of file: one command prints an example, and another reads a file.
var configFiles = []struct{ name, example, reader string }{
	{"node", "strongroom config example", "strongroom config check --without-module --config"},
	{"client", "strongroom connect siem example", "strongroom cluster status --client-config"}, // a connector is a client
	{"radius", "strongroom connect radius example", "strongroom connect radius --config"},
	{"lemonldap", "strongroom connect lemonldap example", "strongroom connect lemonldap --config"},
	{"siem", "strongroom connect siem example", "strongroom connect siem --config"},
}

// complaints tell the type of a key from the error about a value of another type. The first match counts.
var complaints = []struct{ words, claim string }{
	{"must be a list", "type list"},
	{"must be a duration", "type duration"},
	{"must be a whole number", "type integer"},
	{"must be true or false", "type boolean"},
	{"must be", "type string"},
	{"is needed", "type string"},
}

var exampleLine = regexp.MustCompile(`(?m)^(?:# )?(?:\[(\[?\w+\]?)\]$|(\w+) = )`)

// observeConfig gives each program a file in which every key has a date, which no key accepts. The program answers for
// each key with the type that it wants, or that it has no such key.
func observeConfig(t *testing.T, p *product, known facts) facts {
	f := facts{}
	for _, file := range configFiles {
		example, _ := p.run(t, "", file.example)
		keys := slices.Concat(exampleKeys(example), keysOf(known, file.name))
		slices.Sort(keys)
		keys = slices.Compact(keys)
		out, _ := p.run(t, "", file.reader+" "+rig.Write(t, filepath.Join(t.TempDir(), "probe.toml"), probe(keys)))
		for _, key := range keys {
			_, name, inList := strings.Cut(key, "].")
			if !inList {
				name = key
			}
			said := regexp.MustCompile(`(?m)(^ +|: )` + regexp.QuoteMeta(name) + `: .*`).FindString(out)
			for _, c := range complaints {
				if strings.Contains(said, c.words) {
					f.add(file.name+" "+key, c.claim)
					break
				}
			}
		}
	}
	p.policyKeys(t, f, known)
	return f
}

// exampleKeys lists the keys of an example, also those in comments. A key in a list of tables is "[table].key".
func exampleKeys(example string) (keys []string) {
	table := ""
	for _, m := range exampleLine.FindAllStringSubmatch(example, -1) {
		if m[1] != "" {
			table = m[1] + "."
		} else {
			keys = append(keys, table+m[2])
		}
	}
	return keys
}

func keysOf(known facts, file string) (keys []string) {
	for subject := range known {
		if key, ok := strings.CutPrefix(subject, file+" "); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

func probe(keys []string) string {
	tables := map[string]string{}
	for _, key := range keys {
		header := ""
		if table, name, inList := strings.Cut(key, "]."); inList {
			header, key = "["+table+"]]", name
		}
		tables[header] += key + " = 1979-05-27\n"
	}
	var text strings.Builder
	for _, header := range slices.Sorted(maps.Keys(tables)) {
		text.WriteString(header + "\n" + tables[header])
	}
	return text.String()
}

// policyKeys adds each setting that `strongroom policy set` accepts in a file. The file has the names of the API.
func (p *product) policyKeys(t *testing.T, f, known facts) {
	t.Helper()
	var root object
	rig.Check(t, json.Unmarshal([]byte(p.ask(t, "api GET /openapi.json").body), &root))
	settings, candidates := root.at("components").at("schemas").at("Policy").at("properties"), facts{}
	for key := range settings {
		candidates.add(key, fmt.Sprint("type ", settings.at(key)["type"]))
	}
	for _, key := range keysOf(known, "policy") {
		candidates[key] = known["policy "+key]
	}
	empty := map[string]string{"type boolean": "false", "type integer": "0", "type string": `""`, "type array": "[]"}
	credentials, err := p.rack.IssueClient(rig.Deadline(t, rig.Patience), "auditor", "", "test")
	rig.Check(t, err)
	dir := filepath.Dir(p.rack.ClientConfig(t, credentials, ""))
	for key, claims := range candidates {
		value, ok := empty[claims[0]]
		if !ok {
			value = "{}"
		}
		rig.Write(t, filepath.Join(dir, "policy.toml"), key+" = "+value+"\n")
		out, code := p.run(t, dir, "strongroom policy set "+p.tenant+" --file policy.toml --dry-run --client-config client.toml")
		if code != 0 {
			t.Logf("policy %s: %s", key, out)
			continue
		}
		f.add("policy "+key, claims...)
	}
}
