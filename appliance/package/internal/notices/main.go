// Command notices prints the licences and copyright notices of all that is linked into programs:
//
//	go list -deps -json PROGRAM... | notices GOROOT
//
// For each module, it prints the licence files in and above the folders of the linked files. It adds the comments with a
// notice in these files, because C code and borrowed Go code often have their own terms only there. It fails if a
// package of others has no licence file, or embeds data whose origin isn't recorded here.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const phoneDataOrigin = "The metadata of libphonenumber. Copyright The Libphonenumber Authors.\n" +
	"Apache License 2.0: /usr/share/common-licenses/Apache-2.0. Source: https://github.com/google/libphonenumber"

// embeddedDataOrigins has the origin of the data that packages of others embed. A module's licence file doesn't always cover it.
var embeddedDataOrigins = map[string]string{
	"github.com/nyaruka/phonenumbers/v2":          phoneDataOrigin,
	"github.com/nyaruka/phonenumbers/v2/metadata": phoneDataOrigin,
	"golang.org/x/net/publicsuffix": "The Public Suffix List.\n" +
		"Mozilla Public License 2.0: /usr/share/common-licenses/MPL-2.0. Source: https://publicsuffix.org/list/",
	"google.golang.org/protobuf/internal/editiondefaults": "Data of this module, under its licence.",
}

var (
	licenceFile = regexp.MustCompile(`(?i)^([a-z0-9]+[-_])?(licen[cs]e|copying|unlicense)([-_.].*)?$`)
	noticeFile  = regexp.MustCompile(`(?i)^(third[-_]party[-_])?(notices?|patents|authors|copyright)(\.md|\.txt)?$`)
	sourceFile  = regexp.MustCompile(`\.(go|c|h|s|S|js|css|html|svg|sh)$`)
	comment     = regexp.MustCompile(`(?m)^[ \t]*(?s:/\*.*?\*/|<!--.*?-->)|(?:^[ \t]*//.*\n)+`)
	notice      = regexp.MustCompile(`(?i)copyright|permission (is hereby|to use)|redistribution and use|licensed under|SPDX-License`)
)

// listedPackage is a package, as `go list -json` describes it.
type listedPackage struct {
	ImportPath, Dir string
	Module          *struct { // nil in the standard library
		Path, Version, Dir string
		Main               bool
	}
	GoFiles, CgoFiles, CFiles, HFiles, SFiles, EmbedFiles []string
}

// notices are the texts of one module, by a heading that says where each is from.
type notices map[string]string

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go list -deps -json PROGRAM... | notices GOROOT")
		os.Exit(2)
	}
	if err := writeNotices(os.Stdout, os.Stdin, os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

// writeNotices prints the notices of the listed packages. Its output has no path of the machine, so that builds are reproducible.
func writeNotices(out io.Writer, list io.Reader, goroot string) error {
	modules := map[string]notices{}
	for packages := json.NewDecoder(list); packages.More(); {
		var p listedPackage
		if err := packages.Decode(&p); err != nil {
			return fmt.Errorf("reading the list of packages: %w", err)
		}
		name, root := "Go", goroot
		if p.Module != nil {
			name, root = strings.TrimSuffix(p.Module.Path+"@"+p.Module.Version, "@"), p.Module.Dir
		}
		if modules[name] == nil {
			modules[name] = notices{}
		}
		if err := modules[name].addPackage(p, root); err != nil {
			return fmt.Errorf("%s in %s: %w", p.ImportPath, name, err)
		}
	}
	var text bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		if len(modules[name]) > 0 {
			fmt.Fprintf(&text, "\n==== %s\n", name)
		}
		printed := map[string]bool{}
		for _, heading := range slices.Sorted(maps.Keys(modules[name])) {
			if body := modules[name][heading]; !printed[body] {
				printed[body] = true
				fmt.Fprintf(&text, "\n---- %s\n\n%s\n", heading, strings.TrimRight(body, "\n"))
			}
		}
	}
	_, err := text.WriteTo(out)
	return err
}

// addPackage adds the notices of a package. root is the folder of its module.
func (n notices) addPackage(p listedPackage, root string) error {
	dir, err := filepath.Rel(root, p.Dir)
	if err != nil {
		return err
	}
	folders := map[string]bool{dir: true}
	for _, file := range slices.Concat(p.GoFiles, p.CgoFiles, p.CFiles, p.HFiles, p.SFiles, p.EmbedFiles) {
		file = filepath.Join(dir, file)
		folders[filepath.Dir(file)] = true
		if err := n.addNoticeComments(root, file); err != nil {
			return err
		}
	}
	ours := p.Module != nil && p.Module.Main
	for folder := range folders {
		licensed, err := n.addLicenceFiles(root, folder)
		if err != nil {
			return err
		}
		if !licensed && !ours {
			return fmt.Errorf("no licence file is in %s or above it in the module; find out its terms, or don't link it", p.Dir)
		}
	}
	if len(p.EmbedFiles) > 0 && p.Module != nil && !ours {
		origin, known := embeddedDataOrigins[p.ImportPath]
		if !known {
			return fmt.Errorf("it embeds %s; add the origin and the licence of its data to appliance/package/internal/notices", p.EmbedFiles[0])
		}
		n["data in "+p.ImportPath] = origin
	}
	return nil
}

// addLicenceFiles adds the licence files and notice files of a folder and of those above it, and reports whether one is a licence.
func (n notices) addLicenceFiles(root, folder string) (licensed bool, err error) {
	for ; ; folder = filepath.Dir(folder) {
		entries, err := os.ReadDir(filepath.Join(root, folder))
		if err != nil {
			return false, err
		}
		for _, e := range entries {
			licence := licenceFile.MatchString(e.Name())
			if e.IsDir() || sourceFile.MatchString(e.Name()) || !licence && !noticeFile.MatchString(e.Name()) {
				continue
			}
			text, err := os.ReadFile(filepath.Join(root, folder, e.Name()))
			if err != nil {
				return false, err
			}
			n["./"+filepath.Join(folder, e.Name())] = string(text) // "./" sorts them before the comments
			licensed = licensed || licence && len(bytes.TrimSpace(text)) > 0
		}
		if folder == "." {
			return licensed, nil
		}
	}
}

// addNoticeComments adds the comments of a source file that have a notice.
func (n notices) addNoticeComments(root, file string) error {
	if !sourceFile.MatchString(file) {
		return nil
	}
	source, err := os.ReadFile(filepath.Join(root, file))
	found := 0
	for _, text := range comment.FindAll(source, -1) {
		if notice.Match(text) {
			found++
			n[fmt.Sprintf("notice %d in %s", found, file)] = string(text)
		}
	}
	return err
}
