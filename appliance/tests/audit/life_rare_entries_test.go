//go:build e2e && interop

package audit

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

// logoutClient is an OpenID client with back-channel logout.
const logoutClient = "forum"

// verifyExportsOfRareEntries gives the last release's verifier the entries of logouts, reports, a partial restore
// and a corrected clock.
func verifyExportsOfRareEntries(t *testing.T) {
	rig.RunAt(t, lifeBegins, func() {
		application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(application.Close)
		setting := fmt.Sprintf("backchannel_logout_uri = %q", application.URL)
		l := startLife(t, 0, site.RuledClientTable(logoutClient, setting))

		l.checkLogoutEntries()
		l.checkReportEntries()
		l.checkRestoreWithoutEarlierFile()
		l.checkClockCorrection()
	})
}

func (l *life) checkLogoutEntries() {
	v := l.signIn(l.pickWorker(), chatDoor)
	ordinary := v.Authorise(site.TicketsClient).RequireTokens(site.TicketsClient).ID
	withLogout := v.Authorise(logoutClient).RequireTokens(logoutClient).ID
	v.LogOut()
	l.awaitEntry(audit.OpFinishLogout)
	path := l.checkExportWith(audit.OpIssueLogoutToken, audit.OpFinishLogout)

	for _, token := range []string{ordinary, withLogout} {
		kept := rig.Write(l.T, l.path("token"), token)
		verify := exec.Command(os.Getenv(verifierVariable), "verify", path, "--policy", l.policyFile(), "--tokens", kept)
		if said, err := verify.CombinedOutput(); err != nil {
			l.T.Errorf("the last release rejects an ID token: %v\n%s", err, said)
		}
	}
}

// checkReportEntries has a front-end report a disabled user, and the keepers report on their copies.
func (l *life) checkReportEntries() {
	_, err := l.Frontend.ReportDirectory(l.T.Context(), l.pickWorker().login, wire.DirectoryReport{Disabled: true})
	rig.Check(l.T, err)

	l.wait(site.Day)
	l.deleteOldEntries()
	rig.Check(l.T, l.rack.ApproveCommand(l.T, "log", "keep-copies-from", l.began.Format(time.DateOnly)))
	l.checkExportWith("report-directory", "report-log-copy", "keep-log-copies-from")
}

// checkRestoreWithoutEarlierFile restores an incremental backup alone, so that the log lacks its first entries.
func (l *life) checkRestoreWithoutEarlierFile() {
	l.fillBundle()
	l.wait(time.Hour)
	l.makeBackup()
	incremental := l.newPath("backup")
	l.runAs("alice", "backup", "make", incremental, "--after", l.backups[0].path).requireSuccess()
	l.backups[0].path = incremental

	l.restoreBackup()
	l.checkExportWith(audit.DetailNotRestored)
}

// checkClockCorrection sets the clocks a day ahead, and back again. A session from before goes on afterwards.
func (l *life) checkClockCorrection() {
	v := l.signIn(&l.staff[0], chatDoor)
	l.stepClock(site.Day)
	l.signIn(&l.staff[1], chatDoor)
	l.stepClock(-site.Day)
	l.awaitEntry(audit.OpCorrectClock)

	v.Authorise(site.TicketsClient).RequireTokens(site.TicketsClient)
	l.signIn(&l.staff[2], chatDoor)
	l.checkExportWith(audit.OpCorrectClock)
}

func (l *life) awaitEntry(operation string) {
	l.T.Helper()
	operator := l.openOperator()
	rig.Eventually(l.T, func(ctx context.Context) error {
		page, err := operator.GetLogEntries(ctx, wire.LogQuery{Operation: operation})
		if err == nil && len(page.Entries) == 0 {
			return fmt.Errorf("the log has no entry %s", operation)
		}
		return err
	})
}

// checkExportWith exports the log, which must contain these texts, and has the last release verify it.
func (l *life) checkExportWith(texts ...string) (path string) {
	l.T.Helper()
	path = l.newPath("all.tar")
	l.runAs(archiver, "audit", "export", "--out", path).requireSuccess()
	content, err := os.ReadFile(path)
	rig.Check(l.T, err)
	for _, text := range texts {
		if !strings.Contains(string(content), text) {
			l.T.Errorf("the export has no entry with %q", text)
		}
	}

	l.checkWithLastRelease(path)
	return path
}
