//go:build e2e

package manual

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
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
	r.replace("2026-06-30", today())
	r.follow("audit.md", "Export", 0, "out 2026-q2.tar")
	r.follow("audit.md", "Verify", 0, "verified every entry", "consistent with")

	r.run("strongroom audit export --out q1.tar --names q1.names --client-config auditor.toml")
	r.follow("audit-report.md", "Make a report for an auditor", 0, "and wrote q1.html")
	r.expect(r.read("q1.html"), r.tenant.Name, ">ben<")

	r.shell("mkdir exports && cp 2026-q1.tar 2026-q2.tar q1.tar q1.names exports/")
	r.replace("2026-01-01", yesterday(), "2026-03-31", lastOfPeriod)
	r.follow("audit-report.md", "Use several exports", 0, "of the 3 exports", "and wrote period.html")
	r.expect(r.read("period.html"), "Genuine and complete", ">ben<")
}

func archiveLog(r *reader) {
	const page = "archive.md"
	var server postgres.Server
	r.t.Cleanup(func() { rig.Check(r.t, server.Stop()) })
	superuser := server.Database(r.t)
	statements := blocks(r.t, page+"#Set it up", "sql")
	r.write("roles.sql", statements[0])
	r.shell("psql -X -v ON_ERROR_STOP=1 -f roles.sql '" + superuser + "'")

	host := regexp.MustCompile(`host=\S+`)
	login := host.ReplaceAllLiteralString(rig.Block(r.t, page, "ini"), host.FindString(superuser))
	r.write("owner-db.conf", login)
	r.write("grants.sql", statements[1])
	r.signIn("ann")
	r.follow(page, "Set it up", 0)
	r.follow(page, "Set it up", 1, "new entries are stored")
	r.follow(page, "Set it up", 2, "GRANT GRANT GRANT")

	r.write("archive-db.conf", strings.Replace(login, "audit_owner", "archiver", 1))
	r.write("client.toml", edit(r.t, rig.Block(r.t, page, "toml"), r.nodesSetting()+"\n"))
	r.signIn("ben")
	r.follow(page, "Run it", 0)
	r.follow(page, "Run it", 1)
	r.follow(page, "Run it", 2, "new entries are stored")

	r.write("auditor-db.conf", strings.Replace(login, "audit_owner", "auditor", 1))
	r.follow(page, "Check it", 0, "SIZE")
	r.replace("--from 2026-01-01 --to 2026-03-31", "--from "+yesterday()+" --to "+today())
	r.follow(page, "Export from it", 0, "out archived.tar")

	signForArchive(r)
}

func sendLogToSIEM(r *reader) {
	r.replace("2026-07-01", yesterday())
	r.edit = func() { r.editConfig("siem", "syslog = ", `file = "events.json"`) }
	r.follow("siem.md", "Send the log to a SIEM", 0)
	r.signIn("ann")
	last := `"index":` + strconv.FormatInt(r.rack.Head(r.t)-1, 10) + ","
	rig.Eventually(r.t, func(context.Context) error {
		events, err := os.ReadFile(r.path("etc/strongroom/events.json"))
		if err == nil && !strings.Contains(string(events), last) {
			err = fmt.Errorf("no event has %s", last)
		}
		return err
	})
	r.services["siem"].Stop()

	r.write("auditor.toml", r.clientSettings(r.admit(firmwaresim.Auditor, "")))
	r.run(rig.Commands(r.t, "audit.md", "Export")[0][0])
	lost := r.shell("sed 3d etc/strongroom/events.json >events.log; sed -n 3p etc/strongroom/events.json")
	r.replace("2026-07-31", today(), ">lost.json", ">lost.json; echo exit code $?")
	r.follow("siem.md", "Find what the SIEM has lost", 0, "exit code 4")
	if got := r.read("lost.json"); !strings.HasPrefix(got, lost) {
		r.t.Errorf("lost.json has\n%s\nand the SIEM has lost\n%s", got, lost)
	}
}

func openConsole(r *reader) {
	r.write("auditor.toml", r.clientSettings(r.admit(firmwaresim.Auditor, "")))
	r.run("strongroom audit policy >strongroom.policy")
	line := rig.Commands(r.t, "monitoring.md", "The console")[0][0] + " --client-config auditor.toml"
	r.replace("strongroom console", "exec "+rig.Binary(r.t)+" console")
	link := rig.Start(r.t, "bash", "-c", r.script(line)).Await(`(http://127\.0\.0\.1:\S+)\n`)
	r.run(curl+"'"+link+"'", "<title>Strongroom</title>")
}
