package auditreport

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"

	"strongroom.internal/appliance/internal/auditreport/reporttest"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/tests/inputs"
)

// appliance/tests compares a report with what a real node has lived through. These tests have the logs that no node of today writes.

var logStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func pseudonymOf(number int64) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, number)))
}

func jsonLine(t testing.TB, v any) string {
	line, err := json.Marshal(v)
	check(t, err)
	return string(line) + "\n"
}

// specimen describes a signed log. Each page of names gets an entry after the others.
type specimen struct {
	size  int64
	entry func(index int64) audit.Entry // its time counts from logStart
	names [][]audit.Name
	parts int64 // how many exports the folder "parts" gets, which together have the whole log
}

func specimenOf(entries ...audit.Entry) specimen {
	return specimen{size: int64(len(entries)), entry: func(i int64) audit.Entry { return entries[i] }}
}

func (s specimen) encodePages(t testing.TB) (pages []string) {
	for i, names := range s.names {
		var page strings.Builder
		page.WriteString(jsonLine(t, audit.NamesPage{
			Tenants: []string{"acme"}, After: strings.Repeat("x", i), Next: strings.Repeat("x", (i+1)%len(s.names)),
		}))
		for _, name := range names {
			page.WriteString(jsonLine(t, name))
		}
		pages = append(pages, page.String())
	}
	return pages
}

// export writes the files that an auditor gets into a folder, and returns the command for their report.
func (s specimen) export(t testing.TB, dir string) *Command {
	pages := s.encodePages(t)
	edit := func(_ string, index int64, line []byte) []byte {
		e := s.entry(min(index, s.size-1))
		if index >= s.size {
			detail := fmt.Sprintf("names, %s%x", audit.DetailNamesHash, sha256.Sum256([]byte(pages[index-s.size])))
			e = audit.Entry{Time: e.Time, Operation: audit.OpReadLog, Detail: detail}
		}
		if e.Index, e.Time = index, logStart.UnixMilli()+e.Time; e.Outcome == "" {
			e.Outcome = "done"
		}
		return e.AppendJSON(line[:0])
	}
	log, err := audittest.MakeLog(audittest.Config{Trees: []int64{s.size + int64(len(pages))}, Edit: edit, Dir: t.TempDir()})
	check(t, err)
	c := &Command{Export: dir + "/export", Policy: dir + "/policy", Out: dir + "/report.html", Say: func(string, ...any) {}}
	c.MaxAge = anyAge
	_, err = export.Run(t.Context(), log, export.Config{Out: c.Export})
	check(t, err)
	for part, size := int64(0), log.All[0].Size; part < s.parts; part++ {
		asked := export.Asked{From: fmt.Sprint(part * size / s.parts), To: fmt.Sprint((part+1)*size/s.parts - 1)}
		_, err = export.Run(t.Context(), log, export.Config{Out: fmt.Sprintf("%s/parts/%d.tar", dir, part), Asked: asked})
		check(t, err)
	}
	policy, err := log.Policy(t.Context())
	check(t, err)
	check(t, os.WriteFile(c.Policy, policy, 0o600))
	for i := range pages {
		proof, err := log.Receipt(t.Context(), s.size+int64(i))
		check(t, err)
		pages[i] += jsonLine(t, audit.NamesProof{Proof: string(proof)})
	}
	if pages != nil {
		c.Names = dir + "/names"
		check(t, os.WriteFile(c.Names, []byte(strings.Join(pages, "")), 0o600))
	}
	return c
}

// anyAge lets a made-up log pass as a fresh one.
const anyAge = "876000h"

func makePage(t *testing.T, c *Command) *reporttest.Page {
	t.Helper()
	c.Out = filepath.Join(t.TempDir(), "report.html")
	check(t, c.Run(t.Context()))
	return reporttest.ReadPage(t, c.Out)
}

// makePageOfWrongTokens is makePage for a log with ID tokens that have no valid session.
func makePageOfWrongTokens(t *testing.T, c *Command) *reporttest.Page {
	t.Helper()
	if err := c.Run(t.Context()); !export.Refused(err) {
		t.Errorf("the report ends with %v", err)
	}
	return reporttest.ReadPage(t, c.Out)
}

func expectRows(t *testing.T, got [][]string, want ...[]string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func expectText(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Errorf("%q is not in %.1000q", want, text)
	}
}

func TestExportsOfEarlierReleasesGiveReports(t *testing.T) {
	for _, release := range []string{"1.5.0", "1.6.0", "1.7.0"} {
		dir := t.TempDir()
		archive := "../../../tests/e2e/testdata/release-" + release + ".tar.gz"
		inputs.AddFiles(archive)
		check(t, exec.Command("tar", "xzf", archive, "-C", dir, "./export.tar", "./log.policy").Run())
		page := makePage(t, &Command{Export: dir + "/export.tar", Policy: dir + "/log.policy", MaxAge: anyAge, Say: t.Logf})
		expectText(t, page.Text("answers"), "From where is not recorded")
		expectText(t, page.Text("answers"), "reads were not recorded")
		expectRows(t, page.Rows("sign-ins", "Country", "Purpose")[:1], []string{notRecorded, notRecorded})
		if first := page.Rows("policy", "Before", "Proposed by", "Approved by")[0]; first[0] != notRecorded || !strings.Contains(first[2], first[1]) {
			t.Errorf("%s: the first change of the policy is %q", release, first)
		}
		for _, row := range page.Rows("changes", "Kind", "What") {
			if row[0] == string(audit.KindUnknown) {
				t.Errorf("%s: the operation %s has no row", release, row[1])
			}
		}
	}
}

func TestOldActsBelongToTheApprovalBeforeThem(t *testing.T) {
	const bob = "spiffe://x/operator/bob"
	approval := audit.Entry{Actor: bob, Operation: "approve-act", Subject: "p1", Detail: `by bob; approved by ["alice" "bob"]`}
	policy := func(detail string) audit.Entry {
		return audit.Entry{Actor: bob, Operation: "set-policy", Subject: "acme", Detail: detail}
	}
	page := makePage(t, specimenOf(
		approval, policy(`{"browser_days":5}`),
		approval, policy(`{"browser_days":6,"managed":true}`),
		approval, policy(`{"officers":["`+strings.Repeat("x", audit.MaxDetail)+`"]}`),
		approval, audit.Entry{Actor: bob, Operation: "reset-accounts"}, audit.Entry{Actor: bob, Operation: "reset-account", Account: pseudonymOf(1)},
		audit.Entry{Actor: bob, Operation: "write-remark", Detail: "proposal aaaaaaaaaaaaaaaa, proposed by carol, approved by carol dave"},
		audit.Entry{Operation: "raise-level", Detail: `to 6, by release "1.8.0"`},
	).export(t, t.TempDir()))
	expectRows(t, page.Rows("policy", "Entry", "Before", "After", "Approved by"),
		[]string{"1", notRecorded, `{"browser_days":5}`, "alice, bob"}, []string{"3", "5", "6", "alice, bob"},
		[]string{"3", "off", "on", "alice, bob"}, []string{"5", notRecorded, notRecorded, "alice, bob"})
	expectRows(t, page.Rows("resets", "Asked for by", "Authority"), []string{notRecorded, "approved by alice, bob in proposal p1"})
	expectRows(t, page.Rows("decisions", "Approved by")[:1], []string{"no approval is recorded"})
	expectText(t, page.Text("answers"), "Before entry 10 of 2026-01-01 00:00:00, reads were not recorded")
}

// A node refuses line breaks in names and services, but an auditor doesn't trust nodes.
func TestHostileTextsStayText(t *testing.T) {
	for text, want := range map[string]struct{ page, cell string }{
		"</td><script>alert(1)</script>": {"</td><script>alert(1)</script>", "</td><script>alert(1)</script>"},
		"a\r\n=cmd":                      {`a\r\n=cmd`, `a\r\n=cmd`},
		"=cmd":                           {"=cmd", "'=cmd"},
		` @x;-1,"y"`:                     {` @x;-1,"y"`, `' @x;'-1,"y"`},
		"Zoë\u202e":                      {`Zoë\u202e`, `Zoë\u202e`},
	} {
		s := specimenOf(
			audit.Entry{Operation: "begin-sign-in", Account: pseudonymOf(1), Subject: "s1", Detail: "purpose browser, service " + text},
			audit.Entry{Operation: "verify-sign-in", Account: pseudonymOf(1), Subject: "s1", Outcome: "accepted"})
		s.names = [][]audit.Name{{{Pseudonym: pseudonymOf(1), Account: "0b51a5f1", Login: text, Created: 1}}}
		c := s.export(t, t.TempDir())
		c.Filter = Filter{Kind: "sign-in", Person: text}
		expectRows(t, makePage(t, c).Rows("sign-ins", "Person", "Service"), []string{want.page, want.page})
		c.Out += ".csv"
		check(t, c.Run(t.Context()))
		expectRows(t, reporttest.ReadCSV(t, c.Out, "person", "service"), []string{want.cell, want.cell})
	}
}

// A policy with many rules and groups is that long.
func TestCellsFitIntoExcel(t *testing.T) {
	const excelLimit = 32_767
	for name, detail := range map[string]string{
		"letters": strings.Repeat("x", 40_000), "quotes": "x" + strings.Repeat(`"`, 40_000), "umlauts": "x" + strings.Repeat("ë", 40_000),
		"escapes": strings.Repeat("\u202e", 10_000),
	} {
		var entries []audit.Entry
		for _, piece := range (&audit.Entry{Operation: "set-policy", Subject: "acme", Detail: detail}).SplitLongDetail() {
			entries = append(entries, *piece)
		}
		c := specimenOf(entries...).export(t, t.TempDir())
		c.Out += ".csv"
		check(t, c.Run(t.Context()))
		row := reporttest.ReadCSV(t, c.Out, "detail", "operation")[0]
		if cell := row[0]; len(cell) > excelLimit || !utf8.ValidString(cell) || !strings.Contains(cell, "shortened here") || row[1] != "set-policy" {
			t.Errorf("%s: the detail of %q has %d bytes, and ends with %q", name, row[1], len(cell), cell[max(0, len(cell)-80):])
		}
	}
}

func TestNamesMayBeSavedAgainButNotChanged(t *testing.T) {
	s := specimenOf(audit.Entry{Operation: "verify", Account: pseudonymOf(1), Outcome: "accepted"})
	for i, name := range []string{"ann", "zoë", "ben"} {
		s.names = append(s.names, []audit.Name{{Pseudonym: pseudonymOf(int64(i)), Account: name, Created: 1, Left: 1000}})
	}
	c := s.export(t, t.TempDir())
	raw, err := os.ReadFile(c.Names)
	check(t, err)
	good := string(raw)
	lines := strings.SplitAfter(good, "\n")
	changed := []string{strings.Replace(good, "zoë", "zoe", 1), strings.Replace(good, `,"left":1000`, "", 1), good + lines[1], good + good}
	for from := range len(lines) - 1 { // each run of lines is removed, also whole pages
		for to := from + 1; to < len(lines); to++ {
			changed = append(changed, strings.Join(lines[:from], "")+strings.Join(lines[to:], ""))
		}
	}
	for _, names := range changed {
		check(t, os.WriteFile(c.Names, []byte(names), 0o600))
		if err := c.Run(t.Context()); !export.Refused(err) {
			t.Fatalf("%v for:\n%s", err, names)
		}
	}

	notepad, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(good+"\n", "\n", "\r\n"))
	check(t, err)
	check(t, os.WriteFile(c.Names, []byte(notepad), 0o600))
	expectRows(t, makePage(t, c).Rows("leavers-accepted", "Person", "Left (UTC)"), []string{"zoë", "1970-01-01 00:00:01"})
}

func TestHugeNameIsRefusedBeforeItIsKept(t *testing.T) {
	huge := strings.Repeat("n", maxNamesLine/2)
	for _, name := range []audit.Name{{Account: huge}, {Login: huge}, {Tenant: huge}} {
		s := specimenOf(audit.Entry{Operation: "verify"})
		name.Pseudonym = pseudonymOf(1)
		s.names = [][]audit.Name{{name}}

		err := s.export(t, t.TempDir()).Run(t.Context())
		if !export.Refused(err) || !strings.Contains(err.Error(), "line 2: its name has more than") {
			t.Errorf("got %v", err)
		}
	}
}

// reporttest refuses a page of 20 MB.
func TestFullListsSaySoAndKeepThePageSmall(t *testing.T) {
	long := strings.Repeat(`"`, 500)
	kinds := []audit.Entry{
		{Operation: "suspend-account", Detail: "by the directory"},
		{Operation: "verify", Outcome: "accepted", Detail: "service " + long},
		{Operation: "verify", Outcome: "wrong"},
		{Operation: "reset-account"},
		{Operation: "import-seed"},
		{Operation: "change-policy"},
		{Operation: "admit-client"},
		{Operation: "read-log"},
	}
	const people = 900
	page := makePage(t, specimen{size: people * int64(len(kinds)), entry: func(i int64) audit.Entry {
		e := kinds[i%int64(len(kinds))]
		e.Account, e.Actor, e.Key = pseudonymOf(i/int64(len(kinds))), long, long
		return e
	}}.export(t, t.TempDir()))
	for _, list := range []string{"months", "resets", "keys", "policy", "decisions", "seeds", "leavers", "leavers-accepted", "leavers-refused", "reads"} {
		shown := len(page.Rows(list))
		expectText(t, page.Text(list), fmt.Sprintf("It shows %d rows, and leaves out %d", shown, people-shown))
	}
	for _, list := range []string{"sign-ins", "changes", "routine"} {
		expectText(t, page.Text(list), "This list is cut")
	}
}
