package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func newManual(t *testing.T, text string, pages ...string) string {
	t.Helper()
	folder, files := t.TempDir(), fstest.MapFS{}
	for _, page := range pages {
		files[page] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(folder, files); err != nil {
		t.Fatal(err)
	}
	return folder
}

func TestPointerLinksToEachHeading(t *testing.T) {
	folder := newManual(t, "# RADIUS\nText.\n## Wi-Fi: EAP\n```sh\n# a comment\n```\n### Wi-Fi: EAP\n", "connect/radius.md")
	if err := writePointers(folder); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(folder, "radius.md"))
	if err != nil {
		t.Fatal(err)
	}
	const want = `# RADIUS
See [connect/radius.md](connect/radius.md#radius).

## Wi-Fi: EAP
See [connect/radius.md](connect/radius.md#wi-fi-eap).

### Wi-Fi: EAP
See [connect/radius.md](connect/radius.md#wi-fi-eap-1).
`
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("the pointer differs (-want +got):\n%s", diff)
	}
}

func TestPointerReplacesNoFile(t *testing.T) {
	for _, other := range []string{"radius.md", "audit/radius.md"} {
		err := writePointers(newManual(t, "# RADIUS\n", other, "connect/radius.md"))
		if err == nil || !strings.Contains(err.Error(), "connect/radius.md") {
			t.Errorf("beside %s, got the error %v, want one that names connect/radius.md", other, err)
		}
	}
}

func newManualWithRedirects(rows string) fstest.MapFS {
	return fstest.MapFS{
		"manual.md":       {Data: []byte("# Manual\n")},
		"a/new.md":        {Data: []byte("# New\n")},
		"redirects/a.txt": {Data: []byte(rows)},
	}
}

func TestPointersFollowRedirects(t *testing.T) {
	got, err := buildPointers(newManualWithRedirects(`# A comment.
"Part" in old.md -> new.md#new
old.md -> new.md
"Terms" in new.md -> manual.md
`))
	if err != nil {
		t.Fatal(err)
	}

	want := map[string][]string{
		"old.md": {"# old.md\nSee [a/new.md](a/new.md).\n", "## Part\nSee [a/new.md](a/new.md#new).\n"},
		"new.md": {"# New\nSee [a/new.md](a/new.md#new).\n", "## Terms\nSee [manual.md](manual.md).\n"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the pointers differ (-want +got):\n%s", diff)
	}
}

func TestPointersRejectFaultyRedirects(t *testing.T) {
	for row, want := range map[string]string{
		"old.md new.md":                  "redirects/a.txt:1",
		"old.md -> absent.md":            "absent.md doesn't exist",
		`"Terms" in manual.md -> new.md`: "would replace",
	} {
		if _, err := buildPointers(newManualWithRedirects(row)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one with %q", row, err, want)
		}
	}
}
