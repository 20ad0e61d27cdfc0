package main

import (
	"bytes"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/html"
)

var manual = os.DirFS("../../../docs")

func mustBuild(t *testing.T, source fs.FS) site {
	t.Helper()
	files, err := buildSite(source)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func newSource(pages map[string]string) fs.FS {
	source := fstest.MapFS{}
	for name, text := range pages {
		source[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return source
}

// listAttributes returns the values of the attributes with these names, in the order of the page.
func listAttributes(t *testing.T, page []byte, names ...string) (values []string) {
	t.Helper()
	document, err := html.Parse(bytes.NewReader(page))
	if err != nil {
		t.Fatal(err)
	}
	for node := range document.Descendants() {
		for _, attribute := range node.Attr {
			if slices.Contains(names, attribute.Key) {
				values = append(values, attribute.Val)
			}
		}
	}
	return values
}

func TestLinksAndAnchorsResolve(t *testing.T) {
	files := mustBuild(t, manual)
	links, ids := map[string][]string{}, map[string][]string{}
	for name, content := range files {
		if path.Ext(name) == ".html" {
			links[name], ids[name] = listAttributes(t, content, "href", "src"), listAttributes(t, content, "id")
			if len(slices.Compact(slices.Sorted(slices.Values(ids[name])))) != len(ids[name]) {
				t.Errorf("%s has an id twice: %q", name, ids[name])
			}
		}
	}
	results := regexp.MustCompile(`(?m)^"url": "(.*)",$`).FindAllSubmatch(files["static/index.js"], -1)
	if len(results) < len(links) {
		t.Errorf("the search index has %d entries for %d pages", len(results), len(links))
	}
	for _, result := range results {
		links[frontPath] = append(links[frontPath], string(result[1]))
	}
	for name, destinations := range links {
		for _, destination := range destinations {
			to, err := url.Parse(destination)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			target := name
			if to.Path != "" {
				target = path.Join(path.Dir(name), to.Path)
			}
			if !to.IsAbs() && (files[target] == nil || to.Fragment != "" && !slices.Contains(ids[target], to.Fragment)) {
				t.Errorf("%s links to %s, which doesn't exist", name, destination)
			}
		}
	}
}

func TestSiteIsReproducible(t *testing.T) {
	first, second := mustBuild(t, manual), mustBuild(t, manual)
	for name := range first {
		if !bytes.Equal(first[name], second[name]) {
			t.Errorf("%s differs between two builds", name)
		}
	}
}

func TestSidebarFollowsTheFrontPage(t *testing.T) {
	files := mustBuild(t, newSource(map[string]string{
		"manual.md": "# Manual\nSee [a](one/a.md) and [news](news.md).\n## First\n- [c](one/c.md), [part](two/b.md#part)\n- [a](one/a.md)\n" +
			"## Second\n| page |\n|---|\n| [b](two/b.md) |\n## Glossary\nSee [c](one/c.md).\n",
		"one/a.md": "# A\n## Not shown\n",
		"two/b.md": "# B\n## Part\n### Part\n",
		"one/c.md": "# C\n",
		"news.md":  "# News\n",
	}))
	_, sidebar, _ := bytes.Cut(files["two/b.html"], []byte("</main>"))
	want := []string{"../one/c.html", "../one/a.html", "../two/b.html", "#part", "#part-1", "../index.html#glossary", "../news.html"}
	if diff := cmp.Diff(want, listAttributes(t, sidebar, "href")); diff != "" {
		t.Errorf("the sidebar's links differ (-want +got):\n%s", diff)
	}
}

func TestMarkupInPagesStaysText(t *testing.T) {
	files := mustBuild(t, newSource(map[string]string{
		"manual.md": "# Manual\n## `<b>`\n[a](a.md)\n",
		"a.md":      "# A `<b>`\n## `<b>`\n<b>bold</b> `<b>`\n",
	}))
	for _, name := range []string{frontPath, "a.html", "static/index.js"} {
		if bytes.Contains(files[name], []byte("<b>")) {
			t.Errorf("%s has markup from the source:\n%s", name, files[name])
		}
	}
}

func TestSiteRefusesFaultySources(t *testing.T) {
	for want, pages := range map[string]map[string]string{
		"has no manual.md":       {"a.md": "# A\n"},
		"manual.md has no title": {"manual.md": ""},
		"absent.png":             {"manual.md": "# Manual\n![](absent.png)\n"},
		"../outside.txt":         {"manual.md": "# Manual\n[file](../outside.txt)\n"},
	} {
		if _, err := buildSite(newSource(pages)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
}

func TestPageShowsAlertsAndHidesBlockNames(t *testing.T) {
	for source, want := range map[string]string{
		"> [!WARNING]\n> No.":    `<blockquote class="alert warning" role="note"><p>Warning</p><p>No.</p></blockquote>`,
		"> [!NOTE]\n>\n> Go.":    `<blockquote class="alert note" role="note"><p>Note</p><p>Go.</p></blockquote>`,
		"> Quoted.":              `<blockquote><p>Quoted.</p></blockquote>`,
		"```sh block:a\nls\n```": `<pre tabindex="0"><code class="language-sh">ls</code></pre>`,
	} {
		p, err := renderPage("a.md", []byte("# A\n"+source+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if _, got, _ := strings.Cut(strings.ReplaceAll(string(p.Body), "\n", ""), "</h1>"); got != want {
			t.Errorf("%q becomes %s, want %s", source, got, want)
		}
		if text := p.lastSection().text; strings.ContainsAny(text, "!:") {
			t.Errorf("the search shows markup: %s", text)
		}
	}
}

func TestChangelogIsOutsideContentsAndSearch(t *testing.T) {
	files := mustBuild(t, newSource(map[string]string{"manual.md": "# Manual\n", "CHANGELOG.md": "# Changes\n"}))
	if files["CHANGELOG.html"] == nil {
		t.Error("the changelog isn't rendered")
	}
	for _, name := range []string{frontPath, "static/index.js"} {
		if bytes.Contains(files[name], []byte("CHANGELOG")) {
			t.Errorf("%s lists the changelog", name)
		}
	}
}
