//go:build e2e

package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/tests/rig"
)

// observeProblems reads the problem types from the source, because the OpenAPI document doesn't list them. Each is a
// literal with a name and a status, in any file under api.
func observeProblems(t *testing.T, p *product, _ facts) facts {
	f := facts{}
	for _, path := range p.sources {
		if !strings.HasPrefix(path, filepath.Join(p.root, "api")+"/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		rig.Check(t, err)
		for node := range ast.Preorder(file) {
			literal, ok := node.(*ast.CompositeLit)
			if !ok {
				continue
			}
			fields := map[string]string{}
			for _, element := range literal.Elts {
				if pair, ok := element.(*ast.KeyValueExpr); ok {
					fields[types.ExprString(pair.Key)] = strings.Trim(types.ExprString(pair.Value), `"`)
				}
			}
			if fields["name"] != "" && fields["status"] != "" {
				f.add("problem "+fields["name"], "status "+fields["status"])
			}
		}
	}
	return f
}

func observeTypeScript(t *testing.T, p *product, _ facts) facts {
	return exportsOf(func(module string) string { return read(t, p.root, "api/typescript/src", module+".ts") }, "index")
}

var (
	tsComment     = regexp.MustCompile(`(?ms)^\s*(//.*?$|/\*.*?\*/)`)
	tsReexport    = regexp.MustCompile(`(?m)^export (?:type )?\{([^}]*)\} from "\./(.+)\.js"`)
	tsDeclaration = regexp.MustCompile(`(?m)^export (?:async )?(function|class|interface|type|const|enum) (\w+)(?:.*\{\n((?:(?: .*)?\n)*)\})?`)
	tsField       = regexp.MustCompile(`(?m)^  (?:readonly )?(\w+)(\??): (.*);$`)
	tsProperty    = regexp.MustCompile(`[(,] ?readonly (\w+): ([^,)]+)`)
)

// exportsOf reads what a TypeScript module exports. It relies on the usual formatting, so that the test needs no compiler.
// Programs write the exported interfaces, so a field without a question mark is a demand.
func exportsOf(text func(module string) string, module string) facts {
	f, code := facts{}, tsComment.ReplaceAllString(text(module), "")
	for _, m := range tsDeclaration.FindAllStringSubmatch(code, -1) {
		kind, name, body := m[1], "export "+m[2], m[3]
		f.add(name, "kind "+kind)
		switch kind {
		case "interface":
			for _, field := range tsField.FindAllStringSubmatch(body, -1) {
				for alternative := range strings.SplitSeq(field[3], " | ") {
					f.add(name+"."+field[1], "type "+alternative)
				}
				if field[2] == "" {
					f.add(name, "requires "+field[1])
				}
			}
		case "class":
			for _, property := range tsProperty.FindAllStringSubmatch(body, -1) {
				f.add(name+"."+property[1], "type "+strings.ReplaceAll(property[2], " | ", " or "))
			}
		}
	}
	for _, m := range tsReexport.FindAllStringSubmatch(code, -1) {
		other := exportsOf(text, m[2])
		for item := range strings.SplitSeq(strings.Trim(m[1], ", \n"), ",") {
			words := strings.Fields(strings.TrimPrefix(strings.TrimSpace(item), "type "))
			inner, outer := "export "+words[0], "export "+words[len(words)-1]
			for subject, claims := range other {
				if subject == inner || partOf(subject, inner) {
					f.add(outer+strings.TrimPrefix(subject, inner), claims...)
				}
			}
		}
	}
	return f
}

func TestTypeScriptExportsAreThoseOfTheIndex(t *testing.T) {
	modules := map[string]string{
		"index": "export { type Inner as Options } from \"./other.js\";\n/*\nexport const old = 1;\n*/\n" +
			"export function connect() {\n  return 1;\n}\nfunction private() {}\n",
		"other": "export interface Inner {\n  /** Text. */\n  nodes: string[];\n\n  timeout?: number;\n}\nexport class Hidden {}\n",
	}
	const want = `export Options | kind interface | requires nodes
export Options.nodes | type string[]
export Options.timeout | type number
export connect | kind function
`
	if diff := cmp.Diff(want, exportsOf(func(m string) string { return modules[m] }, "index").String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
