package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
)

var (
	comment  = regexp.MustCompile(`(?m)(?:^|\s)(?:#|--|//) (.*)$`)
	fileName = regexp.MustCompile(`([\w./~-]*\w)`)

	// localFile is an argument that names a file in the reader's folder.
	localFile = regexp.MustCompile(`^[\w-]+\.(conf|csv|json|ldif|log|names|pem|policy|pub|secret|sql|tar|toml|txt|xml)$`)
	// outputMarks come before a file that a command writes.
	outputMarks = []string{">", "--out", "-out", "--report", "tee"}
)

// listInputs returns the files and the folders of keys that commands read, and that no earlier one has written.
func listInputs(commands string) (inputs []string) {
	separate := strings.NewReplacer(">", " > ", "<", " ", "=", " ", ")", " ", ";", " ")
	seen, previous := map[string]bool{}, ""

	for _, word := range strings.Fields(separate.Replace(commands)) {
		isFile := localFile.MatchString(word) || previous == "--credentials"
		if isFile && !seen[word] && !slices.Contains(outputMarks, previous) {
			inputs = append(inputs, word)
		}
		seen[word] = seen[word] || isFile
		previous = word
	}
	return inputs
}

// tests/manual writes such files itself, so it would pass where a reader is stuck.
func TestGuidesExplainTheFilesThatTheirCommandsRead(t *testing.T) {
	for _, page := range manualPages(t) {
		var commands []string
		explained := strings.Fields(strings.Join(matches(codeSpan, prose(t, page)), " "))
		for _, block := range codeblock.Parse(page, read(t, page)) {
			if block.HasCommands() {
				commands = append(commands, block.Commands()...)
			}
			comments := strings.Join(matches(comment, block.Text), " ")
			explained = append(explained, matches(fileName, comments)...)
		}

		for _, input := range listInputs(strings.Join(commands, "\n")) {
			if !slices.Contains(explained, input) {
				t.Errorf("a command in %s reads `%s`: say what that is, in the text or in a comment", page, input)
			}
		}
	}
}

func TestExamplesHaveNoDeadlineThatPasses(t *testing.T) {
	fixedDeadline := regexp.MustCompile(`((?:until|expires)[\w-]*(?: ?= ?| )["']?\d{4}-\d\d-\d\d)`)
	for _, page := range files(t, ".md") {
		for _, example := range matches(fixedDeadline, read(t, page)) {
			t.Errorf("%s has the example %s, which stops working on that day: compute the date", page, example)
		}
	}
}
