package docs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// citation names a page of the manual by its file name, and perhaps one of its headings.
// A page outside the manual is named by its path.
type citation struct{ page, title string }

func parseCitation(t *testing.T, text string) citation {
	t.Helper()
	found := reference.FindStringSubmatch(text)
	if found == nil || found[0] != text {
		t.Fatalf(`the citation %s needs the form ["HEADING" in ]PAGE`, text)
	}
	return citation{page: found[2], title: found[1]}
}

func (c citation) String() string {
	if c.title == "" {
		return c.page
	}
	return fmt.Sprintf("%q in %s", c.title, c.page)
}

// exists reports whether the page and its heading are there, without a redirect.
func (c citation) exists(t *testing.T) bool {
	t.Helper()
	page := c.page
	if !strings.Contains(page, "/") {
		page = findPage(t, page)
	}
	return exists(page) && (c.title == "" || slices.Contains(matches(heading, prose(t, page)), c.title))
}

// readRows returns the distinct lines of the text files whose paths begin with prefix, without comments.
func readRows(t *testing.T, prefix string) (rows []string) {
	t.Helper()
	for _, file := range files(t, ".txt") {
		if strings.HasPrefix(file, prefix) {
			rows = append(rows, strings.Split(read(t, file), "\n")...)
		}
	}

	rows = slices.DeleteFunc(rows, func(row string) bool { return row == "" || strings.HasPrefix(row, "#") })
	if len(rows) == 0 {
		t.Fatalf("%s*.txt has no rows", prefix)
	}
	slices.Sort(rows)
	return slices.Compact(rows)
}

// releasedCitations returns what the releases from 1.7.0 on cite outside the manual.
func releasedCitations(t *testing.T) (all []citation) {
	t.Helper()
	for _, row := range readRows(t, "tests/docs/testdata/citations-") {
		all = append(all, parseCitation(t, row))
	}
	return all
}

func TestReleasedCitationsResolve(t *testing.T) {
	redirects := readRedirects(t)
	for _, cited := range releasedCitations(t) {
		if !cited.exists(t) && redirects[cited] == "" {
			t.Errorf("a release cites what has moved. Add to a file in %s/redirects: %s -> PAGE#ANCHOR", manual, cited)
		}
	}
}
