//go:build e2e

package manual

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/postgres"
	"strongroom.internal/tests/rig"
)

func today() string { return time.Now().UTC().Format(time.DateOnly) }

// yesterday begins before the rack's log, even if the test runs through midnight.
func yesterday() string { return time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly) }

// signIn gives the log the sign-in of a new person, and waits for its signature.
func (r *reader) signIn(account string) {
	r.t.Helper()
	r.run("strongroom account verify "+account+" --client-config web-1.toml <<<"+r.enrolAndGetCode(account), "outcome accepted")
	r.rack.Signed(r.t, 0, r.rack.Head(r.t))
}

func exportAndVerifyLog(r *reader) {
	const verifier = "strongroom.internal/appliance/cmd/strongroom-verify"
	rig.Check(r.t, inputs.AddPackages(r.t.Context(), verifier))
	rig.Shell(r.t, "", "go build -buildvcs=false -ldflags='-s -w' -o "+r.path("bin")+" "+verifier)
	r.run("strongroom client key auditor --authority authority.pem >auditor.pub")
	r.run("strongroom client admit --role auditor --name auditor --public-key auditor.pub --names-of acme")
	r.write("auditor.toml", r.clientSettings("auditor"))
	r.replace("2026-04-01", yesterday())
	r.signIn("ann")
	r.run("strongroom audit export --out 2026-q1.tar --client-config auditor.toml")
	r.signIn("ben")
	lastOfPeriod := strconv.FormatInt(r.rack.Head(r.t)-1, 10) // an index, because no day has ended yet
	r.replace("2026-06-30", lastOfPeriod)
	r.follow("block:audit-export", "out 2026-q2.tar")
	r.follow("block:audit-verify", "block:audit-verify-output")

	r.run("strongroom audit export --out q1.tar --names q1.names --client-config auditor.toml")
	r.replace("2026-01-01", yesterday(), "2026-03-31", lastOfPeriod)
	r.follow("block:audit-report", "block:audit-report-output")
	r.expect(r.read("q1.html"), r.tenant.Name, ">ben<")

	r.shell("mkdir exports && cp 2026-q1.tar 2026-q2.tar q1.tar q1.names exports/")
	r.follow("block:audit-report-series", "of the 3 exports", "and wrote period.html")
	r.expect(r.read("period.html"), "Genuine and complete", ">ben<")

	runAuditJob(r)
}

// runAuditJob runs the scheduled job on its first day, on a quiet one, and after a sign-in.
func runAuditJob(r *reader) {
	r.write("audit-job", codeblock.Text(r.t, "block:audit-job"))
	job := "PATH=" + filepath.Dir(rig.Binary(r.t)) + ":$PATH sh audit-job"
	r.run(job)
	r.run(job)
	r.signIn("cleo")
	r.run(job)
	r.expect(r.read("result.txt"), "all of it is here", "consistent with", "verify accepted 1 ")

	const verifyAgain = "strongroom audit verify q1.tar --policy strongroom.policy --since q1.tar"
	r.run(verifyAgain+" --require-complete --max-age 1h; echo exit code $?", "nothing that is newer", "exit code 3")
}

func archiveLog(r *reader) {
	var server postgres.Server
	r.t.Cleanup(func() { rig.Check(r.t, server.Stop()) })
	superuser := server.Database(r.t)
	r.write("roles.sql", codeblock.Text(r.t, "block:archive-roles"))
	r.shell("psql -X -v ON_ERROR_STOP=1 -f roles.sql '" + superuser + "'")

	host := regexp.MustCompile(`host=\S+`)
	login := host.ReplaceAllLiteralString(codeblock.Text(r.t, "block:archive-login"), host.FindString(superuser))
	r.write("owner-db.conf", login)
	r.write("grants.sql", codeblock.Text(r.t, "block:archive-grants"))
	r.signIn("ann")
	r.follow("block:archive-policy")
	r.follow("block:archive-first-run", "block:archive-first-run-output")
	r.follow("block:archive-grant", "GRANT GRANT GRANT")

	r.write("archive-db.conf", strings.Replace(login, "audit_owner", "archiver", 1))
	r.getClientCode()
	r.signIn("ben")
	r.follow("block:archive-key")
	r.follow("block:archive-admit")
	r.follow("block:archive-start", "new entries are stored")

	r.write("auditor-db.conf", strings.Replace(login, "audit_owner", "auditor", 1))
	r.follow("block:archive-check", "block:archive-check-output")
	r.replace("--from 2026-01-01 --to 2026-03-31", "--from "+yesterday()+" --to "+today())
	r.follow("block:archive-export", "out archived.tar")

	signForArchive(r)
}

func sendLogToSIEM(r *reader) {
	r.edit = func() { r.editConfig("siem", "syslog = ", `file = "events.json"`) }
	r.follow("block:siem-setup")
	awaitSignInEvent(r)
	compareSIEMWithLog(r)
}

// deploySIEM writes events to a file. The tutorial's test covers syslog.
func deploySIEM(r *reader) {
	section, _, _ := strings.Cut(codeblock.Text(r.t, "block:siem-company"), "syslog = ")
	r.deployConnector("siem", section+`file = "events.json"`, "block:siem-apply")
	awaitSignInEvent(r)
}

func awaitSignInEvent(r *reader) {
	r.signIn("ann")
	last := `"index":` + strconv.FormatInt(r.rack.Head(r.t)-1, 10) + ","
	rig.Eventually(r.t, func(context.Context) error {
		events, err := os.ReadFile(r.path("etc/strongroom/events.json"))
		if err == nil && !strings.Contains(string(events), last) {
			err = fmt.Errorf("no event has %s", last)
		}
		return err
	})
}

func compareSIEMWithLog(r *reader) {
	r.services["siem"].Stop()

	r.write("auditor.toml", r.clientSettings(r.admit(firmwaresim.Auditor, "")))
	r.run(codeblock.Commands(r.t, "block:audit-export")[0])
	lost := r.shell("sed 3d etc/strongroom/events.json >events.log; sed -n 3p etc/strongroom/events.json")
	r.replace("2026-07-01", yesterday(), "2026-07-31", today(), ">lost.json", ">lost.json; echo exit code $?")
	r.follow("block:siem-compare", "block:siem-compare-output", "exit code 4")
	if got := r.read("lost.json"); !strings.HasPrefix(got, lost) {
		r.t.Errorf("lost.json has\n%s\nand the SIEM has lost\n%s", got, lost)
	}
}

func openConsole(r *reader) {
	r.write("auditor.toml", r.clientSettings(r.admit(firmwaresim.Auditor, "")))
	r.run("strongroom audit policy >strongroom.policy")
	line := codeblock.Commands(r.t, "block:console")[0] + " --client-config auditor.toml"
	r.replace("strongroom console", "exec "+rig.Binary(r.t)+" console")
	link := rig.Start(r.t, "bash", "-c", r.script(line)).Await(`(http://127\.0\.0\.1:\S+)\n`)
	r.run(curl+"'"+link+"'", "<title>Strongroom</title>")
}
