package docs

import (
	"slices"
	"strings"
	"testing"
)

// citation names a page of the manual by its file name, and perhaps one of its headings.
type citation struct{ page, title string }

// releasedCitations returns what the releases from 1.7.0 on cite outside the manual.
func releasedCitations(t *testing.T) (all []citation) {
	t.Helper()
	for _, record := range files(t, ".txt") {
		if !strings.HasPrefix(record, "tests/docs/testdata/citations-") {
			continue
		}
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
	}
	if len(all) == 0 {
		t.Fatal("tests/docs/testdata has no citations")
	}
	return all
}

func TestReleasedCitationsNamePagesAndHeadingsThatExist(t *testing.T) {
	for _, cited := range releasedCitations(t) {
		switch page := findPage(t, cited.page); {
		case !exists(page):
			t.Errorf("a release names %s, which doesn't exist", cited.page)
		case cited.title != "" && !slices.Contains(matches(heading, prose(t, page)), cited.title):
			t.Errorf("a release names %q, which is no heading of %s", cited.title, page)
		}
	}
}
