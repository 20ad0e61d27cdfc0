package docs

import (
	"path"
	"strings"
	"testing"
)

// readRedirects returns the new place of each citation that has moved, as a link from the top of the manual.
func readRedirects(t *testing.T) map[citation]string {
	t.Helper()
	redirects := map[citation]string{}
	for _, row := range readRows(t, manual+"/redirects/") {
		from, to, hasArrow := strings.Cut(row, " -> ")
		if !hasArrow || strings.Contains(to, "/") {
			t.Fatalf(`the redirect %s needs the form ["HEADING" in ]PAGE -> PAGE[#ANCHOR], without folders`, row)
		}

		cited := parseCitation(t, from)
		if redirects[cited] != "" {
			t.Errorf("%s has two redirects", cited)
		}
		name, _, _ := strings.Cut(to, "#")
		redirects[cited] = strings.TrimPrefix(findPage(t, name), manual+"/") + strings.TrimPrefix(to, name)
	}
	return redirects
}

func TestRedirectsLeadFromOldPlacesToExistingOnes(t *testing.T) {
	for cited, to := range readRedirects(t) {
		target, fragment, hasFragment := resolveLink(path.Join(manual, "manual.md"), to)
		switch {
		case cited.exists(t):
			t.Errorf("%s exists: delete its redirect", cited)
		case exists(path.Join(manual, cited.page)):
			t.Errorf("%s can't have a redirect, because pages outside the folders get no pointer file", cited)
		case !exists(target) || hasFragment && !hasAnchor(prose(t, target), fragment):
			t.Errorf("%s is redirected to %s, which doesn't exist", cited, to)
		}
	}
}
