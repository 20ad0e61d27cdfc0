package limits

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const modulePrefix = "strongroom.internal/"

// constantReader evaluates the constants in a repository's source code. To be quick, it checks no function bodies, and reads only
// the imports that constants refer to. It ignores the type errors that follow from that.
type constantReader struct {
	root     string
	files    *token.FileSet
	packages map[string]*types.Package // by import path
}

func newConstantReader(root string) *constantReader {
	return &constantReader{root: root, files: token.NewFileSet(), packages: map[string]*types.Package{"unsafe": types.Unsafe}}
}

// findConstant takes a name such as "cluster/account.maxPhones".
func (r *constantReader) findConstant(name string) (*types.Const, error) {
	folder, identifier, found := strings.Cut(name, ".")
	if !found {
		return nil, fmt.Errorf("%q isn't a package's folder, a dot and a constant's name", name)
	}
	checked, err := r.checkPackage(modulePrefix + folder)
	if err != nil {
		return nil, fmt.Errorf("reading the package of %s: %w", name, err)
	}
	declared, isConstant := checked.Scope().Lookup(identifier).(*types.Const)
	if !isConstant {
		return nil, fmt.Errorf("%s has no package-level constant %s: correct the template", folder, identifier)
	}
	if declared.Val().Kind() == constant.Unknown {
		return nil, fmt.Errorf("%s depends on an import that isn't read, or doesn't compile: name a simpler constant", name)
	}
	return declared, nil
}

func (r *constantReader) checkPackage(importPath string) (*types.Package, error) {
	if checked := r.packages[importPath]; checked != nil {
		return checked, nil
	}
	files, err := r.parsePackage(importPath)
	if err != nil {
		return nil, err
	}
	needed := listImportsOfConstants(files)
	config := types.Config{
		IgnoreFuncBodies: true,
		FakeImportC:      true,
		Error:            func(error) {},
		Importer: importerFunc(func(imported string) (*types.Package, error) {
			if !slices.Contains(needed, imported) {
				return nil, errors.New("no constant needs it")
			}
			return r.checkPackage(imported)
		}),
	}
	r.packages[importPath], _ = config.Check(importPath, r.files, files, nil) // findConstant notices the errors that matter
	return r.packages[importPath], nil
}

// findFolder returns the folder of a package. For those of others it asks the go command, because a program that was
// built with -trimpath doesn't know where Go is installed.
func (r *constantReader) findFolder(importPath string) (string, error) {
	if folder, isOurs := strings.CutPrefix(importPath, modulePrefix); isOurs {
		return filepath.Join(r.root, folder), nil
	}

	list := exec.Command("go", "list", "-find", "-f", "{{.Dir}}", importPath)
	list.Dir = r.root
	folder, err := list.Output()
	if err != nil {
		return "", fmt.Errorf("looking for the package %s: %w", importPath, err)
	}
	return strings.TrimSpace(string(folder)), nil
}

func (r *constantReader) parsePackage(importPath string) (files []*ast.File, err error) {
	folder, err := r.findFolder(importPath)
	if err != nil {
		return nil, err
	}
	source, err := build.ImportDir(folder, 0)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(source.GoFiles, source.CgoFiles) {
		file, err := parser.ParseFile(r.files, filepath.Join(source.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// listImportsOfConstants returns the imports whose names occur in the declarations of package-level constants.
func listImportsOfConstants(files []*ast.File) (paths []string) {
	for _, file := range files {
		used := map[string]bool{}
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.CONST {
				for node := range ast.Preorder(group) {
					if selector, ok := node.(*ast.SelectorExpr); ok {
						used[types.ExprString(selector.X)] = true
					}
				}
			}
		}
		for _, spec := range file.Imports {
			if imported := strings.Trim(spec.Path.Value, `"`); used[path.Base(imported)] || spec.Name != nil && used[spec.Name.Name] {
				paths = append(paths, imported)
			}
		}
	}
	return paths
}

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }
