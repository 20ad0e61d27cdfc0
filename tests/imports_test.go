// Package tests has tests that need several packages, and checks which package may import which.
package tests

import (
	"bytes"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "strongroom.internal/"

// rule says what the packages under a folder may not import, not even through other packages of ours, in code that
// ships; tests may.
type rule struct {
	folder    string
	forbidden []string // imports, with all under them; paths of ours are relative to the module
	allowed   []string // exceptions, exact
	why       string
}

var (
	ours = []string{"appliance", "hsm", "cluster", "api", "firmware-sim", "tests"}
	// Each of these lists the higher layers, which that layer must not import.
	aboveHSM     = []string{"cluster", "api", "appliance", "firmware-sim", "tests"}
	aboveCluster = []string{"api", "appliance", "firmware-sim", "tests"}
	aboveAPI     = []string{"appliance", "firmware-sim", "tests"}
	// impure is what would let a clock, a chance, a module, a goroutine or a logger into the core.
	impure = []string{
		"time", "crypto/rand", "math/rand", "math/rand/v2", "log", "log/slog", "os", "net", "net/http", "sync", "sync/atomic",
		"syscall", "runtime", "context", "os/exec", "os/signal", "github.com/hashicorp/go-hclog",
	}
)

// What the readers of lists and token files may import.
var (
	forTables     = []string{"cluster/text", groupsFolder + "base/spreadsheet"}
	forTokenFiles = append([]string{
		"hsm/otp", groupsFolder + "base/textfile", groupsFolder + "admin/tabular",
		groupsFolder + "admin/tokenfile/pskc", groupsFolder + "admin/tokenfile/tokenrecord",
	}, forTables...)
)

// withClient returns the packages that the API's client links, and further ones.
func withClient(others ...string) []string {
	return append([]string{"api/client", "api/patience", "api/wire", "cluster/audit", "cluster/durable"}, others...)
}

// withTyped is withClient for a package that also reads codes as people type them.
func withTyped(others ...string) []string {
	typed := withClient("api/typed", "hsm", "hsm/duplicate", "hsm/internal/activity", "hsm/message", "hsm/otp")
	return append(typed, others...)
}

// rules keep imports running one way: appliance, api, cluster, hsm.
var rules = []rule{
	{"hsm", aboveHSM, nil, "hardware doesn't know who uses it"},
	{"hsm/hsmtest", aboveHSM, []string{"tests/need"}, "modules for tests don't know who uses them"},
	{"hsm/otp", ours, nil, "the arithmetic stands alone"},
	{"hsm/message", ours, nil, "what is signed is the same for all who sign and check it"},
	{"hsm/duplicate", ours, nil, "a phone opens what a TPM seals to it"},

	{"cluster", append([]string{"cluster/node"}, aboveCluster...), nil, "the parts of a node don't know the node"},
	{"cluster/engine", append([]string{"cluster/node"}, aboveCluster...), nil, "an engine doesn't know what a node does with it"},
	{"cluster/backup", ours, nil, "a file doesn't know what is in it"},
	{"cluster/durable", ours, nil, "files are files, whoever writes them"},
	{"cluster/text", ours, nil, "text is text, whoever reads it"},
	{"cluster/node", aboveCluster, nil, "the cluster doesn't know who asks"},
	{"cluster/node/nodetest", aboveCluster, []string{"tests/need"}, "a node for tests doesn't know who asks"},
	{
		"cluster/machine", ours,
		[]string{
			"cluster/memo", "cluster/account", "cluster/audit",
			"cluster/internal/webauthn", "cluster/sshpasskey", "hsm", "hsm/duplicate", "hsm/internal/activity",
			"hsm/message", "hsm/otp",
		},
		"the replicated state machine knows commands, records and entries; engines know it",
	},
	{"cluster/account", ours, []string{"cluster/audit", "cluster/internal/webauthn", "hsm/message", "hsm/otp"}, "the core knows codes, passkeys and entries, nothing else"},
	{"cluster/internal/peer", ours, []string{"cluster/audit", "cluster/audit/tiles", "cluster/durable"}, "connections know no members and no state"},
	{"cluster/internal/fairqueue", ours, nil, "a queue doesn't know what it is for"},
	{"cluster/internal/webauthn", ours, nil, "a verifier knows bytes and keys"},
	{"cluster/sshpasskey", ours, []string{"cluster/internal/webauthn"}, "a help desk makes what nodes verify"},
	{"cluster/audit", ours, nil, "an auditor verifies without the appliance"},
	{"cluster/memo", ours, nil, "a memory doesn't know what it keeps"},
	{"cluster/pebbles", ours, nil, "a database doesn't know what is kept in it"},
	{"cluster/audit/index", ours, []string{"cluster/audit", "cluster/pebbles"}, "an index of a log consists of entries and nothing else"},
	{"cluster/audit/tiles", ours, []string{"cluster/audit", "cluster/durable"}, "files of a log consist of entries and nothing else"},
	{"cluster/audit/archive", ours, []string{"cluster/audit", "cluster/audit/export", "cluster/durable", "cluster/text"}, "an auditor archives without the appliance"},
	{"cluster/audit/export", ours, []string{"cluster/audit", "cluster/durable", "cluster/text"}, "an auditor verifies without the appliance"},
	{"cluster/audit/audittest", ours, []string{"cluster/audit", "cluster/audit/export", "cluster/durable", "cluster/text"}, "logs for tests are made without the appliance"},

	{"api", aboveAPI, nil, "only the programs see everything"},
	{"api/client", ours, withClient(), "a front-end links nothing of the server"},
	{"api/device", ours, []string{"api/device", "hsm/duplicate", "hsm/message"}, "a phone links nothing of the server"},
	{"api/internal/attempt", append([]string{"api"}, aboveAPI...), nil, "an attempt knows the node and the account, and no request or answer"},
	{"api/internal/health", append([]string{"api"}, aboveAPI...), []string{"api/wire"}, "troubles follow from a node's state, whoever asks for them"},
	{"api/internal/limit", ours, []string{"api/quota"}, "a listener knows connections, and no request"},
	{"api/quota", ours, nil, "a quota doesn't know what it counts"},
	{"api/patience", ours, nil, "clients and nodes share their time limits"},
	{
		"api/typed", ours,
		[]string{"api/wire", "hsm", "hsm/duplicate", "hsm/internal/activity", "hsm/message", "hsm/otp"},
		"what people type is text and secrets",
	},
	{"api/wire", ours, nil, "a front-end links nothing of the server"},

	{"tests/codeblock", ours, nil, "the tests of several folders import it"},
	{"tests/need", ours, nil, "the tests of every folder import it"},

	{"appliance", []string{"firmware-sim", "tests"}, nil, "programs that people install link no test code"},
	{"appliance/tests", nil, nil, "rigs may use everything; they are internal, so no program can import them"},
	{
		groupsFolder + "node/place", ours,
		[]string{"hsm/message", "cluster/account", "cluster/audit", "cluster/internal/webauthn", "hsm/otp"},
		"a reader of place databases knows places and nothing else",
	},
	{groupsFolder + "admin/tabular", ours, forTables, "a reader of tables knows text and nothing else"},
	{groupsFolder + "admin/tokenfile", ours, forTokenFiles, "a reader of token files knows tokens and nothing else"},
	{groupsFolder + "people/web", ours, withClient(), "pages link nothing of the server"},
	{groupsFolder + "connect/radius", ours, withTyped("api/quota"), "a front-end has the client and nothing of the server"},
	{groupsFolder + "connect/lemonldap", ours, withTyped(), "a front-end has the client and nothing of the server"},
	{groupsFolder + "connect/siem", ours, withClient(), "an auditor has the client and nothing of the server"},
	{
		"appliance/cmd/strongroom-verify", ours,
		[]string{
			"appliance/internal/auditreport", "appliance/internal/base/keylist",
			"appliance/internal/base/policysetting", "appliance/internal/base/release",
			"appliance/internal/base/spreadsheet", "cluster/audit", "cluster/audit/export", "cluster/durable",
			"cluster/text",
		},
		"an auditor's program has nothing of the server in it",
	},
}

// worldly is what arithmetic and parsers have no use for.
var worldly = []string{"crypto/rand", "math/rand", "math/rand/v2", "os", "net", "net/http", "sync", "log", "os/exec"}

// direct are rules for a package's own imports, which are named exactly.
var direct = []rule{
	{
		"cluster/engine",
		[]string{"cluster/account", "hsm"},
		nil,
		"an engine knows commands and entries, not what they mean; machine has only the interfaces between them",
	},
	{"cluster/account", impure, nil, "same command + same state = same result on every node"},
	{"cluster/sshpasskey", impure, nil, "a verdict is the same on every node"},
	{"cluster/machine", impure, nil, "same command + same state = same result on every node"},
	{
		"cluster/internal/webauthn",
		append([]string{"encoding/json", "encoding/asn1", "crypto/rsa", "crypto/x509", "github.com/fxamacker/cbor/v2"}, impure...),
		nil,
		"a verdict is the same on every node, whichever release of a library built it",
	},
	{"hsm/message", worldly, nil, "a message is its parts"},
	{"hsm/otp", worldly, nil, "the arithmetic is pure"},
	{"cluster/text", worldly, []string{"sync"}, "a parser is pure, though it compiles a pattern only once"},
	{groupsFolder + "admin/tabular", worldly, nil, "a parser is pure"},
	{groupsFolder + "admin/tokenfile", worldly, nil, "a parser is pure"},
	{
		"cluster/audit/archive",
		[]string{"database/sql", "github.com/cockroachdb/cockroach-go/v2/crdb/crdbpgxv5"},
		nil,
		"both have an ExecuteTx that drops the error of COMMIT on PostgreSQL",
	},
}

func TestImportsPointInward(t *testing.T) {
	root, packages := packagesOfOurs(t)
	for _, r := range rules {
		r.check(t, packages, reachable(packages), within)
	}
	for _, r := range direct {
		r.check(t, packages, func(p string) []string { return packages[p] }, func(path, f string) bool { return path == f })
	}
	for p, imports := range packages {
		for _, i := range imports {
			if within(i, "github.com/go-webauthn") {
				t.Errorf("%s imports %s: it is the second opinion of tests", p, i)
			}
			if within(i, "github.com/xuri") && p != groupsFolder+"admin/workbook" {
				t.Errorf("%s imports %s: only workbook knows its limits", p, i)
			}
			if within(i, "github.com/yuin/goldmark") && p != "appliance/package/internal/htmlmanual" {
				t.Errorf("%s imports %s: only the package's build renders Markdown", p, i)
			}
			if i == module+groupsFolder+"admin/workbook" && p != groupsFolder+"admin/bulk" && p != groupsFolder+"cli" {
				t.Errorf("%s imports workbook: no node, module or connector reads one", p)
			}
			if strings.HasPrefix(i, module+"appliance/cmd/") && !within(p, "appliance/cmd") {
				t.Errorf("%s imports %s: nobody imports a command", p, i)
			}
		}
	}
	if len(packages) < 8 {
		t.Errorf("only %d packages were found under %s", len(packages), root)
	}
}

// apiPackages are all the Go packages of the folder api, with the reason why each is there.
var apiPackages = map[string]string{
	"api":                  "the server's entry points, and the OpenAPI files",
	"api/internal/server":  "the operations",
	"api/internal/attempt": "how the server checks a proof",
	"api/internal/health":  "the problems that the server reports",
	"api/internal/limit":   "the server's connections",
	"api/internal/permit":  "the texts of permits and marks",
	"api/quota":            "the server's admission of requests",
	"api/patience":         "the time limits that clients and servers agree on",
	"api/typed":            "the formats of the secrets that the server issues and checks",
	"api/wire":             "the requests and answers",
	"api/client":           "the client for Go",
	"api/device":           "the protocol of trusted devices",
}

func TestAPIFolderHoldsOnlyTheAPIAndItsClients(t *testing.T) {
	_, packages := packagesOfOurs(t)
	for p := range packages {
		if within(p, "api") && !within(p, "api/examples") && apiPackages[p] == "" {
			t.Errorf("%s is not in apiPackages: connectors, pages and readers of files belong in %s", p, groupsFolder)
		}
	}

	for p := range apiPackages {
		if _, found := packages[p]; !found {
			t.Errorf("apiPackages lists %s, which doesn't exist", p)
		}
	}
}

// TestSignatureChecksNeedNoTerminal reads each file by itself, because its package has a terminal. The file may use no
// other file of the package, and imports nothing of the appliance.
func TestSignatureChecksNeedNoTerminal(t *testing.T) {
	for _, name := range []string{"node/safe/policy.go", "node/bootstrap/approvals.go"} {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join("..", groupsFolder, name), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range file.Imports {
			if path := strings.Trim(i.Path.Value, `"`); within(path, module+"appliance") || slices.Contains(worldly, path) {
				t.Errorf("%s imports %s: it decides from its arguments alone", name, path)
			}
		}
		// Without an importer, the checker skips what is imported, and still reports the names that the file lacks.
		alone := types.Config{Error: func(err error) {
			if strings.Contains(err.Error(), "undefined: ") {
				t.Errorf("%v: this file must not use the rest of its package", err)
			}
		}}
		_, _ = alone.Check(name, files, []*ast.File{file}, nil)
	}
}

func TestMainOfStrongroomStaysSmall(t *testing.T) {
	const most = 300
	names, err := filepath.Glob(filepath.Join("..", mainFolder, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatalf("finding the files of %s: %d, %v", mainFolder, len(names), err)
	}
	lines := 0
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lines += bytes.Count(text, []byte("\n"))
	}
	if lines > most {
		t.Errorf("%s has %d lines outside its tests, and may have %d: put the work into %s", mainFolder, lines, most, groupsFolder)
	}
}

// check applies a rule to the packages that it is for: those under its folder for which no other rule is nearer.
func (r rule) check(
	t *testing.T, packages map[string][]string, imports func(string) []string, match func(path, forbidden string) bool,
) {
	t.Helper()
	found := false
	for p := range packages {
		if nearest(p) != r.folder {
			continue
		}
		found = true
		for _, i := range imports(p) {
			path := strings.TrimPrefix(i, module)
			if slices.Contains(r.allowed, path) || path == p {
				continue
			}
			for _, f := range r.forbidden {
				if match(path, f) && (isOurs(i) || !slices.Contains(ours, f)) {
					t.Errorf("%s imports %s: %s", p, path, r.why)
				}
			}
		}
	}
	if !found {
		t.Errorf("no package is under %s: the rule has nothing to watch", r.folder)
	}
}

func isOurs(path string) bool { return strings.HasPrefix(path, module) }

func within(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }

// nearest is the folder of the rule that is for a package.
func nearest(p string) (folder string) {
	for _, r := range rules {
		if within(p, r.folder) && len(r.folder) > len(folder) {
			folder = r.folder
		}
	}
	return folder
}

// reachable gives our packages that p reaches through any chain of imports.
func reachable(packages map[string][]string) func(string) []string {
	return func(p string) []string {
		var found []string
		for next := slices.Clone(packages[p]); len(next) > 0; next = next[1:] {
			if !isOurs(next[0]) || slices.Contains(found, next[0]) {
				continue
			}
			found = append(found, next[0])
			next = append(next, packages[strings.TrimPrefix(next[0], module)]...)
		}
		return found
	}
}

// packagesOfOurs reads what each package imports, by its folder. It reads files, because `go list` in a test is hidden
// from the test cache.
func packagesOfOurs(t *testing.T) (root string, packages map[string][]string) {
	t.Helper()
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "go.mod")); err != nil {
		t.Fatal(err)
	}
	packages = make(map[string][]string)
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		name := d.Name()
		if path != root && (strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") || name == "testdata" || name == "run" || name == "bin") {
			return filepath.SkipDir
		}
		p, err := build.ImportDir(path, 0)
		if _, none := err.(*build.NoGoError); none {
			return nil
		}
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		packages[filepath.ToSlash(relative)] = p.Imports
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return root, packages
}
