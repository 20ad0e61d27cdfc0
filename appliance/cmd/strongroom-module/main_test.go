package main

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// libraries are the Go modules that run beside the PIN. Each of them could read it, so add one only for a driver.
var libraries = []string{
	"github.com/fatih/color", // for go-hclog
	"github.com/fxamacker/cbor/v2",
	"github.com/google/go-tpm",
	"github.com/hashicorp/go-hclog",
	"github.com/mattn/go-colorable", // for go-hclog
	"github.com/mattn/go-isatty",    // for go-hclog
	"github.com/miekg/pkcs11",
	"github.com/pelletier/go-toml/v2",
	"github.com/tink-crypto/tink-go/v2", // AES key wrap
	"github.com/x448/float16",           // for cbor
	"golang.org/x/crypto",               // the approval key is an SSH key
	"golang.org/x/sys",
	"golang.org/x/text", // the encodings of files
}

// maxOwnLines bounds the program's code from this repository, with comments and blank lines.
const maxOwnLines = 23_750

func TestProgramStaysSmall(t *testing.T) {
	linked, ownLines := map[string]bool{}, 0
	for _, p := range listPackages(t) {
		switch {
		case slices.Contains([]string{"net/http", "crypto/tls", "database/sql"}, p.ImportPath):
			t.Errorf("the program links %s", p.ImportPath)
		case p.Module.Main:
			ownLines += p.countLines(t)
		case p.Module.Path != "":
			linked[p.Module.Path] = true
		}
	}
	t.Logf("%d libraries, and %d lines of ours", len(linked), ownLines)

	if diff := cmp.Diff(libraries, slices.Sorted(maps.Keys(linked))); diff != "" {
		t.Errorf("the libraries beside the PIN have changed (-want +got):\n%s", diff)
	}
	if ownLines > maxOwnLines {
		t.Errorf("the program links %d lines of ours, and may have %d: move what it doesn't run", ownLines, maxOwnLines)
	}
}

// listedPackage is a part of what `go list -json` prints.
type listedPackage struct {
	ImportPath, Dir                   string
	GoFiles, CgoFiles, CFiles, HFiles []string

	Module struct { // zero for the standard library
		Path string
		Main bool
	}
}

func listPackages(t *testing.T) (all []listedPackage) {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-deps", "-json", ".")
	list.Stderr = os.Stderr
	printed, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}

	for decoder := json.NewDecoder(bytes.NewReader(printed)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}

func (p listedPackage) countLines(t *testing.T) (lines int) {
	t.Helper()
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles, p.CFiles, p.HFiles) {
		source, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			t.Fatal(err)
		}
		lines += bytes.Count(source, []byte("\n"))
	}
	return lines
}
