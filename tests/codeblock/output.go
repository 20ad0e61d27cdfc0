package codeblock

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var wordWithDigit = regexp.MustCompile(`\w*\d\w*`)

// CheckOutput fails the test unless a program has printed what a named block shows.
func CheckOutput(t testing.TB, name, printed string) {
	t.Helper()
	block := Find(t, name)
	if line := block.FindMissingLine(printed); line != "" {
		t.Errorf("%s:%d shows %q, which is missing or out of order in:\n%s", block.Page, block.Line, line, printed)
	}
}

// FindMissingLine returns the block's first line of output that wasn't printed, or "" if all were.
//
// Each line has to be part of a printed line, in the same order. All white space is alike, and "…" stands for any text.
// A word with a digit stands for any word, because counts, times and ids differ between runs.
func (b Block) FindMissingLine(printed string) string {
	remaining := splitLines(printed)
	for _, line := range splitLines(b.Text) {
		if line == "" || line == "…" || strings.HasPrefix(line, prompt) {
			continue
		}

		pattern := wordWithDigit.ReplaceAllLiteralString(regexp.QuoteMeta(line), `\w+`)
		pattern = `(^| )` + strings.ReplaceAll(pattern, "…", ".*") + `( |$)`
		found := slices.IndexFunc(remaining, regexp.MustCompile(pattern).MatchString)
		if found < 0 {
			return line
		}
		remaining = remaining[found+1:]
	}
	return ""
}

// splitLines returns the lines of a text, with one space between words.
func splitLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}
