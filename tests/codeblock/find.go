package codeblock

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// documents are the pages that can have named blocks.
var documents = []string{
	"appliance/docs/*.md", "appliance/docs/*/*.md", "README.md", "api/README.md", "api/typescript/README.md",
}

var readDocuments = sync.OnceValues(func() (blocks []Block, err error) {
	repository, err := openRepository()
	if err != nil {
		return nil, err
	}

	for _, pattern := range documents {
		pages, _ := fs.Glob(repository, pattern) // the patterns are valid
		for _, page := range pages {
			markdown, err := fs.ReadFile(repository, page)
			if err != nil {
				return nil, err
			}
			blocks = append(blocks, Parse(page, string(markdown))...)
		}
	}
	return blocks, nil
})

func openRepository() (fs.FS, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}

	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return os.DirFS(dir), nil
		}
	}
	return nil, errors.New("no go.mod above the working directory: run the test inside the repository")
}

// All returns every block of the documents, named or not.
func All(t testing.TB) []Block {
	t.Helper()
	blocks, err := readDocuments()
	if err != nil {
		t.Fatalf("reading the documents: %v", err)
	}
	return blocks
}

// Find returns the block with a name.
func Find(t testing.TB, name string) Block {
	t.Helper()
	for _, block := range All(t) {
		if block.Label == name {
			return block
		}
	}
	t.Fatalf("no code block in %s has the name %q", documents, name)
	return Block{}
}

// Text returns the joined contents of named blocks.
func Text(t testing.TB, names ...string) (text string) {
	t.Helper()
	for _, name := range names {
		text += Find(t, name).Text
	}
	return text
}

// Commands returns the lines that a reader types from named blocks.
func Commands(t testing.TB, names ...string) (commands []string) {
	t.Helper()
	for _, name := range names {
		lines := Find(t, name).Commands()
		if len(lines) == 0 {
			t.Fatalf("%s has no commands", name)
		}
		commands = append(commands, lines...)
	}
	return commands
}
