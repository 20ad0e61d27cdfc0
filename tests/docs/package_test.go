//go:build packaged

package docs

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// installedManual has the files of /usr/share/doc/strongroom, by their paths in it.
type installedManual map[string]string

func unpackManual(t *testing.T) installedManual {
	t.Helper()
	deb, dir := os.Getenv("STRONGROOM_PACKAGE"), t.TempDir()
	if deb == "" {
		t.Fatal("STRONGROOM_PACKAGE has to name the package's file; `make smoke` builds it and runs this test")
	}
	if said, err := exec.CommandContext(t.Context(), "dpkg-deb", "--extract", deb, dir).CombinedOutput(); err != nil {
		t.Fatalf("unpacking %s: %v: %s", deb, err, said)
	}
	folder, installed := os.DirFS(filepath.Join(dir, "usr/share/doc/strongroom")), installedManual{}
	err := fs.WalkDir(folder, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(folder, name)
		installed[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return installed
}

func (m installedManual) prose(page string) string { return codeBlock.ReplaceAllString(m[page], "") }

// checkCitation does what a reader does: it opens the cited name at the top, finds the heading, and follows the link below it.
func (m installedManual) checkCitation(t *testing.T, cited citation) {
	t.Helper()
	source := findPage(t, cited.page)
	page := strings.TrimPrefix(source, manual+"/")
	switch {
	case m[cited.page] == "":
		t.Errorf("the package has no %s", cited.page)
	case m[page] != read(t, source):
		t.Errorf("the package's %s isn't %s", page, source)
	case cited.title != "" && !slices.Contains(matches(heading, m.prose(page)), cited.title):
		t.Errorf("the package's %s has no heading %q", page, cited.title)
	case page != cited.page:
		below, want := m[cited.page], page+"#"
		if cited.title != "" {
			_, below, _ = strings.Cut(below, "# "+cited.title+"\n")
			want += anchor(cited.title)
		}
		if links := matches(link, below); len(links) == 0 || !strings.HasPrefix(links[0], want) {
			t.Errorf("the package's %s doesn't lead from %q to %s", cited.page, cited.title, want)
		}
	}
}

func (m installedManual) checkLinks(t *testing.T, page string) {
	t.Helper()
	for _, to := range matches(link, m.prose(page)) {
		if strings.Contains(to, "://") {
			continue
		}
		target, fragment, hasFragment := resolveLink(page, to)
		if m[target] == "" || hasFragment && !hasAnchor(m.prose(target), fragment) {
			t.Errorf("the package's %s links to %s, which the package doesn't have", page, to)
		}
	}
}

func TestPackagedManual(t *testing.T) {
	installed := unpackManual(t)
	t.Run("resolves all that a message can cite", func(t *testing.T) {
		for _, page := range manualPages(t) {
			for _, title := range matches(heading, prose(t, page)) {
				installed.checkCitation(t, citation{page: path.Base(page), title: title})
			}
		}
	})
	t.Run("has each page as HTML, with the search", func(t *testing.T) {
		want := []string{"index.html", "static/manual.css", "static/index.js", "static/rank.js", "static/search.js"}
		for _, page := range manualPages(t) {
			if name := strings.TrimPrefix(page, manual+"/"); name != "manual.md" {
				want = append(want, strings.TrimSuffix(name, ".md")+".html")
			}
		}
		for _, name := range want {
			if installed["html/"+name] == "" {
				t.Errorf("the package has no html/%s", name)
			}
		}
	})
	t.Run("has no dead link", func(t *testing.T) {
		for name := range installed {
			if path.Ext(name) == ".md" {
				installed.checkLinks(t, name)
			}
		}
	})
}
