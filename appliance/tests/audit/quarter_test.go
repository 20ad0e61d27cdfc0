package audit

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/auditreport/reporttest"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/tests/rig"
)

const (
	scriptName     = `<script>alert("name")</script>`
	formulaName    = `=cmd|' calc'!A0`
	hostileService = `<img src="http://127.0.0.1:1/x">, country Mars;=1+1`
	leaverName     = "sam.leaver"
)

// If STRONGROOM_REPORTS names a folder, the reports and their inputs are kept there.
func TestAuditReportAgreesWithAQuarter(t *testing.T) {
	t.Parallel()
	q := liveThroughQuarter(t)
	q.compareAnswers(reporttest.ReadPage(t, q.path("q.html")))
	q.compareSpreadsheet()
	if folder := os.Getenv("STRONGROOM_REPORTS"); folder != "" {
		for _, name := range []string{"q.html", "q.csv", "q.tar", "q.names", "log.policy"} {
			rig.Write(t, folder+"/"+name, q.read(name))
		}
	}
	q.checkChangedFilesGiveNoReport()
	q.checkSearchesMissNothingSilently()
	q.checkNamesNeedAGrant()
	q.checkErasure()
}

// liveThroughQuarter ends with the export q.tar, its names, and the report q.html.
func liveThroughQuarter(t *testing.T) *quarter {
	q := startQuarter(t)
	q.admit(wire.ClientRequest{Role: "auditor", Name: "siem"})
	q.advanceTo(3)
	ann, ben, dora := q.hire("ann", "ann"), q.hire("ben", "ben"), q.hire("dora", "dora")
	sam := q.hire(leaverName, fmt.Sprintf("%s (account from %s to %s)", leaverName, q.date(3), q.date(48)))
	q.signIn(q.hire(scriptName, scriptName), quarterSignIn{service: hostileService, address: "192.0.2.7"})
	q.signIn(q.hire(formulaName, formulaName), quarterSignIn{service: "=cmd", address: "192.0.2.7"})
	staff := []*quarterFactor{ann, ben, dora, sam}

	happenings := map[int]func(){
		10: q.appointOfficers,
		17: func() { staff[1] = q.resetFactor(ben) },
		24: func() { staff[0] = q.replaceByImportedToken(ann) },
		31: q.lowerOfficerApprovals,
		40: func() { q.dismiss(sam, "0", "2"); staff = staff[:3] },
		42: func() { q.tryAfterLeaving(sam, refusedAsSuspended) },
		48: func() { q.awaitEntry(index.Query{Operation: "delete-account", Outcome: "done"}) },
		52: func() {
			q.tryAfterLeaving(&quarterFactor{
				App: sam.App, account: leaverName, label: leaverName + " (no account at that time)",
			}, refusedAsWrong)
		},
		62: func() { staff = append(staff, q.hire(leaverName, leaverName+" (account since "+q.date(62)+")")) },
		70: q.readLog,
		80: func() { q.dismiss(dora, "1", "0"); staff = slices.Delete(staff, 2, 3) },
		82: func() { q.letBackIn(dora) },
	}
	for day := 4; day < 89; day++ {
		q.advanceTo(day)
		if happen := happenings[day]; happen != nil {
			happen()
		}
		q.work(day, staff)
	}

	q.advanceTo(95)
	rig.Write(t, q.path("log.policy"), q.run("jo", 0, "audit", "policy"))
	q.run("jo", 0, "audit", "export", "--from", q.date(0), "--to", q.begin.AddDate(0, 3, -1).Format(time.DateOnly),
		"--out", q.path("q.tar"), "--names", q.path("q.names"))
	q.report(0, "q.tar", "q.names", "q.html")
	return q
}

func (q *quarter) report(wantCode int, export, names, out string) string {
	q.t.Helper()
	period := []string{"--from", q.date(0), "--to", q.begin.AddDate(0, 3, -1).Format(time.DateOnly)}
	return q.run("", wantCode, append([]string{
		"audit", "report", q.path(export), "--policy", q.path("log.policy"), "--names", q.path(names), "--out", q.path(out),
	}, period...)...)
}

func (q *quarter) read(name string) string {
	content, err := os.ReadFile(q.path(name))
	rig.Check(q.t, err)
	return string(content)
}

func (q *quarter) work(day int, staff []*quarterFactor) {
	ways := []quarterSignIn{{service: "Wiki", address: "192.0.2.7"}, {service: "Payroll", address: "198.51.100.7"}, {service: "vpn"}}
	for i, f := range staff {
		way := ways[day/2%len(ways)]
		if day%(i+3) != 0 {
			continue
		}
		if (day+i)%7 == 0 {
			q.signIn(f, quarterSignIn{service: way.service, address: way.address, refusal: refusedAsWrong})
		}
		q.signIn(f, way)
	}
}

func (q *quarter) appointOfficers() {
	var added []string
	for len(q.policy.Officers) < 32 {
		name := fmt.Sprintf("officer-%02d", len(q.policy.Officers)+1)
		added, q.policy.Officers = append(added, name), append(q.policy.Officers, name+" account=none "+q.newSigner(name))
	}
	q.storePolicy("alice", "bob")("officers", "2 in all: olga, otto",
		fmt.Sprintf("32 in all: olga, otto, %[1]s. Added, or changed in keys or account: %[1]s", strings.Join(added, ", ")))
}

// lowerOfficerApprovals changes a setting that comes after the 32 officers in the policy's JSON.
func (q *quarter) lowerOfficerApprovals() {
	q.policy.OfficerApprovals = 1
	q.storePolicy("bob", "carol")("officer_approvals", "2", "1")
}

func (q *quarter) resetFactor(lost *quarterFactor) *quarterFactor {
	token := rand.Text()
	sum := sha256.Sum256([]byte(token))
	p, err := q.openSession("olga").ResetAccounts(client.WithTenant(q.t.Context(), site.Tenant),
		wire.Resets{Accounts: []wire.Reset{{Account: lost.account, InvitationSHA256: sum[:]}}})
	rig.Check(q.t, err)
	q.approve(p, "olga", "otto")
	q.note("resets", lost.label, "Reset the account's factors", "olga", "approved by olga, otto in proposal "+p.ID)
	return q.redeem(lost, wire.NewSecret(token))
}

func (q *quarter) replaceByImportedToken(old *quarterFactor) *quarterFactor {
	q.policy.AllowImport = true
	q.storePolicy("alice", "carol")("allow_import", "off", "on")
	stepUp := quarterSignIn{service: "Portal", address: "192.0.2.7", isStepUp: true}
	id := q.signIn(old, stepUp)
	uri := wire.NewSecret("otpauth://totp/token?secret=" + (rand.Text() + rand.Text())[:32])
	answer, err := q.web.AddCredential(client.WithStepUp(q.t.Context(), id), old.account, wire.NewCredential{Authenticator: &wire.Authenticator{URI: uri}})
	rig.Check(q.t, err)
	token := q.addFactor(old, answer, uri)
	q.note("seeds", fmt.Sprint(answer.Entry), token.label, "Imported", token.id, "the owner's, proved in sign-in "+wire.BareSignInID(id))

	id = q.signIn(token, stepUp)
	_, err = q.web.RemoveCredential(client.WithStepUp(q.t.Context(), id), old.account, old.id, wire.Removal{})
	rig.Check(q.t, err)
	q.note("resets", old.label, "Remove a factor", "frontend web of acme", "the owner's, proved in sign-in "+wire.BareSignInID(id))
	q.policy.AllowImport = false
	q.storePolicy("carol")("allow_import", "on", "off")
	return token
}

// dismiss is told how many attempts will follow.
func (q *quarter) dismiss(f *quarterFactor, accepted, refused string) {
	q.clock.Advance(6 * time.Hour) // so the erasure is due after the work of the seventh day, and happens on the eighth
	_, err := q.web.DeleteAccount(client.WithoutOwner(q.t.Context()), f.account)
	rig.Check(q.t, err)
	q.note("leavers", f.label, "Deleted as a leaver: suspended at once, and erased after a wait", accepted, refused)
}

func (q *quarter) tryAfterLeaving(f *quarterFactor, refusal string) {
	q.signIn(f, quarterSignIn{service: "Payroll", address: "198.51.100.7", refusal: refusal})
	q.note("leavers-refused", f.label, refusal)
}

func (q *quarter) letBackIn(f *quarterFactor) {
	_, err := q.web.PutSuspension(q.t.Context(), f.account, wire.AccountSuspension{})
	rig.Check(q.t, err)
	q.signIn(f, quarterSignIn{service: "vpn"})
	q.note("leavers-accepted", f.label, "Accepted")
}

func (q *quarter) readLog() {
	q.admit(wire.ClientRequest{Role: "auditor", Name: "jo", NamesOf: []string{site.Tenant}})
	q.run("jo", 0, "log", "entries", "--tenant", site.Tenant, "--account", "ben")
	q.note("reads", "auditor jo", "Searched the log", "ben")
	q.awaitEntry(index.Query{Operation: "read-log", Actor: "spiffe://test/auditor/jo"})
	q.run("siem", 0, "log", "follow", "--from", "0", "--count", "1")
	q.note("reads", "auditor siem", "Followed the log live", "")
	q.awaitEntry(index.Query{Operation: "read-log", Actor: "spiffe://test/auditor/siem"})
	q.run("web", 1, "log", "entries")
	q.note("reads", "frontend web of acme", "Tried to use the log", "")
	q.awaitEntry(index.Query{Operation: "refuse-request"})
}

func (q *quarter) compareAnswers(page *reporttest.Page) {
	q.expectText(page.Text("verdict"), "Genuine and complete")
	q.expectText(page.Text("answers"), "any one officer can take over", "1, of which 1 after being let back in", "under a leaver's name: 1")
	newcomer := q.factors[len(q.factors)-1]
	q.compareRows("successors", [][]string{{fmt.Sprintf("since %s; accepted sign-ins: %d", q.date(62), newcomer.accepted)}, {"no"}},
		page.Rows("leavers", "New account under this name"))
	for list, columns := range map[string][]string{
		"sign-ins":         {"Entry", "Person", "Result", "Service", "Country", "Purpose", "Sign-in id"},
		"resets":           {"Person", "What", "Asked for by", "Authority"},
		"policy":           {"Setting", "Before", "After", "Proposed by", "Approved by", "Proposal"},
		"seeds":            {"Entry", "Person", "What", "Key", "Authority"},
		"leavers":          {"Person", "How", "Accepted after", "Refused after"},
		"leavers-accepted": {"Person", "Result"},
		"leavers-refused":  {"Person", "Result"},
		"reads":            {"Client", "What", "Searched for"},
	} {
		got := page.Rows(list, append([]string{"Time (UTC)"}, columns...)...)
		for _, row := range got {
			row[0] = row[0][:len(time.DateOnly)]
		}
		q.compareRows(list, q.rows[list], got)
	}

	var want [][]string
	for _, f := range q.factors {
		want = append(want, []string{f.id, f.label, fmt.Sprint(f.accepted), fmt.Sprint(f.refused), fmt.Sprint(f.others)})
	}
	got := page.Rows("keys", "Key", "Person", "Accepted sign-ins", "Refused sign-ins", "Other uses")
	got = slices.DeleteFunc(got, func(row []string) bool { return row[1] == "(the system)" }) // the node uses those when it likes
	slices.SortFunc(want, slices.Compare)
	slices.SortFunc(got, slices.Compare)
	q.compareRows("keys", want, got)
}

func (q *quarter) compareRows(list string, want, got [][]string) {
	q.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" || len(want) == 0 {
		q.t.Errorf("%s (-done +reported):\n%s", list, diff)
	}
	q.t.Logf("%s: %d rows", list, len(got))
}

func (q *quarter) compareSpreadsheet() {
	q.report(0, "q.tar", "q.names", "q.csv")
	asText := strings.NewReplacer("=cmd", "'=cmd", ";=", ";'=")
	var want, got [][]string
	for _, row := range q.rows["sign-ins"] {
		want = append(want, []string{"sign-in", row[1], asText.Replace(row[2]), row[3], asText.Replace(row[4])})
	}
	for _, row := range reporttest.ReadCSV(q.t, q.path("q.csv"), "kind", "entry", "person", "result", "service") {
		if row[0] == "sign-in" {
			got = append(got, row)
		}
	}
	q.compareRows("the spreadsheet's sign-ins", want, got)
}

func (q *quarter) expectText(text string, wanted ...string) {
	q.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			q.t.Errorf("%q is not in:\n%s", want, text)
		}
	}
}

func (q *quarter) checkChangedFilesGiveNoReport() {
	rig.Write(q.t, q.path("changed.tar"), strings.Replace(q.read("q.tar"), "officer_approvals: 2 -> 1", "officer_approvals: 2 -> 3", 1))
	rig.Write(q.t, q.path("changed.names"), strings.Replace(q.read("q.names"), `"ben"`, `"bob"`, 1))
	for _, out := range []string{"forged.html", "forged.csv"} {
		q.expectText(q.report(4, "changed.tar", "q.names", out), "its hash is not the one")
		q.expectText(q.report(4, "q.tar", "changed.names", out), "the lines before it were changed")
	}
	files, err := os.ReadDir(q.dir)
	rig.Check(q.t, err)
	for _, file := range files {
		if strings.HasPrefix(file.Name(), "forged") || strings.HasPrefix(file.Name(), ".") {
			q.t.Errorf("%s is left", file.Name())
		}
	}
}

func (q *quarter) checkSearchesMissNothingSilently() {
	search := func(wantCode int, args ...string) string {
		return q.run("jo", wantCode, append([]string{"log", "entries"}, args...)...)
	}
	signIns := len(q.rows["sign-ins"])
	q.expectText(search(0, "--kind", "sign-in", "--limit", fmt.Sprint(signIns)), fmt.Sprintf(": %d found", signIns))
	q.expectText(search(0, "--kind", "sign-in", "--limit", fmt.Sprint(signIns-1)), "there are more")
	q.expectText(search(0), "100 shown, and there are more")
	q.expectText(search(0, "--operation", "verify"), "--kind sign-in")
	q.expectText(search(1, "--operation", "verify-signin"), "the nearest are verify-sign-in")
	q.expectText(search(1, "--outcome", "acepted"), "the nearest are accepted")
	q.expectText(search(0, "--tenant", site.Tenant, "--operation", "set-policy", "--from", q.date(31), "--to", q.date(31)),
		": 1 found", "Store the whole policy")
	q.expectText(search(0, "--tenant", site.Tenant, "--account", leaverName), "erased accounts had this name")
}

func (q *quarter) checkNamesNeedAGrant() {
	q.expectText(q.run("siem", 1, "audit", "export", "--out", q.path("siem.tar"), "--names", q.path("siem.names")), "--names-of")
	if _, err := q.openSession("alice").GetLogEntries(q.t.Context(), wire.LogQuery{Export: wire.ExportNames}); err == nil {
		q.t.Error("an operator gets names without a grant")
	}
	config, err := client.Folder(q.path("jo")).TLS()
	rig.Check(q.t, err)
	if _, err := q.connect(config).GetLogEntries(q.t.Context(), wire.LogQuery{Export: wire.ExportNames, Cursor: "other/accounts/"}); err == nil {
		q.t.Error("a cursor leads to the names of another tenant")
	}
}

// checkErasure erases one person while names are kept, and one after that has ended. Both try again afterwards.
func (q *quarter) checkErasure() {
	const second = "erika.erased"
	erase := func(name string, day int) {
		_, err := q.web.DeleteAccount(client.WithoutOwner(q.t.Context()), name)
		rig.Check(q.t, err)
		q.advanceTo(day)
		q.awaitEntry(index.Query{Operation: "delete-account", Outcome: "done"})
	}
	erase(leaverName, 103)
	q.expectText(q.run("jo", 0, "log", "entries", "--tenant", site.Tenant, "--account", leaverName), "delete-account")
	q.policy.KeepNamesDays, q.policy.OfficerApprovals = 0, 2
	q.storePolicy("alice", "bob")
	q.awaitEntry(index.Query{Operation: "forget-names"})
	q.resetFactor(q.hire(second, second))
	erase(second, 111)
	for _, name := range []string{leaverName, second} {
		q.expectText(q.run("jo", 1, "log", "entries", "--tenant", site.Tenant, "--account", name), "no account of this name")
		q.signIn(&quarterFactor{App: site.App{Clock: q.clock}, account: name},
			quarterSignIn{service: "vpn", refusal: refusedAsWrong})
	}

	q.run("jo", 0, "audit", "export", "--out", q.path("whole.tar"), "--names", q.path("whole.names"))
	q.run("", 3, "audit", "report", q.path("whole.tar"), "--policy", q.path("log.policy"), "--names", q.path("whole.names"),
		"--out", q.path("whole.html")) // by the real clock, its end is in the future
	proposals, err := q.openSession("olga").GetProposals(q.t.Context())
	rig.Check(q.t, err)
	for what, text := range map[string]string{
		"the export": q.read("whole.tar"), "the names": q.read("whole.names"), "the report": q.read("whole.html"),
		"the accounts": q.run("web", 0, "account", "list"), "the proposals": fmt.Sprintf("%+v", proposals),
	} {
		for _, private := range []string{leaverName, second, "192.0.2.7", "Zurich"} {
			if strings.Contains(text, private) {
				q.t.Errorf("%q is in %s", private, what)
			}
		}
	}
}
