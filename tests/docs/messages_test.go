package docs

import (
	"go/scanner"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// reference is how a message names a page, and perhaps one of its headings: "Add a node" in nodes.md.
var reference = regexp.MustCompile(`(?:"([^"]+)"\s+in\s+)?([\w/.-]+\.md)\b`)

// filesWithMessages matches the files besides Go code whose texts users read: alerts, the API's descriptions, example
// configurations, systemd's files, the PAM module and the image's build script.
var filesWithMessages = regexp.MustCompile(
	`/alerts\.yml$|^api/openapi\.json$|\.example\.toml$|^appliance/(docs/.*\.yaml|package/systemd/.*|pam/.*|image/build)$`)

// readMessages returns the texts for users in each file.
func readMessages(t *testing.T) map[string][]string {
	messages := map[string][]string{}
	for _, file := range files(t, "") {
		isTest := strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "tests/codeblock/")
		switch {
		case strings.HasSuffix(file, ".go") && !isTest:
			messages[file] = literals(read(t, file))
		case filesWithMessages.MatchString(file):
			unescaped := strings.NewReplacer(`\"`, `"`, `\n`, " ").Replace(read(t, file))
			messages[file] = strings.Split(unescaped, "\n")
		}
	}
	return messages
}

func TestMessagesNamePagesAndHeadingsThatExist(t *testing.T) {
	headings := 0
	for file, texts := range readMessages(t) {
		for _, text := range texts {
			if strings.Contains(text, "the manual") {
				t.Errorf("%s refers to the manual, and has to name a page: %s", file, text)
			}
			for _, found := range reference.FindAllStringSubmatch(text, -1) {
				cited := citation{title: found[1], page: strings.TrimPrefix(found[2], "/usr/share/doc/strongroom/")}
				switch {
				case !cited.exists(t):
					t.Errorf("%s cites %s, which doesn't exist", file, cited)
				case cited.title != "":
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
