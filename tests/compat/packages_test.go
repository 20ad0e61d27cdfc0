//go:build e2e

package compat

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/txtar"

	"strongroom.internal/tests/rig"
)

// packages are Go packages by import path.
type packages map[string]*types.Package

// loadPackages reads the types of the packages that users import. The importer finds their dependencies.
func loadPackages(t *testing.T, root string) (packages, types.Importer) {
	t.Helper()
	listing := goCommand(t, root, "list", "-buildvcs=false", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.DepOnly}}\t{{.Export}}",
		"./api/client", "./api/wire", "./api/device")
	files, ours := map[string]string{}, packages{}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	for line := range strings.Lines(listing) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		path, isDependency := fields[0], fields[1] == "true"
		files[path] = fields[2]
		if !isDependency {
			var err error
			ours[path], err = compiled.Import(path)
			rig.Check(t, err)
		}
	}
	return ours, compiled
}

// baseline type-checks the declarations of a release. It takes all other packages from today's build.
type baseline struct {
	sources map[string]string
	checked packages
	others  types.Importer
}

func (b *baseline) Import(path string) (*types.Package, error) {
	text, ours := b.sources[path]
	if !ours {
		return b.others.Import(path)
	}
	if p := b.checked[path]; p != nil {
		return p, nil
	}
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, path, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	p, err := (&types.Config{Importer: b, IgnoreFuncBodies: true}).Check(path, set, []*ast.File{file}, nil)
	if err == nil {
		b.checked[path] = p
	}
	return p, err
}

// tolerated matches what apidiff calls incompatible and the promise allows: a struct that gains a slice or a map, and a
// number that changes, such as a limit.
var tolerated = regexp.MustCompile(`: old is comparable, new is not$|: value changed from -?\d`)

// packageBreaks lists the incompatible changes between the declarations of a release and today's packages.
func packageBreaks(archive string, now packages, others types.Importer) (found []string) {
	b := &baseline{map[string]string{}, packages{}, others}
	for _, file := range txtar.Parse([]byte(archive)).Files {
		b.sources[file.Name] = string(file.Data)
	}
	for _, path := range slices.Sorted(maps.Keys(b.sources)) {
		old, err := b.Import(path)
		switch {
		case now[path] == nil:
			found = append(found, path+": removed")
		case err != nil:
			found = append(found, fmt.Sprintf("%s: its old declarations no longer compile: %v", path, err))
		default:
			for _, change := range apidiff.Changes(old, now[path]).Changes {
				if !change.Compatible && !tolerated.MatchString(change.Message) {
					found = append(found, path+": "+change.Message)
				}
			}
		}
	}
	return found
}

func TestPackagesBreakOnlyWhenAProgramWould(t *testing.T) {
	const old = `package p
		const Level, Word, Half = 3, "accepted", 0.5
		type Config struct { Name string; base; secret int }
		type base struct { Port int }
		func (base) Close() {}
		type Store interface { Get() }
		type Sealed interface { Kind() int; apply(base) }
		type Set[K comparable] map[K]bool
		func (s Set[K]) Has(K) bool
		type Options = Config
		func Open(c Config, more ...string) error`
	compile := func(text string) packages {
		b := &baseline{sources: map[string]string{"p": text}, checked: packages{}}
		_, err := b.Import("p")
		rig.Check(t, err)
		return b.checked
	}
	archive := declarations(compile(old))
	for _, c := range []struct{ from, to, want string }{
		{"secret int", "More []string", ""},
		{"= 3", "= 4", ""},
		{"apply(base)", "run(); Name()", ""},
		{"func Open", "func New()\nfunc Open", ""},
		{"func Open", "func open", "p: Open: removed"},
		{"c Config,", "c *Config,", "p: Open: changed from"},
		{"Name string", "Name []byte", "p: Config.Name: changed from string to []byte"},
		{"Port int", "", "p: Config.Port: removed"},
		{"Has(K)", "has(K)", "Has: removed"},
		{"Get()", "Get(); Put()", "p: Store.Put: added"},
		{"accepted", "ok", "p: Word: value changed"},
	} {
		got := strings.Join(packageBreaks(archive, compile(strings.Replace(old, c.from, c.to, 1)), nil), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s becomes %s: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
	if got := packageBreaks(archive, packages{}, nil); !slices.Equal(got, []string{"p: removed"}) {
		t.Errorf("without the package: got %q", got)
	}
}
