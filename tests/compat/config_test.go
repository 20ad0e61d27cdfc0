//go:build e2e

package compat

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/tests/rig"
)

// configFile says how to learn the keys of one kind of file: one command prints an example, and another reads a file.
//
// A key is written as its path, with dots. A list of tables is in brackets: "oidc.[clients].id".
type configFile struct{ name, example, reader string }

// connectorsWithoutFile have no configuration of their own. PAM reads that of a client.
var connectorsWithoutFile = []string{"pam"}

// configFiles lists the files of the node, of a client, and of every connector that the program offers.
func (p *product) configFiles(t *testing.T) []configFile {
	t.Helper()
	files := []configFile{
		{"node", "strongroom config example", "strongroom config check --without-module --config"},
		{"client", "strongroom connect siem example", "strongroom cluster status --client-config"}, // a connector is a client
	}
	help, _ := p.run(t, "", "strongroom connect --help")
	_, commands, found := strings.Cut(help, "\nConnectors:\n")
	if !found {
		t.Fatalf("strongroom connect --help lists no connectors:\n%s", help)
	}
	commands, _, _ = strings.Cut(commands, "\n\n")
	for _, m := range helpCommand.FindAllStringSubmatch(commands, -1) {
		if command := "strongroom connect " + m[1]; !slices.Contains(connectorsWithoutFile, m[1]) {
			files = append(files, configFile{m[1], command + " example", command + " --config"})
		}
	}
	return files
}

// complaints tell the type of a key from the error about a value of another type. The first match counts.
var complaints = []struct{ words, claim string }{
	{"must be a list", "type list"},
	{"must be a table", "type table"},
	{`such as ["`, "type list"},
	{"must be a duration", "type duration"},
	{"must be a whole number", "type integer"},
	{"must be true or false", "type boolean"},
	{"must be", "type string"},
	{"is needed", "type string"},
}

// observeConfig asks the program for the type of each key in an example, in a baseline, or in the program's own lists of keys.
// It fails for a connector whose keys it can't learn. Otherwise, the next baseline would lack them.
func observeConfig(t *testing.T, p *product, known facts) facts {
	f := facts{}
	for _, file := range p.configFiles(t) {
		example, code := p.run(t, "", file.example)
		advertised := exampleKeys(example)
		if code != 0 || len(advertised) == 0 {
			t.Errorf("`%s` shows no keys, so they can't be probed. Give the connector an example, or add it to connectorsWithoutFile:\n%s",
				file.example, example)
			continue
		}
		probe := &configProbe{product: p, file: file, dir: t.TempDir(), types: map[string]string{}}
		listed := probe.listKeys(t, "")
		probe.probeKeys(t, slices.Concat(advertised, listed, keysOf(known, file.name)))
		for key, claim := range probe.types {
			if claim != "" {
				f.add(file.name+" "+key, claim)
			}
		}
		if file.name == "client" { // it has only some keys of its example
			continue
		}
		for _, key := range slices.Concat(advertised, probe.listed) {
			if probe.types[key] == "" {
				t.Errorf("%s %s: can't be probed, because the program doesn't name its type. For a value of another type, "+
					`it has to say "KEY: must be ..."`, file.name, key)
			}
		}
	}
	p.policyKeys(t, f, known)
	return f
}

// configProbe learns the keys of one kind of file from the program's complaints.
type configProbe struct {
	*product
	file   configFile
	dir    string
	types  map[string]string // the claim for each key that was probed; empty if the program has named no type
	listed []string          // the keys that the program has listed itself
}

// probeKeys gives the program one file for each key, with a date as its value, which no key accepts. It goes on with the keys of
// each table that it finds.
func (c *configProbe) probeKeys(t *testing.T, keys []string) {
	t.Helper()
	for _, key := range keys {
		if _, done := c.types[key]; done {
			continue
		}
		said := strings.Join(complaintsAbout(key).FindAllString(c.readWithDate(t, key), -1), "\n")
		c.types[key] = claimIn(said)
		switch table, name := splitKey(key); {
		case strings.Contains(said, "must be a list of tables"):
			c.probeKeys(t, c.listKeys(t, table+"["+name+"]."))
		case strings.Contains(said, "must be a table"):
			c.probeKeys(t, c.listKeys(t, key+"."))
		}
	}
}

var keyList = regexp.MustCompile(`"unknown_key": no such key; there are \[(.*)\]`)

// listKeys returns the keys that the program offers in the place of an unknown one. The table is empty, or ends with a dot.
func (c *configProbe) listKeys(t *testing.T, table string) (keys []string) {
	t.Helper()
	if m := keyList.FindStringSubmatch(c.readWithDate(t, table+"unknown_key")); m != nil {
		for name := range strings.FieldsSeq(m[1]) {
			keys = append(keys, table+name)
		}
	}
	c.listed = append(c.listed, keys...)
	return keys
}

// readWithDate returns what the program says about a file that has only this key.
func (c *configProbe) readWithDate(t *testing.T, key string) string {
	t.Helper()
	out, _ := c.run(t, "", c.file.reader+" "+rig.Write(t, filepath.Join(c.dir, "probe.toml"), assignDate(key)+"\n"))
	if _, name := splitKey(key); name != "unknown_key" && strings.Contains(out, `"`+name+`": no such key`) {
		return "" // other complaints may still name the key
	}
	return out
}

// splitKey splits after the last dot.
func splitKey(key string) (table, name string) {
	at := strings.LastIndex(key, ".") + 1
	return key[:at], key[at:]
}

// assignDate writes a key and a date as one line of TOML.
func assignDate(key string) string {
	table, rest, isNested := strings.Cut(key, ".")
	switch {
	case !isNested:
		return key + " = 1979-05-27"
	case strings.HasPrefix(table, "["):
		return strings.Trim(table, "[]") + " = [{ " + assignDate(rest) + " }]"
	default:
		return table + " = { " + assignDate(rest) + " }"
	}
}

// complaintsAbout matches the lines about a key, such as "node.id: ..." or "oidc: clients, number 1: id: ...". It omits the lines
// about the keys inside a table.
func complaintsAbout(key string) *regexp.Regexp {
	path := strings.NewReplacer("[", "", "].", ", number 1: ", ".", `(?:\.|: )`).Replace(key)
	return regexp.MustCompile(`(?m)^ +` + path + `: \w+ .*`)
}

func claimIn(said string) string {
	for _, c := range complaints {
		if strings.Contains(said, c.words) {
			return c.claim
		}
	}
	return ""
}

var exampleLine = regexp.MustCompile(`(?m)^(?:# )?(?:\[(\[?)([\w.]+)\]\]?$|(\w+) = )`)

// exampleKeys lists the keys of an example, also those in comments.
func exampleKeys(example string) (keys []string) {
	table, isList := "", map[string]bool{}
	for _, m := range exampleLine.FindAllStringSubmatch(example, -1) {
		if m[3] != "" {
			keys = append(keys, table+m[3])
			continue
		}
		table, isList[m[2]] = "", m[1] != ""
		names := strings.Split(m[2], ".")
		for i, name := range names {
			if isList[strings.Join(names[:i+1], ".")] {
				name = "[" + name + "]"
			}
			table += name + "."
		}
	}
	return keys
}

func TestExampleKeysFollowNestedTables(t *testing.T) {
	const example = "url = 1\n# [oidc]\n# file = 1\n[[oidc.clients]]\nid = 1\n[[providers]]\n[providers.text]\n# form = 1\n"
	want := []string{"url", "oidc.file", "oidc.[clients].id", "[providers].text.form"}
	if diff := cmp.Diff(want, exampleKeys(example)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func keysOf(known facts, file string) (keys []string) {
	for subject := range known {
		if key, ok := strings.CutPrefix(subject, file+" "); ok {
			keys = append(keys, key)
		}
	}
	return keys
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
		if strings.HasSuffix(key, "_step_ups") { // these can't be false
			value = "true"
		}
		if settings.at(key)["format"] == "date-time" {
			value = `"0001-01-01T00:00:00Z"`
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
