// Package redirect reads the table of pages and headings that have moved, but that released programs still cite.
//
// The table consists of the files redirects/*.txt in the manual. Each row has a citation, as a message prints it, and
// its new place. Pages are named without their folders. A line that begins with # is a comment.
//
//	"Rotate all keys" in keys.md -> rotation.md#rotate-all-keys
//	old.md -> new.md
package redirect

import (
	"fmt"
	"io/fs"
	"regexp"
	"strings"
)

// Redirect leads from a former page or heading to its new place.
type Redirect struct {
	OldPage    string // a file name
	OldHeading string // empty for the whole page
	Page       string // a path in the manual
	Fragment   string // begins with #, or is empty for the top of the page
}

var rowPattern = regexp.MustCompile(`^(?:"([^"]+)" in )?([\w-]+\.md) -> ([\w-]+\.md)(#\S+)?$`)

// ReadAll returns the redirects of a manual.
func ReadAll(manual fs.FS) (all []Redirect, err error) {
	files, _ := fs.Glob(manual, "redirects/*.txt") // the pattern is valid
	for _, file := range files {
		text, err := fs.ReadFile(manual, file)
		if err != nil {
			return nil, err
		}

		for i, row := range strings.Split(string(text), "\n") {
			if row == "" || strings.HasPrefix(row, "#") {
				continue
			}
			redirect, err := parseRow(manual, row)
			if err != nil {
				return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
			}
			all = append(all, redirect)
		}
	}
	return all, nil
}

func parseRow(manual fs.FS, row string) (Redirect, error) {
	parts := rowPattern.FindStringSubmatch(row)
	if parts == nil {
		return Redirect{}, fmt.Errorf(`%q needs the form ["HEADING" in ]PAGE -> PAGE[#ANCHOR]`, row)
	}

	target := parts[3]
	for _, pattern := range []string{"*/" + target, target} {
		if pages, _ := fs.Glob(manual, pattern); len(pages) > 0 {
			return Redirect{OldHeading: parts[1], OldPage: parts[2], Page: pages[0], Fragment: parts[4]}, nil
		}
	}
	return Redirect{}, fmt.Errorf("the target %s doesn't exist", target)
}
