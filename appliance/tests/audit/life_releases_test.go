//go:build e2e && interop

package audit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// verifierVariable names the verifier of the last release.
const verifierVariable = "STRONGROOM_LAST_VERIFIER"

func TestInteropLastReleaseVerifiesNewExports(t *testing.T) {
	if os.Getenv(verifierVariable) == "" {
		verifier := filepath.Join(t.TempDir(), "strongroom-verify")
		rig.BuildLastRelease(t, "strongroom-verify", verifier)
		t.Setenv(verifierVariable, verifier)
	}

	t.Run("years", verifyExportsOfYears)
	t.Run("rare-entries", verifyExportsOfRareEntries)
	t.Run("dismissals", verifyExportsOfDismissals)
}

// verifyExportsOfYears gives the last release's verifier each export that a life has made: from the node before
// and after deletions and restores, by a keeper, and from the SQL archive.
func verifyExportsOfYears(t *testing.T) {
	rig.RunAt(t, lifeBegins, func() {
		l := startLife(t, 0)
		l.startArchive()
		l.liveForYears()
		l.logRemainingOperations()

		for _, pattern := range []string{"*-all.tar", "*-node.tar", "*-archive.tar", "east.exports/*.tar"} {
			exports, err := filepath.Glob(l.path(pattern))
			if len(exports) == 0 {
				t.Fatalf("the life has no export %s: %v", pattern, err)
			}
			for _, path := range exports {
				l.checkWithLastRelease(path)
			}
			t.Logf("the last release has verified %d exports %s", len(exports), pattern)
		}
	})
}

// rareOperations must each be in an export, although a life may lack them.
var rareOperations = []string{
	"issue-token", "report-refusal", "count-refusals", "withhold-names",
	"make-backup", "open-backup", "store-backup", "drill-recovery", "report-safe", "stop-former-nodes",
	"start-log-deletion", "record-log-copy", "report-log-copy", "prune-log", "stop-log-deletion",
}

// logRemainingOperations makes the entries that a life lacks or may have lost, and has them exported.
func (l *life) logRemainingOperations() {
	for _, step := range []func(){l.lockAccount, l.tryOutsideGroup, l.useSingleSignOn, l.useWaiver, l.makeBackup} {
		l.wait(site.Day)
		step()
	}

	ctx, backup := l.T.Context(), l.backups[len(l.backups)-1].path
	_, err := l.rack.Run(ctx, "", "backup", "verify", backup, "--config", l.chassis().ConfigFile())
	rig.Check(l.T, err)
	pin, err := os.ReadFile(l.rack.Safe.SOPINFile())
	rig.Check(l.T, err)
	_, err = l.rack.RunAs(ctx, l.rack.Rack.Operator(), string(pin),
		"backup", "verify", backup, "--safe", l.rack.Safe.ConfigFile())
	rig.Check(l.T, err)

	lastAuditor := "spiffe://" + l.rack.TrustDomain() + "/auditor/" + l.auditor
	rig.Check(l.T, l.rack.ApproveCommand(l.T, "client", "withhold-names", lastAuditor))
	rig.Check(l.T, l.rack.ApproveCommand(l.T, "log", "stop-deleting"))
	l.isDeleting = false

	l.wait(site.Day)
	l.audit()

	kept := rig.Shell(l.T, l.copyFolder("east"), "cat *.tar")
	for _, operation := range rareOperations {
		if !strings.Contains(kept, operation) {
			l.T.Errorf("no export has an entry %s", operation)
		}
	}
}

// verifiedRange is what both releases say of an export.
type verifiedRange struct{ From, To, Entries, Verified int64 }

// checkWithLastRelease trusts the keys that the export names, because each restore has changed them.
func (l *life) checkWithLastRelease(path string) {
	policy := rig.Write(l.T, l.path("export.policy"), rig.Shell(l.T, l.dir, fmt.Sprintf("tar -xOf %q policy", path)))
	command := fmt.Sprintf("%q verify %q --policy %q --output json", os.Getenv(verifierVariable), path, policy)
	var got verifiedRange
	rig.Check(l.T, json.Unmarshal([]byte(rig.Shell(l.T, l.dir, command)), &got))
	if got.Entries == 0 {
		return
	}

	var want verifiedRange // the last release has taken the exporter's period
	present := l.run("audit", "verify", path, "--policy", policy, "--output", "json",
		"--from", fmt.Sprint(got.From), "--to", fmt.Sprint(got.To-1))
	rig.Check(l.T, json.Unmarshal([]byte(present.stdout), &want))
	if got != want {
		l.T.Errorf("the last release says %+v of %s, want %+v", got, path, want)
	}
}
