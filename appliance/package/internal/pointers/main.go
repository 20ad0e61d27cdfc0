// Command pointers writes a pointer at the top of the installed manual for each page in one of its folders:
//
//	pointers FOLDER
//
// Messages name a page without its folder, and often one of its headings. So a pointer has the page's file name, and
// links to each of its headings. A symbolic link wouldn't do: the page's relative links would lead nowhere.
package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"strongroom.internal/appliance/package/internal/anchor"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	heading   = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: pointers FOLDER")
		os.Exit(2)
	}
	if err := writePointers(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "pointers:", err)
		os.Exit(1)
	}
}

func writePointers(folder string) error {
	pointers, err := buildPointers(os.DirFS(folder))
	if err != nil {
		return err
	}

	for name, sections := range pointers {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(strings.Join(sections, "\n")), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// buildPointers returns the sections of each pointer, by its file name.
func buildPointers(manual fs.FS) (map[string][]string, error) {
	pointers := map[string][]string{}
	pages, _ := fs.Glob(manual, "*/*.md") // the pattern is right
	for _, page := range pages {
		text, err := fs.ReadFile(manual, page)
		if err != nil {
			return nil, err
		}
		name := path.Base(page)
		if hasFile(manual, name) || pointers[name] != nil {
			return nil, fmt.Errorf("another page has the name of %s: rename one of them", page)
		}
		pointers[name] = linkHeadings(page, text)
	}
	return pointers, nil
}

func hasFile(manual fs.FS, name string) bool {
	_, err := fs.Stat(manual, name)
	return err == nil
}

// linkHeadings repeats the headings of a page, each with a link to the original.
func linkHeadings(page string, text []byte) (sections []string) {
	anchors := anchor.Set{}
	for _, found := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(text), ""), -1) {
		sections = append(sections, fmt.Sprintf("%s\nSee [%s](%[2]s#%s).\n", found[0], page, anchors.Add(found[1])))
	}
	return sections
}
