//go:build e2e

package manual

import (
	"os"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func (c *company) proposalsOfSetup(t *testing.T) []wire.Proposal {
	t.Helper()
	all, err := c.rack.Operator.GetProposals(t.Context())
	rig.Check(t, err)
	return slices.DeleteFunc(all.Proposals, func(p wire.Proposal) bool { return !strings.Contains(p.Text, `"acme"`) })
}

// setUp runs setup without a terminal. It has to end with an exit code, and to say something.
func (c *company) setUp(t *testing.T, flags string, wantCode int, want string) string {
	t.Helper()
	command := c.command(t, "strongroom connect setup "+flags)
	printed, _ := command.CombinedOutput() // the exit code is checked
	said := string(printed)
	if code := command.ProcessState.ExitCode(); code != wantCode || !strings.Contains(said, want) {
		t.Errorf("setup %s: exit code %d, want %d and %q:\n%s", flags, code, wantCode, want, said)
	}
	for _, secret := range []string{rig.SearcherPassword, rig.MailPassword, "whsec_", "PRIVATE KEY"} {
		if strings.Contains(said, secret) {
			t.Errorf("setup %s prints %q", flags, secret)
		}
	}
	return said
}

// listServersFiles has the mode, the owner and the hash of each file that setup has made.
func (c *company) listServersFiles(t *testing.T) string {
	return rig.Shell(t, c.servers.dir, `find */ -type f -path '*strongroom*' -printf '%m %U ' -exec sha256sum {} \; | sort -k 4`)
}

// runSetupAgain checks the table "Run setup again" of the tutorial, after a run that has worked.
func (c *company) runSetupAgain(t *testing.T) {
	files := c.listServersFiles(t)
	for line := range strings.Lines(files) {
		isSecret := strings.HasSuffix(line, ".secret\n") || strings.HasSuffix(line, "key.pem\n") || strings.HasSuffix(line, "push.pem\n")
		if isSecret && (!strings.HasPrefix(line, "600 ") || c.servers.isReal && strings.HasPrefix(line, "600 0 ")) {
			t.Errorf("a secret with the wrong mode or owner: %s", line)
		}
		if strings.Contains(line, "radius.acme.example") && strings.Contains(line, "smtp") {
			t.Errorf("RADIUS has the mail server's password: %s", line)
		}
	}

	answers, err := os.ReadFile(c.desk.Path("connect-setup.toml"))
	rig.Check(t, err)
	wrongPassword := rig.Write(t, c.desk.Path("wrong"), "another password\n")
	for flags, advice := range map[string]string{
		"--ldap-url ldaps://" + rig.FreeAddress(t): "nothing listens at the address of the directory",
		"--ldap-ca none":                                                       "the certificate of the directory is from an unknown authority",
		"--ldap-password-file " + wrongPassword:                                "the directory refuses the user or the password",
		"--ldap-base ou=nobody,dc=acme,dc=example":                             "Check --ldap-base",
		"--ldap-group cn=Nobody,dc=acme,dc=example":                            "Check --ldap-group",
		"--smtp-ca none --smtp-url " + c.mail.SMTPS:                            "the certificate of the mail server is from an unknown authority",
		"--smtp-ca none --smtp-url " + c.mail.Clear:                            "the mail server takes no password at this address",
		"--smtp-user none":                                                     "the mail server takes no mail from this sender",
		"--smtp-password-file " + wrongPassword:                                "the mail server refuses the user or the password",
		"--smtp-url " + strings.Replace(c.mail.StartTLS, "smtp:", "smtps:", 1): "the mail server doesn't start TLS",
	} {
		c.setUp(t, flags, 1, advice)
		rig.Write(t, c.desk.Path("connect-setup.toml"), string(answers))
	}
	c.setUp(t, "--yes", 0, "nothing is proposed")
	if after := c.listServersFiles(t); after != files {
		t.Errorf("the files were\n%s\nand are\n%s", files, after)
	}

	radius := c.servers.file("radius.acme.example", "radius.toml")
	rig.Shell(t, "", `sed -i '/^service/a class = "staff"' `+radius)
	c.setUp(t, "--vpn-accepts challenge --company 'ACME \"Zürich\"'", 0, "radius.toml.new")
	rig.Shell(t, "", "grep -q staff "+radius+"; grep -q password_and_code "+radius+"; grep -q challenge "+radius+".new; grep -q Zürich "+
		c.servers.file("2fa.acme.example", "portal.toml"))

	// The first run can't sign, the second one signs, and the third one has nothing to do.
	secondRadius := "--ldap-password-file " + c.directory.PasswordFile + " --radius-server "
	if c.servers.isReal {
		secondRadius += "root@sync.acme.example"
	} else {
		secondRadius += "local"
	}
	first := approveCommand.FindString(c.setUp(t, secondRadius, 4, "nothing is signed"))
	c.setUp(t, "--yes", 0, first)
	c.setUp(t, "", 0, first)
	proposals := c.proposalsOfSetup(t)
	i := slices.IndexFunc(proposals, func(p wire.Proposal) bool { return p.State == "open" })
	if len(proposals) != 2 || i < 0 || len(proposals[i].ApprovedBy) != 1 || strings.Count(proposals[i].Text, "part: ") != 1 {
		t.Errorf("after three runs for a second RADIUS server: %+v", proposals)
	}
}
