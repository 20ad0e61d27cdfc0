//go:build e2e

package browser

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestMailsLeadToAnEnrolmentAndStopAReset(t *testing.T) {
	r := power(t)
	x := r.Tenant(t, func(p *wire.Policy) { p.Managed, p.OpenEnrolment, p.ResetWaitMinutes = true, false, 60 })
	smtp := rig.StartMailServer(t)
	portal := x.MailingPortal(rig.StartDirectory(t, "ann").Table() + smtp.Table(smtp.StartTLS))
	e := &employee{tab: r.window(t), Person: x.Named("ann"), url: portal.URL}
	e.watch()
	dir, operator := t.TempDir(), func(i int) firmwaresim.Credentials { return r.OperatorNamed(firmwaresim.Operators[i]) }
	run := func(as firmwaresim.Credentials, command string) string {
		t.Helper()
		return rig.Shell(t, dir, fmt.Sprintf("%s %s --yes --client-config %s", rig.Binary(t), command, r.ClientConfig(t, as, "")))
	}
	const ann = "ann@mail.example"

	run(x.Frontend, "account invite ann --send --out invitations.csv --portal-config "+portal.Config)
	e.goTo(smtp.Got(1, ann, "set up two-factor").Link())
	e.submit("#begin")
	e.answer("#code", rig.TOTP(t, e.seed(), time.Now()))
	codes := e.backupCodes()
	smtp.Got(1, ann, "two-factor sign-in is set up")
	e.goTo(e.url)
	e.password()
	e.backupCode(codes[0])
	smtp.Got(1, ann, "a backup code was used")

	reset := "account reset ann --send --out reset.csv --tenant " + x.Name + " --portal-config " + portal.Config
	said := run(operator(0), reset)
	if said += run(operator(0), reset); len(smtp.All()) != 3 {
		t.Errorf("before the second signature, there are these mails: %+v\n%s", smtp.All(), said)
	}
	unsignedReset := strings.Replace(reset, "reset.csv", "unsigned.csv", 1)
	run(operator(0), unsignedReset)
	run(operator(1), regexp.MustCompile(`proposal approve \w+`).FindString(said))
	veto := smtp.Got(1, ann, "was reset")
	if said := run(operator(0), unsignedReset); len(smtp.All()) != 4 {
		t.Fatalf("the link of an unsigned reset is mailed, because another one is signed:\n%s", said)
	}
	t.Logf("%s%s\n%s", said+run(operator(0), reset), veto.Header["Subject"], veto.Body)
	invitation := smtp.Got(2, ann, "set up two-factor").Link()
	e.goTo(invitation)
	e.submit("#begin")
	e.see("h1", "This invitation doesn't work yet")

	e.goTo(veto.Link())
	e.submit("#stop")
	e.see("h1", "It is stopped")
	e.goTo(invitation)
	e.see("h1", "This invitation no longer works")
	if said := run(operator(0), reset); regexp.MustCompile(`proposal \w+ is`).MatchString(said) || len(smtp.All()) != 5 {
		t.Errorf("one more run says:\n%s\nand there are %d mails", said, len(smtp.All()))
	}
}
