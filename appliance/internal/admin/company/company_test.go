package company

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect"
)

// parseExample reads the example after replacements.
func parseExample(t testing.TB, oldAndNew ...string) (*Company, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"acme-ca.pem": "a certificate", DefaultFile: strings.NewReplacer(oldAndNew...).Replace(Example)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return ReadCompany(filepath.Join(dir, DefaultFile))
}

func mustParseExample(t *testing.T, oldAndNew ...string) *Company {
	t.Helper()
	c, err := parseExample(t, oldAndNew...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestMistakeInTheFileNamesItsLine(t *testing.T) {
	const days, rules = "browser_days = 14", "[[rules]]\nname = 'a'\n[[rules]]\nname = 'b'\n"
	for _, c := range [][3]string{
		{"tenant =", "tennant =", `line 2: "tennant": no such key; did you mean tenant?`},
		{"[helpdesk]", "[help_desk]", `line 62: "help_desk": no such key; did you mean helpdesk?`},
		{"base_dn", "basedn", `line 20: ldap: "basedn": no such key; did you mean base_dn?`},
		{`servers = ["root@p1`, `server = ["root@p1`, `line 29: portal: "server": no such key; did you mean servers?`},
		{`id = "git"`, `idd = "git"`, `line 43: portal: oidc: clients, number 2: "idd": no such key; did you mean id?`},
		{
			`otto = { account`, `otto = { acount`,
			`line 12: officers: otto: "acount": no such key; did you mean account?`,
		},
		{"[portal.push]", `smpt = ""`, `line 33: portal: "smpt": no such key; did you mean smtp?`},
		{
			"[portal.push]", "[portal.on.'root@p1.acme.example']\nlisen = 'x'",
			`line 34: portal: on: root@p1.acme.example: "lisen": no such key; did you mean listen?`,
		},
		{"[portal.push]", "[portal.on.p3]", `line 33: portal: on: "p3": must be a table for one of the servers`},
		{
			"[portal.push]", "[portal.push]\nproxy = 'http://user:hunter2@proxy:3128'",
			"line 34: portal: push: proxy: has a password",
		},
		{"[portal.push]", "logo_file = 'missing.svg'", "line 33: portal: logo_file: "},
		{"[portal.push]", "[ldap]", "line 33: "},
		{"app-git.secret", "hunter2", "line 45: portal: oidc: clients, number 2: secret_file: must name a file"},
		{"app-git.secret", "../hunter2.secret", "line 45: "},
		{"app-git.secret", "portal.secret", "portal.secret is also the file of portal: oidc: clients, number 2"},
		{"root@p2", "admin@p1", "line 29: portal: servers: has p1.acme.example twice"},
		{"root@p2", "-oProxyCommand=p2", "line 29: portal: servers: number 2 must be"},
		{days, `browser_days = "14"`, "line 7: policy: browser_days: must be a whole number"},
		{days, "browser_days = 65550", "line 7: policy: browser_days: must be 0 to 400"},
		{days, "enrol_until = '01.03.2031'", "line 7: policy: enrol_until: must be a day"},
		{days, "enrol_until = 2999-01-01", "line 7: policy: enrol_until: can be at most 90 days ahead"},
		{days, rules + "denny = true", "line 11: rules, number 2: denny: no such key; did you mean deny?"},
		{days, rules + "groups = ['Admins']", `line 11: rules, number 2: groups: "Admins" must be`},
		{
			"[radius]", "[groups]\nA = 'cn=a'\n" + rules + "groups = ['A']\n[radius]\nldap = ''",
			"rules, number 2: names groups, so radius on",
		},
		{
			days, rules + "applications = ['wikki']",
			`line 11: rules, number 2: applications: no client or gateway of this file is "wikki"; did you mean wiki?`,
		},
		{
			"cn=Desk,ou=groups,dc=acme,dc=example", "Desk",
			`line 66: helpdesk: staff_group: "Desk" must be a name of [groups]`,
		},
		{"[policy]", "", "line 7: browser_days: belongs in the table [policy]"},
		{
			days, "enrol_applications = ['x']\n[[portal.oidc.clients]]\nid = 'x'",
			`line 7: policy: enrol_applications: "x" lacks ask_password`,
		},
	} {
		if _, err := parseExample(t, c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v\nwant %s", c[1], err, c[2])
		}
	}
}

func TestRulesWithSurprisingEffectsGetWarnings(t *testing.T) {
	const away, deny = "{ name = 'away', except_networks = ['192.0.2.0/24'], remember_days = 1 }", "{ name = 'no', applications = ['git'], deny = true }"
	for rules, want := range map[string][]string{
		away + ", " + deny:                      {"set sends_address", `"no" doesn't hold where the milder rule "away"`},
		deny + ", " + away:                      {"set sends_address"},
		"{ name = 'a', methods = ['passkey'] }": {`closes "My account"`, `out of "vpn"`},
		"{ name = 'a', methods = ['passkey'], applications = ['wiki'] }, " + deny: nil,
	} {
		got := mustParseExample(t, "[policy]", "rules = ["+rules+"]\n[policy]").listRuleWarnings()
		if !slices.EqualFunc(got, want, func(warning error, text string) bool { return strings.Contains(warning.Error(), text) }) {
			t.Errorf("%s: %q, want %q", rules, got, want)
		}
	}
}

func TestRuleWithNetworksNamesAPortalWithoutProxies(t *testing.T) {
	const rule = "rules = [{ name = 'a', networks = ['192.0.2.0/24'], applications = ['git'], deny = true }]\n[policy]"
	got := mustParseExample(t, "[policy]", rule, "proxies =", "# proxies =").listRuleWarnings()
	if len(got) != 1 || !strings.Contains(got[0].Error(), `holds for every address at "git"`) {
		t.Errorf("%q", got)
	}
}

func TestEveryGroupSettingTakesANameOfTheFile(t *testing.T) {
	c := mustParseExample(t, "[ldap]", "[groups]\nA = 'cn=named'\n[ldap]",
		"cn=Desk,ou=groups,dc=acme,dc=example", "A", "cn=Staff,ou=groups,dc=acme,dc=example", "A",
		"[portal.push]", "password_reset.refused_groups = ['A']", `id = "git"`, "id = 'git'\nallowed_groups = ['A']",
		"accepts =", "allowed_groups = ['A']\ngroups = [{ dn = 'A' }]\n"+
			"send_groups.restricting_groups = ['A']\naccepts =")
	if settings := strings.Join(c.DescribeSettings(), "\n"); strings.Contains(settings, `"A"`) {
		t.Errorf("a server gets the name:\n%s", settings)
	}
}

func TestFileFromWindowsHasTheSameSettings(t *testing.T) {
	saved := mustParseExample(t, "# A company", "\ufeff# A company", "\n", "\r\n")
	if diff := cmp.Diff(mustParseExample(t).DescribeSettings(), saved.DescribeSettings()); diff != "" {
		t.Error(diff)
	}
}

func TestEndOfTheWaiverIsADayOrATime(t *testing.T) {
	for _, text := range []string{"2020-03-01", "'2020-03-01'", "2020-03-01T01:00:00+01:00", "'2020-03-01T00:00:00Z'"} {
		if got := mustParseExample(t, "browser_days = 14", "enrol_until = "+text).policy.EnrolUntil; !got.Equal(time.Date(2020, 3, 1, 0, 0, 0, 0, time.UTC)) {
			t.Errorf("%s is %v", text, got)
		}
	}
}

func TestExportKeepsEverySettingOfHandWrittenConfigurations(t *testing.T) {
	const ldap = "[ldap]\nbase_dn = 'dc=a'\nbind_dn = 'x'\nbind_password_file = 'ldap.secret'\n"
	const portal = "url = 'https://a.example'\ncompany = 'A'\nsecret_file = 's.secret'\nnodes = ['n1:1']\ncredentials = '/keys'\n"
	r := &run{Company: &Company{document: &config.Document{Values: table{"tenant": "acme"}}}, cluster: &wire.Cluster{}}
	r.has.tenant = &wire.Tenant{}
	for _, c := range [][3]string{
		{"portal", "p1", portal + "listen = '127.0.0.1:1'\n" + ldap + "urls = ['ldaps://1']\n[smtp]\nurl = 'smtp://m'\n[push]\nkey_file = 'push.pem'"},
		{"portal", "p2", portal + "listen = '127.0.0.1:7310'\n" + ldap + "urls = ['ldaps://2']"},
		{"radius", "r1", "[[clients]]\nservice = 'vpn'\nsecret_file = 'gateway.secret'\ncode_digits = 8"},
		{"directory", "d1", "company = 'B'\n" + ldap},
	} {
		settings, err := config.ParseTOML([]byte(c[2]))
		if err != nil {
			t.Fatal(err)
		}
		r.instances = append(r.instances, &instance{part: findPart(c[0]), server: server(c[1]), settings: settings})
	}
	policy := wire.Policy{Managed: true, BrowserDays: 3, RecoveryHours: map[string]int{"email": 1}}
	r.exportSettings()
	r.exportPolicy(policy)
	text := formatCompany(r.document.Values)
	c, err := parseCompany(DefaultFile, []byte(text))
	if err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	again, _ := c.completePolicy(policy, false)
	differences := describePolicyChanges(policy, again)
	for i, in := range r.instances {
		differences = append(differences, describeDifferences(in.settings, c.instances[i].settings)...)
	}
	if len(differences) > 0 {
		t.Errorf("%q in:\n%s", differences, text)
	}
}

func TestDifferencesShowNoPassword(t *testing.T) {
	present := table{"proxy": "http://u:hunter2@proxy", "providers": newList(table{"name": "a", "text": table{"headers": table{"Key": "hunter2"}}})}
	if lines := describeDifferences(present, nil); len(lines) != 4 || slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "hunter2") }) {
		t.Errorf("%q", lines)
	}
}

func FuzzCompany(f *testing.F) {
	f.Add(strings.ReplaceAll(Example, "acme-ca.pem", "/acme-ca.pem"))
	f.Add("rules = [{ name = 'a', remember_days = 1 }]\ngroups.a = 'cn=a'\npolicy.enrol_until = 2020-01-01\nofficers.a.keys = ['x']")
	path := filepath.Join(f.TempDir(), DefaultFile)
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseCompany(path, []byte(strings.ReplaceAll(text, "..", "")))
		if err != nil {
			return
		}
		for _, in := range c.instances {
			if again, err := config.ParseTOML([]byte(formatTable(in.settings))); err != nil || describeDifferences(in.settings, again) != nil {
				t.Errorf("%s gets other settings: %v, %q", in, err, describeDifferences(in.settings, again))
			}
		}
	})
}

func TestPortalAndHelpDeskInheritTheLook(t *testing.T) {
	c := mustParseExample(t, "tenant =", "accent_colour = '#8b1e3f'\nlogo_file = 'acme-ca.pem'\ntenant =")
	for _, in := range c.instances {
		showsPages := in.part == portalPart || in.part == deskPart
		for _, key := range []string{"accent_colour", "logo_file"} {
			if hasKey := in.settings[key] != nil; hasKey != showsPages {
				t.Errorf("%s has %s = %v", in.Name, key, in.settings[key])
			}
		}
	}
}

func TestMicrosoftMailGetsOAuth(t *testing.T) {
	company := mustParseExample(t,
		"smtp://mail.acme.example", "smtp://smtp.office365.com",
		`user = "portal"`, `oauth = { tenant = "acme.onmicrosoft.com", client_id = "4eb2306e" }`)
	settings := pickKeys(company.instances.of(portalPart)[0].settings, "url", "company", "help", "smtp")
	if text := formatTable(settings); !strings.Contains(text, "[smtp.oauth]") {
		t.Errorf("the portal's settings lack OAuth:\n%s", text)
	}

	x := &installation{part: portalPart, request: &request{Secrets: map[string]string{"portal-smtp.secret": "b"}}}
	err := x.withTrialConfig(settings, func(path string) error {
		_, err := connect.ReadInviter(path) // which asks nobody
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
