package connect

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
)

var update = flag.Bool("update", false, "write reference.md anew")

const referencePath = "../../docs/reference/reference.md"

const referenceIntroduction = `# Reference of all settings
<!-- Generated from the comments of the settings' structs by "go generate ./appliance/internal/connect". Don't edit it. -->

Look up the type, default, limits and meaning of each setting here. All files are TOML. Nodes and connectors read theirs at the start,
and reject unknown keys. In the files of clients and connectors, paths are relative to the file. A key such as ´ldap.urls´ is ´urls´ in
the table ´[ldap]´, and ´clients[].service´ is ´service´ in each table ´[[clients]]´. A required key of an optional table is needed only
with that table.
`

// referenceSections has the settings of each kind of file, with their defaults.
var referenceSections = []struct {
	title, connector, text string
	settings               any
}{
	{"Node", "", "´strongroom config example´ prints a file to start from. See [install.md](install.md).", config.Defaults()},
	{"Client", "", "Commands read this file from ´--client-config´, and their flags can replace it. See [clients.md](clients.md).", ClientFile{}},
	{"Policy", "", "´strongroom policy set´ changes these for a tenant. An absent setting, or 0, has the default. See [tenants.md](tenants.md).", wire.Policy{}},
	{"Company", "", "´strongroom connect example´ prints a file to start from. See [company.md](company.md).", CompanySettings{}},
	{"Agent", "agent", "It needs the key of a verifier, an enroller or a front-end.", agentSettings{}},
	{"RADIUS", "radius", "It needs the key of a verifier.", radiusSettings{}},
	{"Portal", "portal", "It needs the key of a front-end.", portalSettings{}},
	{"Help desk", "helpdesk", "It needs [two keys](helpdesk-setup.md): a help desk's and a verifier's.", helpdeskSettings{}},
	{"privacyIDEA", "privacyidea", "It needs the key of a verifier.", privacyIDEASettings{}},
	{"LemonLDAP::NG", "lemonldap", "It needs the key of a verifier.", lemonLDAPSettings{}},
	{"Directory", "directory", "It needs the key of an enroller. See also [directory-sync.md](directory-sync.md).", directorySettings{}},
	{"SMS", "sms", "It needs no key.", smsSettings{}},
	{"SIEM", "siem", "It needs the key of an auditor.", siemSettings{}},
}

func TestReferenceIsCurrent(t *testing.T) {
	page := &referencePage{t: t, comments: readFieldComments(t, ".", "../base/config", "../../../api/wire")}
	page.WriteString(referenceIntroduction)
	for _, section := range referenceSections {
		fmt.Fprintf(page, "\n## %s\n", section.title)
		if section.connector != "" {
			fmt.Fprintf(page, "´strongroom connect %s example´ prints a file to start from. See [%[1]s.md](%[1]s.md). ", section.connector)
		}
		fmt.Fprintf(page, "%s\n\n| setting | type | default | limits | meaning |\n|---|---|---|---|---|\n", section.text)
		page.writeTable("", "", reflect.ValueOf(section.settings))
	}
	want := addFoldersToLinks(t, strings.ReplaceAll(page.String(), "´", "`"))
	examples, _ := filepath.Glob("*.example.toml") // the pattern is right
	for _, example := range examples {
		if name := strings.TrimSuffix(example, ".example.toml"); !strings.Contains(want, "connect "+name+" example") {
			t.Errorf("the connector %s is missing in referenceSections", name)
		}
	}
	if *update {
		if err := os.WriteFile(referencePath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(referencePath); err != nil || string(got) != want {
		t.Errorf("reference.md is stale: run `go generate ./appliance/internal/connect` (error: %v)", err)
	}
}

// addFoldersToLinks turns each link to a page's bare name into a link from the reference's folder.
func addFoldersToLinks(t *testing.T, text string) string {
	docs := path.Dir(path.Dir(referencePath))
	pages, err := fs.Glob(os.DirFS(docs), "*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		text = strings.ReplaceAll(text, "]("+path.Base(page), "](../"+page)
	}
	return text
}

// readFieldComments returns the comment of each struct field, by a name such as "config.Config.Node.ID".
func readFieldComments(t *testing.T, folders ...string) map[string]string {
	comments := map[string]string{}
	var addFields func(owner string, definition ast.Expr)
	addFields = func(owner string, definition ast.Expr) {
		if table, ok := definition.(*ast.StructType); ok {
			for _, field := range table.Fields.List {
				for _, name := range field.Names {
					comments[owner+"."+name.Name] = strings.Join(strings.Fields(field.Doc.Text()), " ")
					addFields(owner+"."+name.Name, field.Type)
				}
			}
		}
	}
	for _, folder := range folders {
		names, _ := filepath.Glob(filepath.Join(folder, "*.go")) // the pattern is right
		for _, name := range names {
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(file) {
				if spec, ok := node.(*ast.TypeSpec); ok {
					addFields(file.Name.Name+"."+spec.Name.Name, spec.Type)
				}
			}
		}
	}
	return comments
}

type referencePage struct {
	strings.Builder
	t        *testing.T
	comments map[string]string
}

// writeTable writes a row for each setting of a struct. owner names the struct if its type has no name.
func (p *referencePage) writeTable(keyPrefix, owner string, table reflect.Value) {
	if table.Type().Name() != "" {
		owner = path.Base(table.Type().PkgPath()) + "." + table.Type().Name()
	}
	for i := range table.NumField() {
		field, value := table.Type().Field(i), table.Field(i)
		key, _, _ := strings.Cut(cmp.Or(field.Tag.Get("toml"), field.Tag.Get("json")), ",")
		name := owner + "." + field.Name
		switch kind := field.Type.Kind(); {
		case field.Anonymous:
			p.writeTable(keyPrefix, name, value)
		case key == "", api.IsStepUpSetting(key):
		case kind == reflect.Struct && field.Type != reflect.TypeFor[time.Time](): // a node's table only groups its settings
			p.writeTable(keyPrefix+key+".", name, value)
		default:
			p.writeRow(keyPrefix+key, p.comments[name], field, value)
			if kind == reflect.Slice {
				key += "[]"
			}
			if (kind == reflect.Slice || kind == reflect.Pointer) && field.Type.Elem().Kind() == reflect.Struct {
				p.writeTable(keyPrefix+key+".", name, reflect.Zero(field.Type.Elem()))
			}
		}
	}
}

// settingComment splits a comment into the meaning, and the optional sentences that end it.
var settingComment = regexp.MustCompile(`^(.*?)(?: Default: (.*?)\.)?(?: Limits: (.*?)\.)?( Required\.)?$`)

func (p *referencePage) writeRow(key, comment string, field reflect.StructField, value reflect.Value) {
	parts := settingComment.FindStringSubmatch(comment)
	meaning, defaultText, limits := parts[1], cmp.Or(parts[2], describeDefault(field, value)), cmp.Or(parts[3], describeLimits(field.Tag))
	if meaning == "" {
		p.t.Errorf("the setting %s has no description: give the field %s a comment", key, field.Name)
	}
	if parts[4] != "" {
		defaultText = "**required**"
	}
	fmt.Fprintf(p, "| ´%s´ | %s | %s | %s | %s |\n", key, describeType(field), defaultText, limits, meaning)
}

func describeDefault(field reflect.StructField, value reflect.Value) string {
	switch {
	case field.Tag.Get("default") != "":
		return field.Tag.Get("default")
	case value.Kind() == reflect.Bool || value.Kind() == reflect.Int:
		return fmt.Sprint(value)
	case value.IsZero():
		return "none"
	case field.Type == reflect.TypeFor[time.Duration]():
		return "´" + strings.Replace(fmt.Sprint(value), "h0m0s", "h", 1) + "´"
	}
	return fmt.Sprintf("´%v´", value)
}

// describeLimits reads the tags of the API's types.
func describeLimits(tag reflect.StructTag) string {
	switch {
	case tag.Get("maximum") != "":
		return tag.Get("minimum") + " to " + tag.Get("maximum")
	case tag.Get("maxLength") != "":
		return "up to " + tag.Get("maxLength") + " characters"
	case tag.Get("maxItems") != "":
		return "up to " + tag.Get("maxItems")
	}
	return ""
}

func describeType(field reflect.StructField) string {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if _, isPath := field.Tag.Lookup("path"); isPath {
		return "path"
	}
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Duration]():
		return "duration"
	case t == reflect.TypeFor[time.Time]():
		return "time"
	case t == reflect.TypeFor[config.Table]():
		return "table"
	case kind == reflect.Slice && t.Elem().Kind() != reflect.String:
		return "list of tables"
	case kind == reflect.Slice:
		return "list of strings"
	case kind == reflect.Map:
		return "table of " + describeType(reflect.StructField{Type: t.Elem()}) + "s"
	}
	return map[reflect.Kind]string{reflect.String: "string", reflect.Int: "integer", reflect.Bool: "boolean", reflect.Struct: "table"}[t.Kind()]
}
