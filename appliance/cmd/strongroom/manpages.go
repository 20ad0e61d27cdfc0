//go:build manpages

package main

import (
	"log"
	"os"

	"strongroom.internal/appliance/internal/cli"
)

// With this tag, the program only writes its man pages to a folder. So nodes don't link a Markdown parser.
func init() {
	if err := cli.WriteManPages(os.Args[1]); err != nil {
		log.Fatal(err)
	}
	os.Exit(0)
}
