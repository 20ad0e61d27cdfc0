package docs

import (
	"slices"
	"strings"
	"testing"
)

// citation names a page of the manual by its file name, and perhaps one of its headings.
type citation struct{ page, title string }

// releasedCitations returns what release 1.7.0 cites outside the manual.
func releasedCitations(t *testing.T) (all []citation) {
	t.Helper()
	const record = "tests/docs/testdata/citations-1.7.0.txt"
	for _, line := range strings.Split(strings.TrimSpace(read(t, record)), "\n") {
		if strings.HasPrefix(line, "#") {
			continue
		}
		found := reference.FindStringSubmatch(line)
		if found == nil || found[0] != line {
			t.Fatalf("%s has a line that is no citation: %s", record, line)
		}
		all = append(all, citation{page: found[2], title: found[1]})
	}
	if len(all) == 0 {
		t.Fatalf("%s has no citations", record)
	}
	return all
}

func TestReleasedCitationsNamePagesAndHeadingsThatExist(t *testing.T) {
	for _, cited := range releasedCitations(t) {
		switch page := findPage(t, cited.page); {
		case !exists(page):
			t.Errorf("release 1.7.0 names %s, which doesn't exist", cited.page)
		case cited.title != "" && !slices.Contains(matches(heading, prose(t, page)), cited.title):
			t.Errorf("release 1.7.0 names %q, which is no heading of %s", cited.title, page)
		}
	}
}
