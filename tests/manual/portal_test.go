//go:build e2e

package manual

import (
	"fmt"
	"strings"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// startDirectory runs a directory in which Ann and Ben are in Staff. It returns the changes that make an example's [ldap] ask it.
func (r *reader) startDirectory() (d *rig.Directory, changes []string) {
	d = rig.StartOpenLDAP(r.t, "")
	d.Add("ann", "ben")
	d.AddGroup("Staff", "ann", "ben")
	r.write("ldap.secret", rig.SearcherPassword+"\n")
	return d, []string{
		`kind = "active-directory"`, `kind = "openldap"`, "urls = ", fmt.Sprintf("urls = [%q]\nca_file = %q", d.LDAPS, d.Authority),
		"bind_dn = ", fmt.Sprintf("bind_dn = %q", d.BindDN),
	}
}

func synchroniseAndLink(r *reader) {
	mail := rig.StartMailServer(r.t)
	directory, useDirectory := r.startDirectory()
	r.follow("block:sync-prepare")
	r.editConfig("directory", append(useDirectory, `url = "https`, `url = "http://localhost"`, `\[smtp\]\n.*\n`, mail.Table(mail.SMTPS))...)
	r.follow("block:sync-start", "2 accounts would be changed")
	mail.Got(1, "ben@mail.example", "")

	r.services["directory"].Stop()
	directory.Add("cem")
	directory.AddMember("Staff", "cem")
	r.signIn("cem") // his account is like one from before the synchronisation
	r.nameOfficers()
	r.follow("block:sync-link", "1 of 1 linked")
	r.expect(r.read("people.csv"), "cem", directory.ID("cem"))
	r.run("strongroom connect directory list", "strongroom: 0 accounts")
	synchroniseFromCron(r)
}

// synchroniseFromCron checks that single runs renew the key once a day, as the service does.
func synchroniseFromCron(r *reader) {
	const key = "/var/lib/strongroom-connect/directory/key.pem"
	expectRenewal := func(flags, age string, want bool) {
		r.t.Helper()
		before := r.shell(r.adapt(fmt.Sprintf("touch -d '%s ago' %s; sha256sum %[2]s", age, key)))
		r.run("strongroom connect directory run"+flags, "people")
		if isRenewed := r.shell(r.adapt("sha256sum "+key)) != before; isRenewed != want {
			r.t.Errorf("run%s renews a key that is %s old: %t", flags, age, isRenewed)
		}
	}
	expectRenewal("", "2 days", true)
	expectRenewal("", "2 hours", false)
	expectRenewal(" --dry-run", "2 days", false)

	r.shell(r.adapt("sed -i '1i renew = false' /etc/strongroom/directory.toml"))
	expectRenewal("", "2 days", false)
}

// nameOfficers makes the tenant a managed one.
func (r *reader) nameOfficers() {
	r.t.Helper()
	r.shell("for o in olga otto omar; do mkdir $o; ssh-keygen -q -N '' -t ed25519 -f $o/operator; cp authority.pem $o; done")
	r.run(strings.ReplaceAll(strings.TrimSpace(codeblock.Text(r.t, "block:name-officers")), "\\\n", ""))
}

func setUpHelpDesk(r *reader) {
	address, mail := rig.FreeAddress(r.t), rig.StartMailServer(r.t)
	directory, useDirectory := r.startDirectory()
	staff := directory.AddGroup("Help desk", "ann")
	r.nameOfficers()
	r.run("strongroom policy set acme passkey_rp_id=localhost passkey_origins=https://localhost")
	r.replace("https://desk.2fa.acme.example", "https://desk.localhost")
	r.edit = func() {
		r.editConfig("helpdesk", append(useDirectory, `url = "https`, `url = "https://desk.localhost"`,
			"portal_url = ", `portal_url = "https://localhost"`, "listen = ", fmt.Sprintf("listen = %q", address),
			"staff_group = ", fmt.Sprintf("staff_group = %q", staff), `\[smtp\]\n.*\n`, mail.Table(mail.SMTPS))...)
	}
	r.follow("block:desk-keys")
	r.follow("block:desk-admit")
	r.follow("block:desk-start")
	r.run(curl+"-H 'Host: desk.localhost' http://"+address, "ACME")
}

// setUpPortal goes on with the guides that need a portal.
func setUpPortal(r *reader) {
	address := rig.FreeAddress(r.t)
	_, useDirectory := r.startDirectory()
	portal := "http://" + address
	r.edit = func() {
		r.editConfig("portal", append(useDirectory, "url = ", fmt.Sprintf("url = %q", portal), "listen = ", fmt.Sprintf("listen = %q", address))...)
	}
	r.follow("block:portal-setup", "ok yes")
	r.run(curl+portal+" | grep 4357", "the help desk, extension 4357")

	r.edit = func() {
		r.shell(`sed -i -E 's/^# ?("?help"? = ).*/\1"die Nachtschicht"/' etc/strongroom/texts/de.toml`)
		r.editConfig("portal", "# texts_dir = ", `texts_dir = "texts"`)
	}
	r.follow("block:change-text")
	r.run(curl+"-H 'Accept-Language: de' "+portal+" | grep Nachtschicht", "die Nachtschicht")

	mailPeople(r, portal)
	addOpenIDConnect(r, portal)
	explainRules(r)

	r.follow("block:passkey-policy")
	r.run("strongroom policy get acme", "passkey_rp_id acme.example", "https://2fa.acme.example")
}

func (r *reader) addToPortal(tables string) {
	r.write("etc/strongroom/portal.toml", r.read("etc/strongroom/portal.toml")+tables)
}

func mailPeople(r *reader, portal string) {
	mail := rig.StartMailServer(r.t)
	r.addToPortal(mail.Table(mail.SMTPS))
	r.replace("--portal-config portal.toml", "--portal-config etc/strongroom/portal.toml", "https://2fa.acme.example/notices", portal+"/notices")
	r.write("staff.csv", "account\nann\n")
	r.follow("block:mail-invitations", "1 of 1 mailed now")
	r.expect(mail.Got(1, "ann@mail.example", "").Link(), portal+"/invitation#")

	r.follow("block:mail-warnings")
	r.editConfig("portal", "# webhook_secret_file = ", `webhook_secret_file = "../../portal-webhook.secret"`)
	r.startService("portal")
	r.signIn("ben")
	mail.Got(1, "ben@mail.example", "")

	// No node was stolen here. TestClusterHealsAfterANodeWasStolen reads the mails.
	r.follow("block:invite-exposed", "no active account has a credential that was on a stolen node")
}

func addOpenIDConnect(r *reader, portal string) {
	r.write("etc/strongroom/wiki.secret", rig.Secret)
	r.addToPortal(codeblock.Text(r.t, "block:oidc-settings") + fmt.Sprintf(`path = %q
[[oidc.clients]]
id = "vpn"
redirect_uris = ["https://wiki.acme.example/callback"]
secret_file = "wiki.secret"
ask_password = true
`, swtpm.New(r.t).Path))
	r.replace("/usr/share/strongroom/", strings.TrimSpace(rig.Shell(r.t, packageUnits, "pwd"))+"/")
	r.follow("block:oidc-key")
	r.shell("cat etc/systemd/system/strongroom-connect@portal.service.d/*.conf")
	r.run(curl+portal+"/.well-known/openid-configuration", `"issuer":"`+portal+`"`)
	r.run(curl+portal+"/oidc/keys", `"kid"`)
}

func explainRules(r *reader) {
	r.write("rules.toml", "rule_exemptions = [\"web\"]\n"+
		"[[rules]]\nname = \"away\"\nexcept_networks = [\"192.0.2.0/24\"]\nremember_days = 1\n")
	r.run("strongroom policy set acme --file rules.toml")
	r.signIn("ann")
	r.replace("connect explain", "connect explain --config etc/strongroom/portal.toml")
	r.follow("block:rules-explain", "gets_in yes", "away yes")
}

func startGradually(r *reader) {
	r.run("strongroom policy set acme managed=true fold_names=true")
	commands := codeblock.Commands(r.t, "block:grace-period")
	r.run(strings.Join(commands, "; ")) // they share a variable
	r.run("strongroom policy get acme", "enrol_until", "q3Zr8xKd")
}
