// Package inputs tells Go's test cache about files that a test doesn't open itself.
//
// The cache repeats a test when a file has changed that the test's own process has looked at. It can't see what a child
// process reads, such as a script, an archive, or the sources of a program that the test builds.
//
// The package isn't below a folder named internal, because the tests of every top-level folder import it.
package inputs

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// AddFiles makes the running test depend on files, or on folders with all that is in them.
func AddFiles(paths ...string) {
	for _, path := range paths {
		// The look is what counts. That a file is missing is recorded too.
		_ = filepath.WalkDir(path, func(string, fs.DirEntry, error) error { return nil })
	}
}

// sourcesTemplate has "go list" print go.mod, the folder and the embedded files of a package, if it is one of ours.
const sourcesTemplate = `{{if and .Module .Module.Main}}{{.Module.GoMod}}
{{.Dir}}{{range .EmbedFiles}}
{{$.Dir}}/{{.}}{{end}}{{end}}`

// AddPackages makes the running test depend on the sources of Go packages, and of all that they import.
func AddPackages(ctx context.Context, packages ...string) error {
	args := append([]string{"list", "-buildvcs=false", "-deps", "-f", sourcesTemplate}, packages...)
	list := exec.CommandContext(ctx, "go", args...)
	list.Stderr = os.Stderr
	paths, err := list.Output()
	if err != nil {
		return fmt.Errorf("listing the sources of %s: %w", strings.Join(packages, ", "), err)
	}

	for path := range strings.Lines(string(paths)) {
		source, err := os.Open(strings.TrimSuffix(path, "\n")) // for a folder, the cache records each entry
		if err != nil {
			return err
		}
		_ = source.Close()
	}
	return nil
}
