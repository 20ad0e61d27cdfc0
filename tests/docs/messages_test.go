package docs

import (
	"go/scanner"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// reference is how a message names a page, and perhaps one of its headings: "Add a node" in nodes.md.
var reference = regexp.MustCompile(`(?:"([^"]+)"\s+in\s+)?([\w/.-]+\.md)\b`)

func TestMessagesNamePagesAndHeadingsThatExist(t *testing.T) {
	messages := map[string][]string{}
	const alerts = "appliance/monitoring/alerts.yml"
	messages[alerts] = strings.Split(read(t, alerts), "\n")
	for _, file := range files(t, ".go") {
		if !strings.HasSuffix(file, "_test.go") {
			messages[file] = literals(read(t, file))
		}
	}
	headings := 0
	for file, texts := range messages {
		for _, text := range texts {
			if strings.Contains(text, "the manual") {
				t.Errorf("%s refers to the manual, and has to name a page: %s", file, text)
			}
			for _, found := range reference.FindAllStringSubmatch(text, -1) {
				title, page := found[1], strings.TrimPrefix(found[2], "/usr/share/doc/strongroom/")
				if !strings.Contains(page, "/") {
					page = findPage(t, page)
				}
				switch {
				case !exists(page):
					t.Errorf("%s names %s, which doesn't exist", file, page)
				case title == "":
				case !slices.Contains(matches(heading, prose(t, page)), title):
					t.Errorf("%s names %q, which is no heading of %s", file, title, page)
				default:
					headings++
				}
			}
		}
	}
	if headings == 0 {
		t.Error("no message names a heading, so the pattern of this test is out of date")
	}
}

// literals returns the strings in Go source code. Those that are joined by + count as one.
func literals(source string) (all []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	joining := false
	for {
		_, kind, text := s.Scan()
		switch kind {
		case token.EOF:
			return all
		case token.STRING:
			value, _ := strconv.Unquote(text) // the compiler has checked it
			if !joining {
				all = append(all, "")
			}
			all[len(all)-1] += value
			joining = true
		case token.ADD:
		default:
			joining = false
		}
	}
}
