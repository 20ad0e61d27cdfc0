package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Why a function may open a file without package textfile.
const (
	isReader = "it is the common reader, or hands the open file to it"
	ownFile  = "only Strongroom or the system writes the file"
	notText  = "the file is binary, or a folder"
)

// fileOpeners lists each place that opens a file for reading by itself: how many calls a source file has, and why.
var fileOpeners = map[string]struct {
	calls int
	why   string
}{
	"api/client/lock_unix.go":                               {1, notText},
	"api/client/renewal.go":                                 {1, ownFile},
	"api/client/textfile.go":                                {1, isReader},
	"appliance/internal/node/place/place.go":                {1, notText},
	"appliance/internal/connect/pamcheck/machine.go":        {1, "it has to see the bytes that PAM and sshd see"},
	"appliance/internal/connect/siem/forwarder.go":          {1, ownFile},
	"appliance/internal/connect/siem/sink.go":               {1, ownFile},
	"appliance/internal/auditreport/names.go":               {1, "a names file is too large to read at once; it is decoded as a stream"},
	"appliance/internal/node/backups/folder.go":             {1, notText},
	"appliance/internal/node/bootstrap/join.go":             {1, ownFile},
	"appliance/internal/admin/bulk/fileimport_input.go":     {2, isReader},
	"appliance/internal/admin/bulk/journal.go":              {2, ownFile},
	"appliance/internal/admin/company/service.go":           {1, ownFile},
	"appliance/internal/admin/keeper/lock.go":               {1, ownFile},
	"appliance/internal/admin/keeper/names.go":              {1, ownFile},
	"appliance/internal/cli/audit_compare.go":               {2, isReader},
	"appliance/internal/cli/console.go":                     {1, notText},
	"appliance/internal/base/config/secure_boot.go":         {1, ownFile},
	"appliance/internal/base/config/secrets.go":             {1, isReader},
	"appliance/internal/portal/deviceapp/generate/atlas.go": {1, notText},
	"appliance/internal/portal/oidc/module_plan.go":         {1, notText},
	"appliance/internal/node/datadir/datadir.go":            {2, ownFile},
	"appliance/internal/node/datadir/identity.go":           {2, ownFile},
	"appliance/internal/node/datadir/identity_repair.go":    {3, ownFile},
	"appliance/internal/node/datadir/memory.go":             {1, ownFile},
	"appliance/internal/node/datadir/owners.go":             {4, "folders, and SoftHSM's configuration, which is read as SoftHSM reads it"},
	"appliance/internal/node/fence/guard.go":                {1, ownFile},
	"appliance/internal/node/modulecheck/tpm_report.go":     {3, ownFile},
	"appliance/internal/node/daemon/seal.go":                {2, ownFile},
	"appliance/internal/node/safe/custody.go":               {1, ownFile},
	"appliance/internal/node/safe/statement.go":             {1, ownFile},
	"appliance/internal/image/initrd/disk.go":               {1, notText},
	"appliance/internal/image/supervisor/installer_disk.go": {2, notText},
	"appliance/internal/image/initrd/initrd.go":             {1, ownFile},
	"appliance/internal/image/supervisor/console.go":        {1, notText},
	"appliance/internal/image/supervisor/data.go":           {1, notText},
	"appliance/internal/image/supervisor/loader.go":         {1, notText},
	"appliance/internal/image/supervisor/system.go":         {1, ownFile},
	"appliance/internal/image/initrd/power.go":              {1, notText},
	"appliance/internal/admin/setup/lab.go":                 {2, ownFile},
	"appliance/internal/admin/setup/lab_portal.go":          {1, ownFile},
	"appliance/internal/admin/setup/level.go":               {1, ownFile},
	"appliance/internal/base/textfile/textfile.go":          {2, isReader},
	"cluster/audit/export/destination.go":                   {2, "its own files, and policies and receipts, which go to text.Decode"},
	"cluster/audit/export/locate.go":                        {2, "exports, and a checkpoint, which goes to text.Decode"},
	"cluster/audit/export/series_member.go":                 {2, notText},
	"cluster/audit/tiles/disk.go":                           {1, ownFile},
	"cluster/engine/clock_confirm.go":                       {2, ownFile},
	"cluster/engine/db.go":                                  {1, ownFile},
	"cluster/durable/files_other.go":                        {1, notText},
	"cluster/durable/files_windows.go":                      {1, ownFile},
	"cluster/durable/tree_linux.go":                         {1, notText},
	"cluster/durable/tree_other.go":                         {1, notText},
	"cluster/node/backup_uses.go":                           {1, ownFile},
	"cluster/engine/raft_log_progress.go":                   {1, ownFile},
	"cluster/engine/raft_log_segment.go":                    {1, ownFile},
	"cluster/engine/nodefile.go":                            {2, ownFile},
	"hsm/process/guard.go":                                  {1, ownFile},
}

var (
	openingFunctions = []string{"os.ReadFile", "os.Open", "os.OpenFile", "os.OpenRoot", "os.OpenInRoot", "os.DirFS", "tls.LoadX509KeyPair", "zip.OpenReader"}
	// notShipped is code that reads no file of a user.
	notShipped = []string{
		"tests", "firmware-sim", "appliance/package", "appliance/tests", "cluster/failpoint", "cluster/audit/audittest",
		"hsm/hsmtest", "bin", "run",
	}
)

// A file that a person has saved may have a byte-order mark, UTF-16 or CRLF, and any size.
func TestUsersFilesGoThroughTheCommonReader(t *testing.T) {
	calls := countShippedCalls(t, opensForReading)
	for name, count := range calls {
		if listed := fileOpeners[name].calls; count > listed {
			t.Errorf("%s opens %d files by itself, and %d are listed. "+
				"Read a user's file with package textfile, and a secret with "+
				"config.ReadSecret. Add any other file to fileOpeners", name, count, listed)
		}
	}
	for name, listed := range fileOpeners {
		if calls[name] < listed.calls {
			t.Errorf("%s opens only %d files by itself: correct fileOpeners, which says that %s", name, calls[name], listed.why)
		}
	}
}

func opensForReading(call *ast.CallExpr) bool {
	return slices.Contains(openingFunctions, types.ExprString(call.Fun)) &&
		!strings.Contains(types.ExprString(call), "os.O_WRONLY")
}

// plainRenames counts the calls of os.Rename in each source file that may have some.
var plainRenames = map[string]int{
	"appliance/internal/admin/dev/folder.go": 1, // a lock in a temporary folder
	"cluster/audit/export/destination.go":    1, // it syncs the whole export at the end
	"cluster/audit/tiles/disk.go":            1, // it syncs each folder once for many tiles
	"cluster/durable/durable.go":             1,
}

func TestRenamesGoThroughPackageDurable(t *testing.T) {
	isRename := func(call *ast.CallExpr) bool { return types.ExprString(call.Fun) == "os.Rename" }
	for name, count := range countShippedCalls(t, isRename) {
		if count != plainRenames[name] {
			t.Errorf("%s calls os.Rename %d times, and plainRenames lists %d. A power cut can undo such a rename: "+
				"sync the file, and call durable.Rename", name, count, plainRenames[name])
		}
	}
}

// countShippedCalls returns the number of matching calls in each source file that ships.
func countShippedCalls(t *testing.T, matches func(*ast.CallExpr) bool) map[string]int {
	t.Helper()
	calls := map[string]int{}
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		name := strings.TrimPrefix(filepath.ToSlash(path), "../")
		switch {
		case err != nil || path == "..":
			return err
		case entry.IsDir() && (slices.Contains(notShipped, name) || entry.Name() == "testdata" || entry.Name()[0] == '.'):
			return filepath.SkipDir
		case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go"):
			calls[name], err = countCalls(path, matches)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return calls
}

func countCalls(path string, matches func(*ast.CallExpr) bool) (count int, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return 0, err
	}
	for node := range ast.Preorder(file) {
		call, isCall := node.(*ast.CallExpr)
		if isCall && matches(call) {
			count++
		}
	}
	return count, nil
}
