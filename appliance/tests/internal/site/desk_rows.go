package site

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

var (
	signInsPattern = regexp.MustCompile(`(?s)id="sign-ins">(.*?)</section>`)
	timesPattern   = regexp.MustCompile(`(\d+) times`)
	tonePattern    = regexp.MustCompile(`class="panel verdict (\w+)"`)
)

// OpenDesk starts a help desk, and returns the browser of its only member of staff.
func (s *Site) OpenDesk() *Browser {
	s.T.Helper()
	s.Directory.Add("hal")
	d := s.StartDesk(GatewaysWithChallenge + "\n" +
		fmt.Sprintf("staff_group = %q\n%s", s.Directory.AddGroup("Desk", "hal"), s.LDAPTable()))
	d.EnrolStaff("hal")
	return d.SignIn("hal")
}

// ReadDeskRows returns the sign-ins on a person's page, the newest first, as "application | proof | result".
func (p *Page) ReadDeskRows() (rows []string) {
	for _, markup := range strings.Split(FindGroup(signInsPattern, p.HTML), "<tr><td>")[1:] {
		cells := strings.Split(markup, "<td>")[1:]
		for i := range cells {
			cells[i] = stripMarkup(cells[i])
		}
		rows = append(rows, strings.Join(cells, " | "))
	}
	return rows
}

// RequireTone checks the colour of the verdict on a person's page.
func (p *Page) RequireTone(want string) *Page {
	t := p.Browser.Site.T
	t.Helper()
	if got := FindGroup(tonePattern, p.HTML); got != want {
		t.Fatalf("the verdict is %q, want %q: %v", got, want, p)
	}
	return p
}

// expectDeskToAgree compares each person's page at the help desk with their rows, which the test has
// compared with what it did.
func (w *RowWatcher) expectDeskToAgree(all []audit.SignInRow) {
	w.T.Helper()
	for _, login := range w.Config.People {
		state, err := w.Node.Account(Tenant, login)
		rig.Check(w.T, err)
		if state == nil || state.Phantom {
			continue
		}

		pseudonym := account.Pseudonym(state.Salt, Tenant, login)
		rows := slices.DeleteFunc(slices.Clone(all), func(r audit.SignInRow) bool { return r.Entry.Account != pseudonym })
		slices.Reverse(rows)
		shown := w.staff.Get("/person?account=" + login).RequireName("person").ReadDeskRows()
		rows = foldRows(rows, shown)
		if len(shown) > len(rows) || len(shown) < min(len(rows), 20) {
			w.T.Fatalf("%s has %d rows, and the desk shows %q", login, len(rows), shown)
		}

		credentials := naming.ListCredentials(w.ReadAccount(login), login, texts.English())
		for i, text := range shown {
			w.expectDeskRow(text, rows[i], naming.FindCredential(credentials, rows[i].Credential))
		}
	}
}

// foldRows merges consecutive equal rows for as long as the desk's row counts more attempts.
func foldRows(rows []audit.SignInRow, shown []string) []audit.SignInRow {
	describe := func(r audit.SignInRow) string {
		return fmt.Sprint(r.Application, r.Country, r.Credential, r.DescribeProof(), r.DescribeResult())
	}
	for i, text := range shown {
		count, _ := strconv.ParseInt(FindGroup(timesPattern, text), 10, 64) // 0 for a single attempt
		for i+1 < len(rows) && rows[i].Attempts < count && describe(rows[i]) == describe(rows[i+1]) {
			rows[i].Attempts += rows[i+1].Attempts
			rows = slices.Delete(rows, i+1, i+2)
		}
	}
	return rows
}

func (w *RowWatcher) expectDeskRow(shown string, r audit.SignInRow, used naming.Credential) {
	w.T.Helper()
	parts := []string{r.Application, r.Country, "| " + r.DescribeProof(), "| " + r.DescribeResult(), r.Rule}
	if used.CodesLeft == nil {
		parts = append(parts, used.Label())
	}
	if r.Attempts > 1 {
		parts = append(parts, fmt.Sprint(r.Attempts, " times"))
	}
	for _, part := range parts {
		if !strings.Contains(shown, part) {
			w.T.Errorf("the desk's row %q lacks %q", shown, part)
		}
	}

	isUse := r.Result == audit.SignInAdmitted && !r.IsSingleSignOn && used.ID != ""

	// The log's times never run backwards. So if a later command is committed first, the entry has that one's time.
	const overtakingTime = TOTPPeriod / 2
	if isUse && used.UsedAt.Add(overtakingTime).UnixMilli() < r.Entry.Time {
		w.T.Errorf("after %q, the credential's last use is %v", shown, used.UsedAt)
	}
}
