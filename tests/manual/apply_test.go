//go:build e2e

package manual

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// The checks of company.md. Each begins and ends with the company of the tutorial, in step with its file.

const plan, apply, nothingToChange = "strongroom connect plan", "strongroom connect apply --yes", "nothing to change"

// requireNoChange fails if work changes a file on a server, restarts a service, or opens a proposal.
func (c *company) requireNoChange(t *testing.T, work func()) {
	t.Helper()
	describe := func() string {
		return fmt.Sprintln(c.listServersFiles(t), c.units.countStarts(), len(c.listProposals(t)))
	}
	before := describe()
	if work(); describe() != before {
		t.Fatalf("files, starts and proposals were\n%s\nand are\n%s", before, describe())
	}
}

// nameLine returns how an error names the first line of company.toml that has a text.
func (c *company) nameLine(t *testing.T, text string) string {
	t.Helper()
	file, err := os.ReadFile(c.desk.Path("company.toml"))
	rig.Check(t, err)

	before, _, _ := strings.Cut(string(file), text)
	return fmt.Sprintf("line %d", strings.Count(before, "\n")+1)
}

func (c *company) checkRepeatedAndWrongRuns(t *testing.T) {
	c.requireNoChange(t, func() {
		c.run(t, apply, 0, nothingToChange)
		for _, mistake := range []struct {
			old, new string
			code     int
			want     string
		}{
			{"browser_days", "browser_dys", 78, c.nameLine(t, "browser_days") + ": policy: browser_dys: no such key; did you mean browser_days?"},
			{"password_and_code", "password_and_cod", 78, c.nameLine(t, "password_and_code") + ": clients, number 1: accepts"},
			{"cn=Desk", "cn=Dsek", 78, c.nameLine(t, "cn=Desk") + ": staff_group: the directory has no"},
			{c.directory.LDAPS, "ldaps://" + rig.FreeAddress(t), 1, "Check the host and the port in ldap.urls"},
		} {
			undo := c.editFile(t, mistake.old, mistake.new)
			c.run(t, apply, mistake.code, mistake.want)
			undo()
		}
		c.run(t, apply+" --secret ldap.secret="+rig.Write(t, c.desk.Path("wrong"), "another password\n"), 1, "the directory refuses the user or the password")
		defer c.editFile(t, "extension 4357", "extension 1")()
		c.run(t, "DOWN="+p2+" "+apply, 1, "portal on root@"+p2, "Nothing was changed")
	})
}

// checkAdviceOnTrials breaks the settings of the directory and the mail server in the usual ways.
func (c *company) checkAdviceOnTrials(t *testing.T) {
	const ldapAuthority, smtpAuthority = `ca_file = "acme-ca.pem"`, "ca_file = 'acme-ca.pem'"
	implicitTLS := strings.Replace(c.mail.StartTLS, "smtp:", "smtps:", 1)
	mistakes := map[string][]string{ // the advice, and what is replaced in the file
		"the certificate of the directory is from an unknown":   {ldapAuthority, ""},
		"the certificate of the mail server is from an unknown": {smtpAuthority, "", c.mail.StartTLS, c.mail.SMTPS},
		"the mail server doesn't accept passwords":              {smtpAuthority, "", c.mail.StartTLS, c.mail.Clear},
		"the mail server doesn't accept mail from this sender":  {`user = "portal"`, ""},
		"the mail server doesn't start TLS":                     {c.mail.StartTLS, implicitTLS},

		"ldap.base_dn":          {`base_dn = "ou=people`, `base_dn = "ou=nobody`},
		"Check directory.group": {`group = "cn=Staff`, `group = "cn=Nobody`},
	}

	c.requireNoChange(t, func() {
		for advice, edits := range mistakes {
			undo := c.editFile(t, edits...)
			c.run(t, apply, 1, advice)
			undo()
		}

		wrongPassword := rig.Write(t, c.desk.Path("wrong"), "another password\n")
		c.run(t, apply+" --secret smtp.secret="+wrongPassword, 1, "the mail server refuses the user or the password")
	})
}

func (c *company) checkExport(t *testing.T) {
	c.requireNoChange(t, func() {
		export := strings.TrimSpace(codeblock.Text(t, "block:company-export")) + c.servers.exportFlags()
		c.run(t, export, 2, "company.toml exists")
		c.run(t, export+" --file exported.toml", 0, nothingToChange)
		c.run(t, "cat exported.toml", 0, "[officers.olga]", "[[portal.oidc.clients]]")
	})
}

func (c *company) checkClosedDoors(t *testing.T) {
	tenant, err := c.rack.Operator.GetTenant(t.Context(), "acme")
	rig.Check(t, err)
	c.run(t, "strongroom policy set acme --yes allow_reveal=false officer_origins= officers='"+strings.Join(tenant.Policy.Officers[1:], ",")+"'", 0)
	c.requireNoChange(t, func() {
		c.run(t, apply, 4, "add --open allow_reveal --open officer_origins", "olga is not an officer")
		c.run(t, apply+" --open allow_reveal", 4, "add --open officer_origins")
	})
	c.approve(t, c.run(t, apply+" --open allow_reveal,officer_origins,officers.olga", 0, "officers.olga: add the passkey"))

	rig.Shell(t, "", "sed -i '/^service/a class = \"staff\"' "+c.servers.file(inner, "radius.toml"))
	c.run(t, "ssh root@"+inner+" systemctl stop strongroom-connect@siem", 0)
	c.requireNoChange(t, func() { c.run(t, apply, 4, `clients[vpn].class: "staff" -> none`, "add --overwrite-edits") })
	c.editFile(t, "[siem]\n", "[siem]\nrenew = true\n")
	c.run(t, apply+" --overwrite-edits", 0, "radius.toml.former", "siem on root@"+inner+" is stopped")
	if c.units.find(inner, "siem") != nil {
		t.Error("apply has started a service that was stopped")
	}
}

// checkFailedRestart moves both portals to a port that is taken.
func (c *company) checkFailedRestart(t *testing.T) {
	second := c.units.find(p2, "portal")
	undo := c.editFile(t, c.backends[p1], c.backends[inner], c.backends[p2], c.backends[inner])
	c.run(t, apply, 1, "the former configuration is back")
	if undo(); c.units.find(p2, "portal") != second {
		t.Error("the second portal was restarted after the first one had failed")
	}
	rig.AwaitPort(t, c.backends[p1])
	c.signInToApplications(t)
	c.run(t, apply, 0, "finish what an earlier run has begun")
}

// checkInterruptions kills apply after the steps that write, while it adds an application, a RADIUS server and text messages.
func (c *company) checkInterruptions(t *testing.T) {
	here := strings.NewReplacer("192.0.2.11:1812", rig.FreeAddress(t), "ldaps://dc2.acme.example", c.directory.LDAPS)
	rig.Shell(t, c.desk.Path(""), `mkdir texts; echo '"help" = "the night shift"' >texts/en.toml`)
	c.editFile(t, "[radius]\nservers = [", "[radius]\nservers = [\"root@"+p2+"\", ", "[portal]\n", "[portal]\ntexts_dir = 'texts'\n",
		"[directory]\n", here.Replace(codeblock.Text(t, "block:company-server-override"))+fmt.Sprintf(`
[[portal.oidc.clients]]
id = "chat"
redirect_uris = ["https://chat.acme.example/callback"]
secret_file = "app-chat.secret"
[sms]
servers = ["root@%s"]
url = "http://%s/"
listen = "%[2]s"
countries = ["CH"]
providers = [{ name = "own", text = { url = "http://%s/", form = { to = "{to}", text = "{text}" } } }]
[directory]
`, inner, rig.FreeAddress(t), rig.FreeAddress(t)))
	const changedServers, killed = 4, 137
	before := len(c.listProposals(t))
	interrupt := func(step string, count int) {
		t.Helper()
		rig.Check(t, os.RemoveAll(c.servers.dir+"/steps"))
		c.run(t, fmt.Sprintf("KILL_AFTER=%s KILL_AT=%d %s; exit $?", step, count, apply), killed)
		c.signInToApplications(t)
	}
	interruptions := 1 // of each kind, because each takes a whole run
	if isInterop() {
		interruptions = changedServers
	}
	for i := range interruptions {
		interrupt("stage", i+1)
	}
	c.run(t, "strongroom connect apply", 4, "nothing is signed")
	c.approve(t, c.run(t, apply, 0, "is open already", "webhook gateway"))
	for range interruptions {
		interrupt("activate", 1)
	}
	c.run(t, apply, 0)
	c.run(t, plan, 0, nothingToChange)
	c.newBrowser(t, p2).get("/").find("the night shift")
	rig.Shell(t, "", "cmp "+c.servers.file(p1, "app-chat.secret")+" "+c.servers.file(p2, "app-chat.secret")+
		" && cmp "+c.servers.file(inner, "vpn.secret")+" "+c.servers.file(p2, "vpn.secret"))
	if opened := len(c.listProposals(t)) - before; opened != 1 {
		t.Errorf("%d proposals were opened", opened)
	}
}

func (c *company) checkRulesAndWaiver(t *testing.T) {
	c.editFile(t, "browser_days = 14\n", fmt.Sprintf(`browser_days = 14
enrol_until = %s
enrol_applications = ["vpn"]
[groups]
Interns = "cn=Interns,ou=groups,dc=acme,dc=example"
[[rules]]
name = "interns"
groups = ["Interns"]
applications = ["vpn"]
deny = true
`, time.Now().AddDate(0, 0, 30).Format(time.DateOnly)))
	c.run(t, apply, 78, "line 11: groups: Interns: the directory has no group")
	c.directory.AddGroup("Interns", "ida")
	c.approve(t, c.run(t, apply+" --open enrol_until", 0, fmt.Sprintf("0 accounts -> %d accounts", c.staff-1-len(officers)), "rule_clients"))
	c.run(t, apply, 0, "enrol_group: none ->")
	for _, attempt := range [][2]string{{"ben", "Access-Accept"}, {"ida", "Access-Reject"}, {"ann", "Access-Reject"}} {
		rig.Eventually(t, func(context.Context) error {
			if said := c.askVPN(t, attempt[0], rig.Password); !strings.Contains(said, "Received "+attempt[1]) {
				return fmt.Errorf("%s without a code: %s", attempt[0], said)
			}
			return nil
		})
	}
	c.run(t, "strongroom policy set acme --yes enrol_until=", 0)
	c.run(t, apply, 4, "add --open enrol_until")
	c.editFile(t, "enrol_until", "# enrol_until", "cn=Interns", "cn=Former name")
	c.run(t, apply, 0, "enrol_group")
	c.run(t, apply, 0, nothingToChange, "Interns stays the group that is now")
}

// checkRenamedGateway renames the VPN, and its rule with it.
func (c *company) checkRenamedGateway(t *testing.T) {
	idle := rig.Write(t, c.desk.Path("idle.toml"), "[[rules]]\nname = 'only'\ngroups = ['Interns']\n")
	c.run(t, "strongroom policy set acme --yes --file "+idle, 1, `write except_groups = ["Interns"]`)

	c.editFile(t, `service = "vpn"`, "service = 'tunnel'\nsecret_file = 'vpn.secret'", `["vpn"]`, `["tunnel"]`)
	said := c.run(t, apply, 0, "first remove vpn, and stop the service", "access: vpn: CLOSES for", "access: tunnel: opens for")
	if c.approve(t, said); c.units.find(inner, "radius") != nil || c.units.find(p2, "radius") != nil {
		t.Fatal("the gateway answers without its rule")
	}

	c.run(t, apply, 0, "start the service")
	if said := c.askVPN(t, "ida", rig.Password+"123456"); !strings.Contains(said, "Received Access-Reject") {
		t.Errorf("the gateway doesn't answer with its former secret: %s", said)
	}
}

// checkKeysInTPMs moves the key for ID tokens from the file into modules, unless the servers' own TPMs have had it from the start.
func (c *company) checkKeysInTPMs(t *testing.T) {
	if !c.servers.isReal {
		c.editFile(t, keysInAFile, "")
		for _, host := range []string{p1, p2} {
			table := "[portal.on.'root@" + host + "']\n"
			c.editFile(t, table, fmt.Sprintf("%soidc.module = { kind = 'tpm', path = %q }\n", table, c.servers.tpms[host]))
		}
		c.run(t, apply, 0, "keeps its key file", "tokens a second")
	}
	c.signInToApplications(t)
	rig.Shell(t, c.servers.file(p1, "portal-keys"), "diff -r . "+c.servers.file(p2, "portal-keys")+" && [ $(ls | wc -l) = 2 ]")
	if c.servers.isReal {
		c.run(t, "ssh root@"+p2+" strongroom connect portal key", 0)
		c.requireNoChange(t, func() { c.run(t, apply, 0, "portal on root@"+p1+": publish the keys for ID tokens of root@"+p2) })
	}
}

// checkSuspendedPortal leaves the first portal suspended.
func (c *company) checkSuspendedPortal(t *testing.T) {
	c.run(t, "strongroom client suspend --yes spiffe://strongroom.test/tenant/acme/frontend/portal-"+p1, 0)
	rig.Write(t, c.servers.file(p1, "portal.secret"), strings.Repeat("another ", 8))
	c.requireNoChange(t, func() { c.run(t, apply, 0, nothingToChange, "portal on root@"+p1+" is left alone") })
}
