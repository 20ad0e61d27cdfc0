// Generate writes CBOR encoders and decoders for struct types of the package in the working directory, and for all types in them:
//
//	go run strongroom.internal/cluster/internal/fastcbor/generate FILE TYPE...
//
// A type T gets the functions appendT and readT. The program reads source code, so it also works while an outdated FILE
// doesn't compile. It refuses types and tags for which it doesn't know the library's bytes.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("name the file to write, and at least one type")
	}
	pkg, err := loadPackage(".", args[0])
	if err != nil {
		return err
	}
	source, err := generate(pkg, args[1:])
	if err != nil {
		return err
	}
	return os.WriteFile(args[0], source, 0o644)
}

// loadPackage reads the declarations of the package in dir, without those of the generated file.
func loadPackage(dir, generated string) (*types.Package, error) {
	found, err := build.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range found.GoFiles {
		if name == generated {
			continue
		}
		file, err := parser.ParseFile(positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	exports, err := listExportData(found.Imports)
	if err != nil {
		return nil, err
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	config := types.Config{IgnoreFuncBodies: true, Importer: importer.ForCompiler(positions, "gc", open)}
	return config.Check(found.Name, positions, files, nil)
}

// listExportData returns, for each import path, the file in which the compiler describes the package.
func listExportData(paths []string) (map[string]string, error) {
	list := exec.Command("go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("compiling the imports: %w", err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return files, nil
}
