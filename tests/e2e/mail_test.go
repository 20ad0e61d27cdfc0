//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestInvitationsAreMailedOnce(t *testing.T) {
	x, smtp, dir := rig.Power(t).Tenant(t), rig.StartMailServer(t), t.TempDir()
	config := func(table string) {
		rig.Write(t, dir+"/portal.toml", "url = \"https://2fa.acme.example\"\ncompany = \"Müller & Söhne =?utf-8?q?x?=\"\nhelp = \"Hal\"\n"+table)
	}
	command := rig.Binary(t) + " account invite --file staff.csv --portal-config portal.toml --out invitations.csv --send --client-config " +
		x.Rack.ClientConfig(t, x.Frontend, "")
	invite := func(flags string, mails int, want ...string) {
		t.Helper()
		said := rig.Shell(t, dir, command+flags+" || echo exit $?")
		t.Log(said)
		if slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(said, w) }) || len(smtp.All()) != mails ||
			strings.Contains(said, "node") || strings.Contains(said, "token=") || strings.Contains(said, rig.MailPassword) {
			t.Fatalf("there are %d mails, want %d and %q, and no secret or node", len(smtp.All()), mails, want)
		}
	}
	staff := "account,email\nann,ann@acme.example\nben,ben@acme.example\n<b>Zoë</b>,zoe@acme.example\n"
	rig.Write(t, dir+"/staff.csv", staff+"dan,\neve,\"eve@acme.example, x@other.example\"\n")

	config(smtp.Table(smtp.Clear))
	invite("", 0, "starting TLS, without which nothing is sent", "exit 1")
	config(strings.Replace(smtp.Table(smtp.SMTPS), "ca_file", "# ca_file", 1))
	invite("", 0, "certificate signed by unknown authority", "exit 1")
	config(strings.Replace(smtp.Table(smtp.StartTLS), `"portal"`, `"other"`, 1))
	invite("", 0, "signing in with user and password_file", "exit 1")
	config(smtp.Table(smtp.SMTPS))
	invite(" --dry-run", 0, "3 of 5 can be invited", `line 5, "dan": it has no address`, `line 6, "eve": `, "exit 4")

	undo := smtp.Refuse("ben@acme.example", "452 4.2.2 the mailbox is full")
	invite("", 2, `"ben" was not mailed at ben@acme.example`, "the mailbox is full", "2 of 3 mailed now", "exit 4")
	zoe := smtp.Got(1, "zoe@acme.example", "Müller & Söhne =?utf-8?q?x?=: set up two-factor sign-in")
	if !strings.Contains(zoe.Body, `your account "<b>Zoë</b>"`) || zoe.Header["From"] != "ACME Zürich <2fa@acme.example>" {
		t.Errorf("the mail is %+v", zoe)
	}
	link := strings.TrimSpace(rig.Shell(t, dir, "grep '^ben,.*,$' invitations.csv | cut -d, -f3"))
	rig.Write(t, dir+"/staff.csv", staff)
	smtp.Refuse("ben@acme.example", "550 5.4.5 Daily user sending limit exceeded.")
	invite("", 2, "the sender's quota is used up", "1 were not mailed", "exit 1")
	undo()
	config(smtp.Table(smtp.SMTPS) + "per_day = 3\n")
	invite("", 2, "2 were mailed within a day", "exit 1")
	config(smtp.OAuthTable("wrong"))
	invite("", 2, "getting a token with [smtp.oauth]", "invalid_client", "exit 1")
	config(smtp.OAuthTable(rig.MailPassword))
	invite(" --dry-run", 2, "3 would keep their link")
	config(fmt.Sprintf("[smtp]\nurl = %q\nfrom = \"2fa@acme.example\"\n", smtp.Clear))
	invite("", 3, "1 of 3 mailed now, and 2 before")
	if got := smtp.Got(1, "ben@acme.example", "").Link(); got != link {
		t.Errorf("ben got %s, and the file had %s", got, link)
	}
	invite("", 3, "0 of 3 mailed now, and 3 before")

	// A link that went to a wrong address ends.
	rig.Write(t, dir+"/staff.csv", strings.Replace(staff, "ben@", "benjamin@", 1))
	invite("", 4, "1 of 3 mailed now")
	for link, want := range map[string]string{link: "invitation", smtp.Got(1, "benjamin@acme.example", "").Link(): ""} {
		_, token, _ := strings.Cut(link, "token=")
		q := wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: "ACME"}, Invitation: wire.NewSecret(token)}
		if got := x.Named("ben").TryAdd(0, q); got != want {
			t.Errorf("the problem of %s is %q, want %q", link, got, want)
		}
	}
}

func TestReplacedLinkIsNotMailed(t *testing.T) {
	x, smtp, dir := rig.Power(t).Tenant(t), rig.StartMailServer(t), t.TempDir()
	rig.Write(t, dir+"/portal.toml", "url = \"https://2fa.acme.example\"\ncompany = \"ACME\"\nhelp = \"Hal\"\n"+
		smtp.Table(smtp.SMTPS))
	rig.Write(t, dir+"/staff.csv", "account,email\nann,ann@acme.example\n")
	invite := fmt.Sprintf("%s account invite --file staff.csv --portal-config portal.toml --client-config %s",
		rig.Binary(t), x.Rack.ClientConfig(t, x.Frontend, ""))
	invite += " --expires-at " + time.Now().Add(time.Hour).Format(time.RFC3339)

	rig.Shell(t, dir, invite+" --out first.csv")
	rig.Shell(t, dir, invite+" --out second.csv")
	rig.Shell(t, dir, invite+" --out first.csv --send")

	_, token, _ := strings.Cut(smtp.Got(1, "ann@acme.example", "").Link(), "token=")
	q := wire.NewCredential{Authenticator: &wire.Authenticator{Issuer: "ACME"}, Invitation: wire.NewSecret(token)}
	if problem := x.Named("ann").TryAdd(0, q); problem != "" {
		t.Errorf("the mailed link gets the problem %q", problem)
	}
}

func TestWarningOutlastsAUsedUpQuota(t *testing.T) {
	x, smtp := rig.Power(t).Tenant(t), rig.StartMailServer(t)
	tables := rig.StartDirectory(t, "ann").Table() + smtp.OAuthTable(rig.MailPassword)
	portal := x.MailingPortal(tables)
	undo := smtp.Refuse("ann@mail.example", "554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException")
	x.Named("ann").Import()
	portal.Await("isn't mailed yet.*quota is used up")
	undo()
	x.MailingPortal(tables) // the first one waits for ten minutes
	smtp.Got(1, "ann@mail.example", "an authenticator was added")
}

func TestNoticesWaitForNobodyElse(t *testing.T) {
	x, smtp := rig.Power(t).Tenant(t), rig.StartMailServer(t)
	portal := x.MailingPortal(rig.StartDirectory(t, "ann", "ben", "cem").Table() + smtp.Table(smtp.SMTPS))
	undo := smtp.Refuse("ben@mail.example", "452 4.2.2 the mailbox is full")
	smtp.Refuse("cem@mail.example", "550 5.1.1 no such mailbox")
	for _, name := range []string{"stranger", "a*", "ben", "cem", "ann"} {
		x.Named(name).Import()
	}
	smtp.Got(1, "ann@mail.example", "an authenticator was added")
	for _, name := range []string{"stranger", `"?a\*"?`, "cem"} {
		portal.Await("the owner can't be mailed: account=" + name)
	}
	portal.Await("isn't mailed yet.*account=ben")
	undo()
	smtp.Got(1, "ben@mail.example", "an authenticator was added")
	if all := smtp.All(); len(all) != 2 {
		t.Errorf("the mails are %+v", all)
	}
}
