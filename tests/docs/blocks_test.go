package docs

import (
	"slices"
	"testing"

	"strongroom.internal/tests/codeblock"
)

// This test reads source files, so it also covers the slow tests behind build tags.
func TestBlockNamesMatchTheTests(t *testing.T) {
	usedBy := map[string]string{}
	for _, file := range files(t, "_test.go") {
		for _, text := range literals(read(t, file)) {
			if codeblock.IsName(text) {
				usedBy[text] = file
			}
		}
	}

	pageOf := map[string]string{}
	for _, block := range codeblock.All(t) {
		switch name := block.Label; {
		case name == "" || name == codeblock.Untested:
		case !codeblock.IsName(name):
			t.Errorf("%s:%d: %q needs the form block:lower-case-words", block.Page, block.Line, name)
		case pageOf[name] != "":
			t.Errorf("%s:%d: %s is also in %s", block.Page, block.Line, name, pageOf[name])
		case usedBy[name] == "":
			t.Errorf("%s:%d: no test uses %s", block.Page, block.Line, name)
		}
		pageOf[block.Label] = block.Page
	}

	for name, file := range usedBy {
		if pageOf[name] == "" {
			t.Errorf("%s uses %s, which no page has", file, name)
		}
	}
}

func TestCommandBlocksHaveATest(t *testing.T) {
	for _, block := range codeblock.All(t) {
		if isInManual(block.Page) && block.HasCommands() && block.Label == "" {
			t.Errorf("%s:%d: name these commands and run them in a test. If no test can, write %q after the language",
				block.Page, block.Line, codeblock.Untested)
		}
	}
}

func TestSessionInAListHasCommandsAndOutput(t *testing.T) {
	const page = "1. Run:\n   ```console\n   $ verify  # once\n   outcome  accepted\n   …\n   entry 58 (…)\n   ```\n"
	block := codeblock.Parse("page", page)[0]
	if got := block.Commands(); !slices.Equal(got, []string{"verify"}) {
		t.Errorf("got the commands %q, want only verify", got)
	}

	for printed, want := range map[string]string{
		"Code:\r\noutcome\taccepted\r\nentry 7 (of today)\r\n": "",
		"outcome wrong\nentry 58 (new)\n":                      "outcome accepted",
		"outcome accepted_once\nentry 58 (new)\n":              "outcome accepted",
		"entry 58 (new)\noutcome accepted\n":                   "entry 58 (…)",
	} {
		if got := block.FindMissingLine(printed); got != want {
			t.Errorf("in %q, the missing line is %q, want %q", printed, got, want)
		}
	}
}
