//go:build interop

package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/postgres"
	"strongroom.internal/tests/rig"
)

// TestThePackagedArchiverRunsBehindPgBouncer runs the commands of the package's units against a cluster.
func TestThePackagedArchiverRunsBehindPgBouncer(t *testing.T) {
	var server postgres.Server
	t.Cleanup(func() { rig.Check(t, server.Stop()) })
	r, dir := &judges{Rack: rig.Power(t)}, t.TempDir()
	rig.Write(t, dir+"/archive-db.conf", "[audit]\n"+strings.ReplaceAll(server.Pooled(t), " ", "\n"))
	auditor, err := r.IssueClient(t.Context(), firmwaresim.Auditor, "", "archive")
	rig.Check(t, err)
	config := r.ClientConfig(t, auditor, "")
	here := strings.NewReplacer("/usr/bin/strongroom", rig.Binary(t), "/etc/strongroom", dir,
		"/var/lib/strongroom-client-strongroom-archive/client.toml", config, "Environment=", "export ", "ExecStart=", "")
	unit := func(name string) string {
		text, err := os.ReadFile(filepath.Join("../../appliance/package/systemd", name))
		rig.Check(t, err)
		lines := regexp.MustCompile(`(?m)^(Environment|ExecStart)=.*`).FindAllString(strings.ReplaceAll(string(text), "%i", "strongroom-archive"), -1)
		return here.Replace(strings.Join(lines, "\n"))
	}
	archive, renew := unit("strongroom-archive.service"), unit("strongroom-renew@.service")

	r.signed(t)
	rig.Shell(t, dir, fmt.Sprintf("%s audit policy --client-config %s >log.policy\n%s\n%s\n%[3]s", rig.Binary(t), config, archive, renew))
	// The second run follows the first so soon that it gets no entry of its own.
	runs, err := r.Operator.GetLogEntries(t.Context(), wire.LogQuery{Operation: "record-archive-run"})
	rig.Check(t, err)
	if len(runs.Entries) != 1 || !strings.Contains(runs.Entries[0], "next within 72 hours") {
		t.Fatalf("the cluster has recorded these runs: %q", runs.Entries)
	}

	run, err := audit.ParseEntry([]byte(runs.Entries[0]))
	rig.Check(t, err)
	rig.Check(t, r.Approved(t.Context())(r.Operator.Suspend(t.Context(), wire.Suspension{Client: run.Actor})))
	if said := rig.Shell(t, dir, archive+` 2>&1 || echo "exit code $?"`); !strings.Contains(said, "(403)") || !strings.Contains(said, "exit code 1") {
		t.Errorf("with a key that is refused: %s", said)
	}
}
