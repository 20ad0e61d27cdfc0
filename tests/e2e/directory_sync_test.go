//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// newSynchronisation writes the configuration of `strongroom connect directory`.
func newSynchronisation(t testing.TB, r *rig.Rack, tenant, settings string) (path string) {
	enroller, err := r.IssueClient(t.Context(), "enroller", tenant, "directory")
	rig.Check(t, err)
	return r.ClientConfig(t, enroller, settings)
}

func TestATenantOfRelease16GetsItsDirectoryIDsByOneProposal(t *testing.T) {
	t.Parallel()
	o, dir := openRelease(t, rig.Unpack(t, "testdata/release-1.6.0.tar.gz")), t.TempDir()
	people := slices.Sorted(maps.Keys(o.Credentials))
	d := rig.StartCompany(t, people...)
	config := newSynchronisation(t, o.rack, o.Tenant, d.Table())
	run := func(command string, want ...string) string {
		t.Helper()
		said := rig.Shell(t, dir, rig.Binary(t)+" "+command+" || echo exit $?")
		if slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(said, w) }) {
			t.Fatalf("%s: want %q in\n%s", command, want, said)
		}
		return said
	}
	synchronise := "connect directory run --config " + config
	run(synchronise+" --dry-run", fmt.Sprint(len(people), " people's accounts have no id"))
	run("connect directory list --config " + config + " >people.csv")
	link := func(operator firmwaresim.Credentials, want ...string) {
		t.Helper()
		run(fmt.Sprintf("account link --file people.csv --tenant %s --yes --client-config %s", o.Tenant, o.rack.ClientConfig(t, operator, "")), want...)
	}
	// The entries are of today, so the list doubts each account. The operators know better, and add more than one part has.
	operators := []firmwaresim.Credentials{o.rack.OperatorNamed("alice"), o.rack.OperatorNamed("bob")}
	link(operators[0], "links 0 accounts")
	rig.Shell(t, dir, `sed -i 's/,"the account is older.*/,/' people.csv`)
	const more = 60
	for i := range more {
		_, err := o.web.PutAccount(o.ctx, fmt.Sprint("p", i), wire.NewAccount{})
		rig.Check(t, err)
	}
	rig.Shell(t, dir, fmt.Sprintf("for i in $(seq 0 %d); do echo p$i,left-$i,,,; done >>people.csv", more-1))
	link(operators[0], "more accounts: ", "nobody is notified", "nothing is linked yet")
	link(operators[1], fmt.Sprintf("%d of %[1]d linked", len(people)+more))
	proposals, err := o.rack.Operator.GetProposals(o.ctx)
	rig.Check(t, err)
	if links := slices.DeleteFunc(proposals.Proposals, func(p wire.Proposal) bool { return !strings.Contains(p.Text, "link-accounts") }); len(links) != 1 {
		t.Errorf("it took %d proposals", len(links))
	}

	run(synchronise, "--allow-departures 60", "exit 4")
	run(synchronise+" --allow-departures 60 --output json", `"suspended": 60`)
	o.verify("a code after the link", o.Account, o.hotp(1), wire.Accepted)
	d.Disable(o.Account)
	run(synchronise+" --output json", `"suspended": 1,`)
	o.verify("a leaver's code", o.Account, o.hotp(2), wire.Wrong)
}

// runAndWatchMemory runs the program, and returns its largest resident size in bytes. The kernel's own figure for a child would include
// the size of this process.
func runAndWatchMemory(b *testing.B, arguments ...string) (peak int) {
	var said bytes.Buffer
	run, ended := exec.Command(rig.Binary(b), arguments...), make(chan error, 1)
	run.Stderr = &said
	rig.Check(b, run.Start())
	go func() { ended <- run.Wait() }()
	for look := time.Tick(5 * time.Millisecond); ; {
		select {
		case err := <-ended:
			if err != nil {
				b.Fatalf("%v: %s", err, said.Bytes()[max(0, said.Len()-2000):])
			}
			return peak
		case <-look:
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", run.Process.Pid)) // it may have ended
			_, line, _ := strings.Cut(string(status), "VmHWM:")
			var kiB int
			_, _ = fmt.Sscan(line, &kiB)
			peak = max(peak, kiB<<10)
		}
	}
}

// BenchmarkDirectorySynchronisation runs the program against three nodes. Each run is one start of `connect directory run`.
func BenchmarkDirectorySynchronisation(b *testing.B) {
	for _, people := range []int{200, 2000, 20000} {
		b.Run(fmt.Sprint(people), func(b *testing.B) {
			r, d, smtp := rig.Power(b), rig.StartCompany(b, "ann"), rig.StartMailServer(b)
			settings := fmt.Sprintf("group = %q\nurl = \"https://2fa.acme.example\"\ncompany = \"ACME\"\nhelp = \"Hal\"\n%s",
				d.AddGroup("Staff", "ann"), d.Table())
			if people <= 2000 { // the mail server would be all that a larger run measures
				settings += smtp.Table(smtp.SMTPS)
			}
			d.AddMany(people-1, "Staff")
			config := newSynchronisation(b, r, r.Tenant(b).Name, settings)
			measure := func(what string) {
				before, began := r.Head(b), time.Now()
				peak := runAndWatchMemory(b, "connect", "directory", "run", "--config", config)
				b.ReportMetric(time.Since(began).Seconds(), what+"-s")
				b.ReportMetric(float64(r.Head(b)-before), what+"-entries")
				b.ReportMetric(float64(peak)/1e6, what+"-MB")
			}
			measure("first")
			for range b.N { // b.Loop would drop the metrics of the first run
				measure("idle")
			}
			d.Add("newcomer")
			d.AddMember("Staff", "newcomer")
			measure("newcomer")
		})
	}
}
