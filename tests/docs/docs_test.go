// Package docs checks that the Markdown files, and the messages that refer to them, point at things that exist.
package docs

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// manual is the folder that the package ships.
const manual = "appliance/docs"

var repository = os.DirFS("../..")

// sources lists the repository's files and folders, without what builds and runs leave behind. It doesn't ask git, so
// that it also works in an unpacked archive.
var sources = sync.OnceValues(func() (all []string, err error) {
	err = fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (slices.Contains([]string{".git", "bin", "run"}, name) || d.Name() == "node_modules") {
			return fs.SkipDir
		}
		all = append(all, name)
		return err
	})
	return all, err
})

// files lists the sources whose names end with suffix.
func files(t *testing.T, suffix string) []string {
	t.Helper()
	all, err := sources()
	all = slices.DeleteFunc(slices.Clone(all), func(name string) bool { return !strings.HasSuffix(name, suffix) })
	if err != nil || len(all) == 0 {
		t.Fatalf("listing the files *%s: found %d, %v", suffix, len(all), err)
	}
	return all
}

func isInManual(name string) bool { return strings.HasPrefix(name, manual+"/") }

// manualPages lists the pages in all folders of the manual.
func manualPages(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(files(t, ".md"), func(page string) bool { return !isInManual(page) })
}

// findPage returns the path of the manual's page with this file name. If there is none, the path doesn't exist.
func findPage(t *testing.T, name string) string {
	t.Helper()
	for _, page := range manualPages(t) {
		if path.Base(page) == name {
			return page
		}
	}
	return path.Join(manual, name)
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(repository, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func exists(name string) bool {
	_, err := fs.Stat(repository, name)
	return err == nil
}

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// prose is a page without its code blocks.
func prose(t *testing.T, page string) string {
	t.Helper()
	return codeBlock.ReplaceAllString(read(t, page), "")
}

// matches returns the first group of each match.
func matches(pattern *regexp.Regexp, text string) (groups []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	return groups
}

// anchor is what GitHub makes of a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

func hasAnchor(prose, fragment string) bool {
	return slices.ContainsFunc(matches(heading, prose), func(h string) bool { return anchor(h) == fragment })
}

// resolveLink returns the file and the fragment to which a relative link on a page leads.
func resolveLink(page, to string) (target, fragment string, hasFragment bool) {
	file, fragment, hasFragment := strings.Cut(to, "#")
	if file == "" {
		return page, fragment, hasFragment
	}
	return path.Join(path.Dir(page), file), fragment, hasFragment
}

func TestLinksResolve(t *testing.T) {
	for _, page := range files(t, ".md") {
		for _, to := range matches(link, prose(t, page)) {
			if strings.Contains(to, "://") {
				continue
			}
			target, fragment, hasFragment := resolveLink(page, to)
			switch {
			case !exists(target):
				t.Errorf("%s links to %s, which doesn't exist", page, to)
			case isInManual(page) && !isInManual(target):
				t.Errorf("%s links to %s, which the package doesn't ship", page, to)
			case hasFragment && !hasAnchor(prose(t, target), fragment):
				t.Errorf("%s links to %s, and %s has no such heading", page, to, target)
			}
		}
	}
}

func TestIndexHasEveryPage(t *testing.T) {
	index := path.Join(manual, "manual.md")
	linked := matches(link, prose(t, index))
	for _, page := range manualPages(t) {
		isExempt := page == index || path.Base(page) == "CHANGELOG.md"
		if !isExempt && !slices.Contains(linked, strings.TrimPrefix(page, manual+"/")) {
			t.Errorf("%s doesn't link to %s", index, page)
		}
	}
}

// Messages and tests name a page without its folder.
func TestPageNamesAreUnique(t *testing.T) {
	for _, page := range manualPages(t) {
		if first := findPage(t, path.Base(page)); first != page {
			t.Errorf("%s has the same name as %s", page, first)
		}
	}
}

func TestCitedTestsExist(t *testing.T) {
	declaration, citation := regexp.MustCompile(`(?m)^func (Test\w+)\(`), regexp.MustCompile(`\b(Test[A-Z]\w+)`)
	declared := map[string]bool{}
	for _, file := range files(t, "_test.go") {
		for _, name := range matches(declaration, read(t, file)) {
			declared[name] = true
		}
	}
	for _, page := range files(t, ".md") {
		for _, name := range matches(citation, prose(t, page)) {
			if !declared[name] {
				t.Errorf("%s cites %s, which doesn't exist", page, name)
			}
		}
	}
}

// TestCitedFilesExist looks at code spans that name a source file, or begin with a top-level folder. A page may leave out
// the beginning of a path, and use * in it.
func TestCitedFilesExist(t *testing.T) {
	citation := regexp.MustCompile(`^([\w*/.-]+\.(go|md|txtar|hex)|(\.ci|api|appliance|cluster|firmware-sim|hsm|tests)/[\w*/.-]+)$`)
	all := files(t, "")
	for _, page := range files(t, ".md") {
		for _, cited := range matches(codeSpan, prose(t, page)) {
			if !citation.MatchString(cited) {
				continue
			}
			pattern := strings.ReplaceAll(regexp.QuoteMeta(path.Clean(cited)), `\*`, `[^/]*`)
			if !slices.ContainsFunc(all, regexp.MustCompile(`(^|/)`+pattern+`$`).MatchString) {
				t.Errorf("%s cites %s, which doesn't exist", page, cited)
			}
		}
	}
}

func TestREADMEIsShort(t *testing.T) {
	const limit = 100
	if lines := strings.Count(read(t, "README.md"), "\n"); lines > limit {
		t.Errorf("README.md has %d lines, and may have %d: move a topic into the manual", lines, limit)
	}
}
