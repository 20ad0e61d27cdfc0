package texts

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// mention is a string in a program or a template that may name texts.
type mention struct {
	file, literal string
	isID          bool     // it stands where only an id can
	names         []string // of the values that follow an id
}

// textFunctions take an id, and then names and values.
var textFunctions = []string{"Text", "Split", "NewMessage", "errorFlash", "infoFlash", "followedBy", "notePage"}

var (
	idPattern       = regexp.MustCompile(`^[a-z-]+(\.[\w-]+)*\.[\w-]*$`)
	sentencePattern = regexp.MustCompile(`^[“ ]?[A-Z][a-z’']* [a-z“]|[a-z] [a-z]+[.?!]$`)
	quotedPattern   = regexp.MustCompile(`"([^"]*)"`)
	actionPattern   = regexp.MustCompile(`(?s)\{\{.*?\}\}`)
	textCallPattern = regexp.MustCompile(`\b(?:t|split) "([^"]+)"([^}]*)`)
	markupPattern   = regexp.MustCompile(`(?s)<script.*?</script>|<[^>]*>| aria-(?:invalid|describedby)="[^"]*"`)
	labelPattern    = regexp.MustCompile(`\b(?:title|alt|aria-label|placeholder)="([^"]*)"`)
	wordPattern     = regexp.MustCompile(`[A-Za-z]{2,}`)
	// A script's id ends where its template literal has a value.
	scriptStringPattern = regexp.MustCompile("\"([\\w.-]+)\"|`([\\w.-]+)\\$")
)

// readSources returns the files that ship, by their names.
func readSources(t *testing.T, patterns ...string) map[string]string {
	t.Helper()
	sources := map[string]string{}
	for _, pattern := range patterns {
		names, _ := filepath.Glob(pattern)
		if len(names) == 0 {
			t.Fatalf("no file is named %s", pattern)
		}
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			content, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			sources[name] = string(content)
		}
	}
	return sources
}

func readTemplates(t *testing.T) map[string]string {
	return readSources(t, "../../portal/templates/*.html")
}

func readScripts(t *testing.T) map[string]string {
	return readSources(t, "../../portal/static/*.js", "../../portal/deviceapp/static/*.js", "../../portal/deviceapp/static/screens/*.js")
}

// findMentionsInGo leaves out what is for operators and programs: the log, errors, and the descriptions of OpenID Connect.
func findMentionsInGo(t *testing.T) (mentions []mention) {
	for name, source := range readSources(t, "*.go", "../letters/*.go", "../naming/credential.go", "../naming/signin.go",
		"../../portal/*.go", "../../portal/deviceapp/*.go",
		"../../portal/push/notification.go", "../../connect/sms/language.go") {
		file, err := parser.ParseFile(token.NewFileSet(), name, source, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if literal, isString := readString(node); isString {
				mentions = append(mentions, mention{file: name, literal: literal})
			}
			call, isCall := node.(*ast.CallExpr)
			if !isCall || len(call.Args) == 0 {
				return true
			}
			function := types.ExprString(call.Fun)
			if id, isString := readString(call.Args[0]); isString && slices.Contains(textFunctions, function[strings.LastIndex(function, ".")+1:]) {
				m := mention{file: name, literal: id, isID: true}
				for _, argument := range call.Args[1:] {
					valueName, _ := readString(argument)
					m.names = append(m.names, valueName)
				}
				mentions = append(mentions, m)
			}
			return !strings.Contains(strings.ToLower(function), "log.") && !slices.Contains([]string{"errors.New", "fmt.Errorf"}, function)
		})
	}
	return mentions
}

func readString(node ast.Node) (text string, isString bool) {
	literal, isLiteral := node.(*ast.BasicLit)
	if !isLiteral || literal.Kind != token.STRING {
		return "", false
	}
	text, _ = strconv.Unquote(literal.Value)
	return text, true
}

func findMentionsInTemplates(t *testing.T) (mentions []mention) {
	for name, source := range readTemplates(t) {
		for _, action := range actionPattern.FindAllString(source, -1) {
			for _, quoted := range quotedPattern.FindAllStringSubmatch(action, -1) {
				mentions = append(mentions, mention{file: name, literal: quoted[1]})
			}
			for _, call := range textCallPattern.FindAllStringSubmatch(action, -1) {
				mentions = append(mentions, mention{file: name, literal: call[1], isID: true, names: strings.Split(call[2], `"`)})
			}
		}
	}
	return mentions
}

// listTextsOf returns the ids that a string names: itself, its title, subject and body, its plural forms, or all that begin with it.
func listTextsOf(literal string) (ids []string) {
	for id := range builtIn()[english] {
		rest, hasPrefix := strings.CutPrefix(id, literal)
		isPart := slices.Contains([]string{"", ".title", ".subject", ".body"}, rest) || strings.HasPrefix(rest, pluralMark)
		if hasPrefix && (isPart || strings.HasSuffix(literal, ".")) {
			ids = append(ids, id)
		}
	}
	return ids
}

func TestEachTextThatIsNamedExistsAndGetsItsValues(t *testing.T) {
	for _, m := range append(findMentionsInGo(t), findMentionsInTemplates(t)...) {
		group, _, _ := strings.Cut(m.literal, ".")
		isFileName := slices.Contains([]string{".css", ".js", ".json", ".webmanifest"}, filepath.Ext(m.literal))
		if !m.isID && (!idPattern.MatchString(m.literal) || isFileName || len(listTextsOf(group+".")) == 0) {
			continue
		}
		ids := listTextsOf(m.literal)
		if len(ids) == 0 {
			t.Errorf("%s names %q, which en.toml lacks", m.file, m.literal)
		}
		for _, id := range ids {
			required, _ := listPlaceholders(id, builtIn()[english][id])
			for _, placeholder := range required {
				if m.isID && !slices.Contains(m.names, strings.Trim(placeholder, "{}")) {
					t.Errorf("%s gives %q no value for %s", m.file, id, placeholder)
				}
			}
		}
	}
}

func TestEachTextIsUsed(t *testing.T) {
	literals := map[string]bool{}
	for _, m := range append(findMentionsInGo(t), findMentionsInTemplates(t)...) {
		literals[m.literal] = !slices.Contains([]string{"app.", phonePrefix, formatPrefix}, m.literal) // these say too little
	}
	for _, source := range readScripts(t) {
		for _, found := range scriptStringPattern.FindAllStringSubmatch(source, -1) {
			literals["app."+found[1]+found[2]] = true
		}
	}
	unused := maps.Clone(builtIn()[english])
	for literal, counts := range literals {
		for _, id := range listTextsOf(literal) {
			if counts {
				delete(unused, id)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(unused)) {
		t.Errorf("nothing uses %q: delete it in each language", id)
	}
}

func TestNoEnglishIsLeftInTemplatesOrCode(t *testing.T) {
	for name, source := range readTemplates(t) {
		markup := actionPattern.ReplaceAllString(source, "")
		shown := markupPattern.ReplaceAllString(markup, " ")
		for _, label := range labelPattern.FindAllStringSubmatch(markup, -1) {
			shown += " " + label[1]
		}
		if words := wordPattern.FindAllString(shown, -1); len(words) > 0 {
			t.Errorf("%s has the words %q: move them to en.toml", name, words)
		}
	}
	mentions := append(findMentionsInGo(t), findMentionsInTemplates(t)...)
	for name, source := range readScripts(t) {
		for line := range strings.Lines(source) {
			if code, _, _ := strings.Cut(line, "// "); !strings.Contains(code, "/*") && !strings.HasPrefix(code, " *") {
				for _, quoted := range quotedPattern.FindAllStringSubmatch(code, -1) {
					mentions = append(mentions, mention{file: name, literal: quoted[1]})
				}
			}
		}
	}
	hiddenServices := []string{"New password", "Setting up the app (automatic)"} // no device shows them
	for _, m := range mentions {
		isHeader, isHidden := strings.Contains(m.literal, "realm="), slices.Contains(hiddenServices, m.literal)
		if sentencePattern.MatchString(m.literal) && !isHidden && !isHeader && filepath.Dir(m.file) != "." {
			t.Errorf("%s has the sentence %q: move it to en.toml", m.file, m.literal)
		}
	}
}

func TestEachTextIsTranslated(t *testing.T) {
	for _, tag := range []string{"de", "fr", "es"} {
		for id, model := range builtIn()[english] {
			text, exists := builtIn()[tag][id]
			if words := wordPattern.FindAllString(placeholderPattern.ReplaceAllString(model, ""), -1); !exists || text == model && len(words) > 1 {
				t.Errorf("%s.toml lacks a translation of %q", tag, id)
			}
		}
	}
}
