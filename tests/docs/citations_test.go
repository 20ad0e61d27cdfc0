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

func (c citation) String() string {
	if c.title == "" {
		return c.page
	}
	return fmt.Sprintf("%q in %s", c.title, c.page)
}

// exists reports whether the page and its heading are there.
func (c citation) exists(t *testing.T) bool {
	t.Helper()
	page := c.page
	if !strings.Contains(page, "/") {
		page = findPage(t, page)
	}
	return exists(page) && (c.title == "" || slices.Contains(matches(heading, prose(t, page)), c.title))
}
