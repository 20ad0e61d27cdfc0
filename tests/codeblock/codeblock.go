// Package codeblock gives tests the named code blocks of the documents, so that they run what a reader copies.
//
// A name follows the language in the opening fence, where neither GitHub nor the HTML manual shows it:
//
//	```sh block:backup-make
//
// Names are unique in the repository, so a block can move to another page without a change in its test.
// Write each name as one string literal, because tests/docs compares those with the documents.
//
// The package isn't below a folder named internal, because the tests of several top-level folders import it.
package codeblock

import (
	"regexp"
	"strings"
)

// Block is a fenced code block of a Markdown page.
type Block struct {
	Page     string
	Line     int // of the opening fence
	Language string
	Label    string // what follows the language: a name, Untested, or nothing
	Text     string
}

// Untested is the label of commands that no test runs.
const Untested = "untested"

// prompt comes before each command in a block with the language "console". The other lines are output.
const prompt = "$ "

var namePattern = regexp.MustCompile(`^block:[a-z0-9-]+$`)

// IsName reports whether a text has the form of a block's name.
func IsName(text string) bool { return namePattern.MatchString(text) }

// Parse returns the blocks of a page. A block in a list loses the indentation of its fence.
func Parse(page, markdown string) (blocks []Block) {
	var open *Block
	var indentation string

	for i, line := range strings.Split(markdown, "\n") {
		before, info, hasMarks := strings.Cut(line, "```")
		isFence := hasMarks && strings.TrimSpace(before) == ""
		switch {
		case isFence && open == nil:
			language, label, _ := strings.Cut(strings.TrimSpace(info), " ")
			open, indentation = &Block{Page: page, Line: i + 1, Language: language, Label: label}, before
		case isFence:
			blocks, open = append(blocks, *open), nil
		case open != nil:
			open.Text += strings.TrimPrefix(line, indentation) + "\n"
		}
	}
	return blocks
}

// HasCommands reports whether a reader types the block into a shell.
func (b Block) HasCommands() bool {
	return b.Language == "sh" || b.Language == "bash" || b.Language == "console"
}

// Commands returns the lines that a reader types, without comments and empty lines.
func (b Block) Commands() (commands []string) {
	for line := range strings.Lines(b.Text) {
		line, hasPrompt := strings.CutPrefix(line, prompt)
		if b.Language == "console" && !hasPrompt {
			continue
		}

		line, _, _ = strings.Cut(line, " #")
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			commands = append(commands, line)
		}
	}
	return commands
}
