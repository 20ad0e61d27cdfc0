//go:build manpages

package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"strongroom.internal/appliance/internal/base/term"
)

// WriteManPages writes a page for each command to a folder.
func WriteManPages(dir string) error {
	root := newRootCommand(&term.Terminal{}, "")
	prepareForManPages(root)
	return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "Strongroom", Manual: "Strongroom"}, dir)
}

func prepareForManPages(c *cobra.Command) {
	fillFlagHelp(c)
	c.Long = strings.NewReplacer("<", `\<`, "_", `\_`, "*", `\*`).Replace(c.Long) // it is read as Markdown
	for _, sub := range c.Commands() {
		prepareForManPages(sub)
	}
}
