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
