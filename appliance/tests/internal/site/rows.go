package site

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/auditreport/reporttest"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// AddressInPeru is the only address that a RowWatcher's node doesn't place in Norway.
const AddressInPeru = "203.0.113.9"

// RowWatcher compares a site's admissions and refusals with what a test has done.
type RowWatcher struct {
	*Site
	staff       *Browser          // at the help desk
	Seen        int               // rows
	credentials map[string]string // the test's names for their ids
}

// WatchRows turns log_countries on, opens a help desk, and passes over the rows so far.
func (s *Site) WatchRows() *RowWatcher {
	s.Node.Locate = func(address netip.Addr) account.Place {
		if address.String() == AddressInPeru {
			return account.Place{Label: "Lima, Peru"}
		}
		return account.Place{Label: "Oslo, Norway"}
	}
	s.ChangePolicy(func(p *wire.Policy) { p.LogCountries = true })
	staff := s.OpenDesk()
	return &RowWatcher{Site: s, staff: staff, Seen: len(s.ListSignInRows()), credentials: map[string]string{}}
}

func (s *Site) ListSignInRows() []audit.SignInRow {
	entries := s.ReadLogEntries(wire.LogQuery{Tenant: Tenant, Limit: 1000})
	slices.SortFunc(entries, func(a, b *audit.Entry) int { return cmp.Compare(a.Index, b.Index) })
	return audit.ListSignInRows(entries)
}

// NameCredentials has rows show the kinds of an account's credentials in the place of their ids.
func (w *RowWatcher) NameCredentials(name string) {
	for _, k := range w.ReadAccount(name).Credentials {
		w.credentials[k.ID] = k.Kind
	}
}

func (w *RowWatcher) describeRow(r audit.SignInRow) string {
	words := []string{string(r.Result), r.Reason, r.Rule, r.Factor, "at", r.Application, r.Country}
	if r.Credential != "" {
		words = append(words, "with", cmp.Or(w.credentials[r.Credential], r.Credential))
	}
	if r.IsSingleSignOn {
		words = append(words, "(session)")
	}
	if r.Attempts != 1 {
		words = append(words, fmt.Sprint(r.Attempts, " times"))
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// ExpectNewRows also checks that each row follows from its entry alone, and that the help desk shows the rows.
func (w *RowWatcher) ExpectNewRows(want ...string) {
	w.T.Helper()
	var got []string
	all := w.ListSignInRows()
	for _, row := range all[w.Seen:] {
		got = append(got, w.describeRow(row))
		alone := audit.ListSignInRows([]*audit.Entry{row.Entry})
		if row.Reason != audit.ReasonNotMe && !slices.Equal(alone, []audit.SignInRow{row}) {
			w.T.Errorf("the entry of %+v alone gives %+v", row, alone)
		}
	}

	if w.Seen += len(got); !slices.Equal(got, want) {
		w.T.Errorf("the new rows are %q, want %q", got, want)
	}
	w.expectDeskToAgree(all)
}

// ExpectReportsToAgree compares the rows with the auditor's page, spreadsheet and tally. It returns the page's answers.
func (w *RowWatcher) ExpectReportsToAgree() string {
	w.T.Helper()
	x, out := w.ExportLog(), w.T.ArtifactDir()+"/report"
	run := func(command string, flags ...string) string {
		said, errs, code := x.RunAudit(command, append(flags, x.Path, "--policy", x.Path+"/policy")...)
		if code != 0 {
			w.T.Fatalf("%s ends with %d: %s", command, code, errs)
		}
		return said
	}
	run("report", "--out", out+".html")
	run("report", "--out", out+".csv", "--kind", "sign-in")

	var want [][]string
	byPasskey := map[bool]int{}
	for _, row := range w.ListSignInRows() {
		service := cmp.Or(row.Application, "not recorded")
		want = append(want, []string{fmt.Sprint(row.Entry.Index), row.DescribeResult(), service})
		if row.Result != audit.SignInRefused {
			byPasskey[row.Factor == audit.FactorPasskey]++
		}
	}

	page := reporttest.ReadPage(w.T, out+".html")
	for format, got := range map[string][][]string{
		"page":        page.Rows("sign-ins", "Entry", "Result", "Service"),
		"spreadsheet": reporttest.ReadCSV(w.T, out+".csv", "entry", "result", "service"),
	} {
		if !slices.EqualFunc(got, want, slices.Equal) {
			w.T.Errorf("the %s has %q, want %q", format, got, want)
		}
	}
	tally := fmt.Sprintf(" %d with passkeys, %d otherwise", byPasskey[true], byPasskey[false])
	if said := run("verify", "--sign-ins", Tenant); !strings.Contains(said, tally) {
		w.T.Errorf("verify doesn't say%s:\n%s", tally, said)
	}
	return page.Text("answers")
}
