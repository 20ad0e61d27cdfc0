//go:build e2e

package manual

import (
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
)

// helpPeople follows the pages about employees and for the help desk, on the cluster of the first steps.
func helpPeople(t *testing.T, run func(...string) string) {
	t.Helper()
	run(`for o in olga otto omar; do mkdir $o; ssh-keygen -t ed25519 -f $o/operator; cp authority.pem $o; done
printf 'account\ndora\nerik\n' >staff.csv; echo dora >leavers.csv
strongroom client admit --role helpdesk --tenant acme --name hal --out hal
`)
	run(codeblock.Text(t, "block:name-officers"))
	run("strongroom policy set acme no_reset_wait=true\n") // this test has a real clock
	const firstCode = "grep -oP 'secret=\\K\\w+' | oathtool --totp -b - | strongroom account verify dora --client-config web-1.toml\n"
	enrol := func(token string) {
		t.Helper()
		redeem := strings.TrimSpace(codeblock.Text(t, "block:redeem-invitation"))
		if said := run(token + " | " + redeem + " | " + firstCode); !strings.Contains(said, "accepted") {
			t.Errorf("the first code isn't accepted:\n%s", said)
		}
	}
	run(codeblock.Text(t, "block:invite-users"))
	enrol("grep -oP '^dora,.*token=\\K\\w+' invitations.csv")
	run("printf 'alice\\ndora\\nerik\\n' >logins.txt; strongroom account invite ªlice --client-config web-1.toml\n")
	if said := run(codeblock.Text(t, "block:find-second-spellings")); !strings.Contains(said, "ªlice") ||
		strings.Contains(said, "dora") {
		t.Errorf("the accounts under a second spelling are:\n%s", said)
	}

	const anID = `[a-z2-7]{16}`
	credential := regexp.MustCompile(`(?m)^` + anID).FindString(run("strongroom credential list dora --credentials hal"))
	here := strings.NewReplacer("alice", "dora", "x9d3hf6kq2wv7ran", credential, "olga", "olga --yes", "otto", "otto --yes")
	for _, block := range []string{
		"block:desk-look-up", "block:desk-suspend-credential", "block:desk-suspend-account",
		"block:desk-resume", "block:desk-unlock", "block:desk-pass", "block:desk-invite", "block:desk-reset",
	} {
		proposal := ""
		for line := range strings.Lines(here.Replace(codeblock.Text(t, block))) {
			said := run("exec 2>&1\n", strings.Replace(line, "proposal approve k3x7vq2m9d4tb8ws", proposal, 1))
			proposal = regexp.MustCompile(`proposal approve ` + anID).FindString(said)
		}
	}
	enrol("grep -oP 'token=\\K\\w+' dora.invitation")
	proposeWithSupportCases(t, run)
	run("strongroom account create olga --client-config web-1.toml\n")
	run(codeblock.Text(t, "block:officer-passkey"))
	run("grep '^olga account=olga ssh-ed25519 ' olga.entry\n")
	run(codeblock.Text(t, "block:report-counts", "block:report-lists"))
	run("grep '^dora,.*authenticator' people.csv\n")
	run(codeblock.Text(t, "block:delete-leaver"))
	if said := run("strongroom account list --only suspended --credentials hal"); !strings.Contains(said, "dora") {
		t.Errorf("the leaver isn't suspended:\n%s", said)
	}
}

// proposeWithSupportCases has an officer approve what each command proposes, and expects them to see its support case.
func proposeWithSupportCases(t *testing.T, run func(...string) string) {
	t.Helper()
	const flags = " --ticket-number inc0012345 --caller-verified-by manager --credentials hal"
	const shown = "\nticket number: INC0012345\ncaller verified by: manager (Confirmed by their manager)\nact: "

	run("strongroom account suspend erik --credentials hal")
	for _, command := range []string{"resume --propose", "unlock", "pass", "invite --additional", "reset"} {
		said := run("exec 2>&1\n", "strongroom account "+command+" erik"+flags)
		approve := regexp.MustCompile(`strongroom proposal approve [a-z2-7]{16}`).FindString(said)
		if said := run("exec 2>&1\n", approve+" --credentials olga --yes"); !strings.Contains(said, shown) {
			t.Errorf("after account %s, the officer sees:\n%s", command, said)
		}
	}
}
