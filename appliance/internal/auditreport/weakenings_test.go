package auditreport

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/auditreport/reporttest"
	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/appliance/internal/base/policysetting/settingtest"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/tests/inputs"
)

// appliance/tests/audit weakens each setting on a real node.

const cannotShow = "can't show which weak settings were in force"

var filler = audit.Entry{Operation: "verify"}

// logPolicy returns the entries for a new policy. The first is all that release 1.7 wrote.
func logPolicy(t *testing.T, tenant string, old, next wire.Policy) []audit.Entry {
	before, err := api.Policy(&old)
	check(t, err)
	after, err := api.Policy(&next)
	check(t, err)
	whole, err := json.Marshal(after)
	check(t, err)

	entries := []audit.Entry{{Operation: "set-policy", Subject: tenant, Detail: string(whole)}}
	for _, line := range machine.Changes(before, after) {
		entries = append(entries, audit.Entry{Operation: audit.OpChangePolicy, Subject: tenant, Detail: line})
	}
	return entries
}

// exportFrom exports a log, for a report whose period begins after the earlier entries.
func exportFrom(t *testing.T, earlier, period []audit.Entry) *Command {
	c := specimenOf(slices.Concat(earlier, period)...).export(t, t.TempDir())
	c.Filter.Range = export.Asked{From: formatNumber(int64(len(earlier)))}
	return c
}

// exportParts makes an export of each part. The period is the last part, and the
// report gets only the given ones.
func exportParts(t *testing.T, parts [][]audit.Entry, given ...string) *Command {
	const partSize = 600 // an export also has the entries that share a file with its own
	var entries []audit.Entry
	for _, part := range parts {
		half := slices.Repeat([]audit.Entry{filler}, partSize/2)
		entries = slices.Concat(entries, half, part, half[len(part):])
	}
	log, dir := specimenOf(entries...), t.TempDir()
	log.parts = int64(len(parts))
	check(t, os.Mkdir(dir+"/parts", 0o700))

	c := log.export(t, dir)
	c.Export = dir + "/parts/" + given[0]
	for _, name := range given[1:] {
		c.MoreExports = append(c.MoreExports, dir+"/parts/"+name)
	}
	c.Filter.Range = export.Asked{From: formatNumber(log.size - partSize), To: formatNumber(log.size - 1)}
	return c
}

func expectNoText(t *testing.T, text, unwanted string) {
	t.Helper()
	if strings.Contains(text, unwanted) {
		t.Errorf("%q is in %.1000q", unwanted, text)
	}
}

func TestEachWeakeningIsFoundInTheWholePoliciesOfOldReleases(t *testing.T) {
	var earlier, period []audit.Entry
	var want [][]string
	for _, c := range settingtest.ListCases(t, logStart) {
		earlier = append(earlier, logPolicy(t, c.Name, wire.Policy{}, c.Strict)[0])
		period = append(period, logPolicy(t, c.Name, c.Strict, c.Weak)[0], logPolicy(t, c.Name, c.Weak, c.Strict)[0])
		want = append(want, []string{c.Name, c.Key})
		if c.Weaker == policysetting.IfChanged {
			want = append(want, []string{c.Name, c.Key})
		}
	}

	page := makePage(t, exportFrom(t, earlier, period))
	expectRows(t, page.Rows("weakenings", "Tenant", "Setting"), want...)
	worst, further, _ := strings.Cut(page.Text("answers"), "Further such changes: ")
	expectText(t, worst, "officer_approvals")
	expectText(t, further, "code_domain")
}

func TestWeakeningsSayWhatBecameOfThem(t *testing.T) {
	first := wire.Policy{AllowImport: true, BrowserDays: 400, ResetByCode: true}
	second := wire.Policy{BrowserDays: 399, ResetByCode: true}
	entries := slices.Concat(logPolicy(t, "acme", wire.Policy{}, first), logPolicy(t, "acme", first, second))

	page := makePage(t, exportFrom(t, nil, entries))
	expectRows(t, page.Rows("weakenings", "Entry", "Setting", "Before", "After", "Afterwards"),
		[]string{"1", "allow_import", "off", "on", "Undone by entry 5 of 2026-01-01 00:00:00"},
		[]string{"2", "browser_days", "30 (the default)", "400", "Changed again by entry 6 of 2026-01-01 00:00:00"},
		[]string{"3", "reset_by_code", "off", "on", "Still set at the end of this report"})
	expectText(t, page.Text("answers"), "reset a password. Still set")
	expectNoText(t, page.Text("answers"), cannotShow)
}

func TestChangesWithoutTheirWholePolicyAreJudged(t *testing.T) {
	var entries []audit.Entry
	for _, detail := range []string{
		"password_reset.by_code: none -> true", "allow_import: true -> false", "no setting differs",
		`rules.a.groups: ["x"] -> ["x","y"]`, "of_a_later_release: none -> 3",
	} {
		entries = append(entries, audit.Entry{Operation: audit.OpChangePolicy, Subject: "acme", Detail: detail})
	}
	expectRows(t, makePage(t, exportFrom(t, nil, entries)).Rows("weakenings", "Setting"),
		[]string{"reset_by_code"}, []string{"rules.a.groups"}, []string{"of_a_later_release"})
}

func TestNewInstallationRaisesNoQuestion(t *testing.T) {
	policy := wire.Policy{
		Managed: true, FoldNames: true, AllowReveal: true, SignedStepUps: true, ResetWaitMinutes: 15, BrowserDays: 14,
		CodeDomain: "a.example", PasskeyRPID: "a.example", PasskeyOrigins: []string{"https://a.example"},
	}
	entries := append(logPolicy(t, "acme", wire.Policy{}, policy),
		audit.Entry{Operation: "set-operators", Detail: "2 must approve, alice SHA256:a, bob SHA256:b"})

	first, later := makePage(t, exportFrom(t, nil, entries)), makePage(t, exportFrom(t, entries, []audit.Entry{filler}))
	expectNoText(t, first.Text("answers")+later.Text("answers"), "Ask about this")
	expectRows(t, first.Rows("weakenings", "Setting"), []string{"allow_reveal"})
	expectRows(t, later.Rows("weak-at-start", "Setting"), []string{"allow_reveal"})
}

func TestLaterPeriodListsTheWeakSettingsInForce(t *testing.T) {
	first := wire.Policy{Managed: true, FoldNames: true, AllowImport: true, LogCountries: true}
	second := wire.Policy{
		Managed: true, FoldNames: true, OpenEnrolment: true,
		EnrolUntil: logStart.Add(-time.Hour), EnrolApplications: []string{"vpn"},
	}
	earlier := slices.Concat(logPolicy(t, "acme", wire.Policy{}, first), logPolicy(t, "acme", first, second),
		[]audit.Entry{{Operation: "set-log-retention", Detail: `{"keep_days":1}`}})

	page := makePage(t, exportFrom(t, earlier, []audit.Entry{filler}))
	expectRows(t, page.Rows("weak-at-start", "Tenant", "Setting", "Value"),
		[]string{"acme", "open_enrolment", "on"}, []string{"acme", "reset_wait_minutes", "0"}, // the default of that level
		[]string{wholeSystem, "keep_days", "1"},
		[]string{"acme", "log_countries", "off"})
	expectRows(t, page.Rows("weakenings", "Setting"))
	expectText(t, page.Text("answers"), "At the start of the period, open_enrolment was on in acme")
	expectNoText(t, page.Text("answers"), cannotShow)
}

func TestLaterPeriodSaysWhatItCannotShow(t *testing.T) {
	weak, weaker := wire.Policy{OpenEnrolment: true}, wire.Policy{OpenEnrolment: true, TellSpent: true}
	opening, later := logPolicy(t, "acme", wire.Policy{}, weak), logPolicy(t, "acme", weak, weaker)
	for name, c := range map[string]struct {
		before, period []audit.Entry
		given          []string
		isShown        bool
	}{
		"only the period's export":      {given: []string{"2.tar"}},
		"an export is missing between":  {given: []string{"0.tar", "2.tar"}},
		"the policy is set just before": {before: later, given: []string{"1.tar", "2.tar"}, isShown: true},
		"it changes in the period":      {period: later, given: []string{"2.tar"}, isShown: true},
		"release 1.7 changes it":        {period: later[:1], given: []string{"2.tar"}},
	} {
		parts := [][]audit.Entry{opening, c.before, c.period}
		answers := makePage(t, exportParts(t, parts, c.given...)).Text("answers")
		isShown := strings.Contains(answers, "At the start of the period, open_enrolment was on")
		if isShown != c.isShown || !strings.Contains(answers, cannotShow) {
			t.Errorf("%s: %s", name, answers)
		}
		if c.period != nil {
			expectText(t, answers, "changed tell_spent")
		}
	}
}

func TestEarlierExportsSupplyTheSettingsInForce(t *testing.T) {
	strict, weak := wire.Policy{SignedStepUps: true}, wire.Policy{OpenEnrolment: true}
	opening := slices.Concat(logPolicy(t, "acme", wire.Policy{}, strict), logPolicy(t, "acme", strict, weak))

	page := makePage(t, exportParts(t, [][]audit.Entry{opening, nil, nil, nil}, "0.tar", "1.tar", "2.tar", "3.tar"))
	expectRows(t, page.Rows("weak-at-start", "Setting", "Value"),
		[]string{"open_enrolment", "on"}, []string{"signed_step_ups", "off"})
	expectNoText(t, page.Text("answers"), cannotShow)
}

// logPolicies returns the entries that give acme each of the policies in turn. They are JSON without the braces.
func logPolicies(t *testing.T, policies ...string) (entries []audit.Entry) {
	var old wire.Policy
	for _, text := range policies {
		var next wire.Policy
		check(t, json.Unmarshal([]byte("{"+text+"}"), &next))
		entries = append(entries, logPolicy(t, "acme", old, next)...)
		old = next
	}
	return entries
}

const (
	denyAll   = `"rules":[{"name":"d","deny":true}]`
	denyVPN   = `"rules":[{"name":"d","deny":true,"applications":["vpn"]}]`
	denyTrial = `"rules":[{"name":"d","deny":true,"report_only":true}]`

	needPasskey = `"rules":[{"name":"p","methods":["passkey"]}]`
)

func TestWeakenedRuleIsUndoneOnlyIfItIsBack(t *testing.T) {
	for name, c := range map[string]struct {
		policies []string
		want     string
	}{
		"report_only, then in force":      {[]string{denyAll, denyTrial, denyAll}, "Undone by"},
		"report_only, then deleted":       {[]string{denyAll, denyTrial, ""}, "The rule was deleted or renamed by"},
		"narrower, then deleted":          {[]string{denyAll, denyVPN, ""}, "The rule was deleted or renamed by"},
		"deleted, then added report_only": {[]string{denyAll, "", denyTrial}, "A rule of this name was added by"},
	} {
		t.Run(name, func(t *testing.T) {
			page := makePage(t, exportFrom(t, nil, logPolicies(t, c.policies...)))
			expectText(t, page.Rows("weakenings", "Afterwards")[0][0], c.want)
		})
	}
}

func TestLaterPeriodListsEasedRestrictions(t *testing.T) {
	for name, c := range map[string]struct {
		policies []string
		want     [][]string
	}{
		"a deleted rule":            {[]string{denyAll, ""}, [][]string{{"rules.d"}}},
		"report_only":               {[]string{denyAll, denyTrial}, [][]string{{"rules.d.report_only"}}},
		"report_only, then deleted": {[]string{denyAll, denyTrial, ""}, [][]string{{"rules.d.report_only"}}},
		"a deleted passkey rule":    {[]string{needPasskey, ""}, [][]string{{"rules.p"}}},
		"a rule that is back":       {[]string{denyAll, denyTrial, denyAll}, nil},
		"a limit below its default": {[]string{`"browser_days":7`, `"browser_days":20`}, [][]string{{"browser_days"}}},
	} {
		t.Run(name, func(t *testing.T) {
			page := makePage(t, exportFrom(t, logPolicies(t, c.policies...), []audit.Entry{filler}))
			if c.want == nil {
				expectText(t, page.Text("weak-at-start"), "No setting was weak")
				return
			}
			expectRows(t, page.Rows("weak-at-start", "Setting"), c.want...)
		})
	}
}

func TestWeakeningNamesItsApprovers(t *testing.T) {
	entries := logPolicies(t, `"allow_import":true`)
	entries[1].Detail += ", proposal abcdefghijklmnop, proposed by alice, approved by alice bob"

	page := makePage(t, exportFrom(t, nil, entries))
	expectRows(t, page.Rows("weakenings", "Setting", "Approved by"), []string{"allow_import", "alice, bob"})
}

func TestSettingsOfTheClusterAreJudged(t *testing.T) {
	const witness = `[{"VKey":"w+1","URL":"https://w.example"}]`
	entries := []audit.Entry{
		{Operation: "set-operators", Detail: "3 must approve, a SHA256:a, b SHA256:b, c SHA256:c"},
		{Operation: "set-operators", Detail: "2 must approve, a SHA256:a, b SHA256:b"},
		{Operation: "set-operators", Detail: "2 must approve, a SHA256:a, b SHA256:b, d SHA256:d"},
		{Operation: "set-log-retention", Detail: `{"keep_days":30}`},
		{Operation: "set-log-retention", Detail: `{"keep_days":400}`},
		{Operation: "set-log-retention", Detail: `{"keep_days":1}`, Outcome: "refused_by_policy"},
		{Operation: "set-log-retention", Detail: `{"keep_days":0}`},
		{Operation: "set-log-witnesses", Detail: witness},
		{Operation: "set-log-witnesses", Detail: "null"},
	}
	expectRows(t, makePage(t, exportFrom(t, nil, entries)).Rows("weakenings", "Entry", "Setting", "Before", "After"),
		[]string{"1", "operator_approvals", "3", "2"}, []string{"2", "operators", "a, b", "a, b, d"},
		[]string{"3", "keep_days", "no limit", "30"}, []string{"8", "log_witnesses", "w+1", "none"})
}

func TestRetentionWithoutItsEarlierValueMayBeWeaker(t *testing.T) {
	period := []audit.Entry{{Operation: "set-log-retention", Detail: `{"keep_days":400}`}}
	answers := makePage(t, exportParts(t, [][]audit.Entry{nil, period}, "1.tar")).Text("answers")
	expectText(t, answers, "keep_days from not recorded to 400. That may be weaker")
}

func TestExportOfRelease110ShowsItsWeakenings(t *testing.T) {
	const archive = "../../../tests/e2e/testdata/release-1.10.0.tar.gz"
	dir := t.TempDir()
	inputs.AddFiles(archive)
	check(t, exec.Command("tar", "xzf", archive, "-C", dir, "./export.tar", "./log.policy").Run())

	c := &Command{Export: dir + "/export.tar", Policy: dir + "/log.policy", Out: dir + "/report.html", Say: t.Logf}
	if err := c.Run(t.Context()); !errors.Is(err, export.ErrIncomplete) { // its log has a clock correction
		t.Fatalf("the report ends with %v", err)
	}

	page := reporttest.ReadPage(t, c.Out)
	expectText(t, page.Text("answers"), "changed allow_import from off to on")
	expectNoText(t, page.Text("answers"), cannotShow)
}

func TestWorstWeakeningComesFirst(t *testing.T) {
	var w weakenings
	for _, found := range policysetting.Compare(nil, policysetting.Effective{"browser_days": "90", "officer_approvals": "1"}) {
		w.add(weakening{Weakening: found, tenant: "acme"})
	}

	if warnings := w.Warnings(); len(warnings) < 2 || !strings.Contains(warnings[0], "officer_approvals") {
		t.Errorf("the warnings are %q", warnings)
	}
}
