package server

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

func TestVerdictOfEachState(t *testing.T) {
	const (
		now, later       account.Time = 1 << 40, 1 << 41
		password, second              = wire.VerdictPasswordIsEnough, wire.VerdictSecondFactorNeeded
		refuse                        = wire.VerdictRefuse
	)
	type state = account.State
	var (
		app       = []account.Credential{{ID: "app"}}
		qrCode    = []account.Credential{{ID: "app", Unused: true, Expires: later}}
		oldQRCode = []account.Credential{{ID: "app", Unused: true, Expires: now}}
		stolen    = []account.Suspension{{Credential: "app", Since: 1}}
		number    = []account.Phone{{ID: "number"}}
		mail      = account.AppPasswords{List: []account.AppPassword{{ID: "mail"}}}
		keysOnly  = account.Passkeys{List: []account.Passkey{{ID: "key"}}, Only: true}
		locked    = account.Attempts{Failures: 100, RetryAt: later}
		pass      = account.Pass{Added: 1, Expires: later}
		oldPass   = account.Pass{Added: 1, Expires: now}
		spent     = account.BackupCodes{Added: 1}
		employee  = account.Management{From: 1}
		emptied   = account.Management{From: 1, HadFactor: true}
		reset     = account.Management{From: 1, WasReset: true}

		none, managed, importing, grace account.Policy
	)
	managed.Managed = true
	importing.Managed, importing.OpenEnrolment = true, true
	grace.Managed, grace.EnrolUntil = true, account.Deadline(later)

	for name, c := range map[string]struct {
		policy account.Policy
		state  state
		want   string
	}{
		"new":                        {none, state{}, password},
		"new, locked":                {none, state{Attempts: locked}, password},
		"new, suspended":             {none, state{Suspended: 1}, refuse},
		"new, renamed":               {none, state{Person: account.Person{Renamed: true}}, refuse},
		"unused QR code":             {none, state{Credentials: qrCode}, password},
		"unconfirmed number":         {none, state{Phones: number}, password},
		"enrolled":                   {none, state{Credentials: app}, second},
		"enrolled, locked":           {none, state{Credentials: app, Attempts: locked}, second},
		"enrolled, suspended":        {none, state{Credentials: app, Suspended: 1}, refuse},
		"only a suspended factor":    {none, state{Credentials: app, Suspensions: stolen}, refuse},
		"keys only":                  {none, state{Passkeys: keysOnly}, second},
		"two-step verification":      {none, state{Enrolment: account.Enrolment{Mode: account.TwoStep}}, second},
		"last factor lost":           {none, state{Removable: later, Phones: number, AppPasswords: mail}, refuse},
		"last backup code used":      {none, state{Removable: later, BackupCodes: spent}, second},
		"removal wait over":          {none, state{Removable: now}, password},
		"managed, new":               {managed, state{Management: employee}, password},
		"reset before any factor":    {managed, state{Management: reset}, refuse},
		"waiting for officers":       {managed, state{Management: emptied}, refuse},
		"the same, during an import": {importing, state{Management: emptied}, refuse},
		"invited after a reset":      {managed, state{Management: emptied, Credentials: qrCode}, second},
		"invitation expired":         {managed, state{Management: emptied, Credentials: oldQRCode}, refuse},
		"only a pass":                {managed, state{Management: emptied, Pass: pass}, second},
		"only an expired pass":       {managed, state{Management: emptied, Pass: oldPass}, refuse},
		"not exempt":                 {grace, state{Management: employee}, refuse},
		"not exempt, with a pass":    {grace, state{Management: employee, Pass: pass}, second},
	} {
		if got := wireVerdict(c.state.DecideSignIn(c.policy, account.Mark{}, false, now)); got != c.want {
			t.Errorf("%s: the verdict is %s, want %s", name, got, c.want)
		}
	}
}

func TestVerdictTakesThePasswordUntilTheGracePeriodEnds(t *testing.T) {
	r, wait := newPatientRig(t)
	f := r.firm(t, wire.Policy{FoldNames: true})
	f.name = "ben"
	if _, err := f.PutAccount(t.Context(), f.name, wire.NewAccount{Person: &wire.Person{ID: "id-1"}}); err != nil {
		t.Fatal(err)
	}
	state, err := r.Account(f.tenant, f.name)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := r.PolicyWithLevel(f.tenant)
	if err != nil {
		t.Fatal(err)
	}

	policy := f.policyNow
	policy.EnrolUntil, policy.EnrolApplications = r.Now().Add(time.Hour).Truncate(time.Second), []string{"vpn"}
	policy.EnrolAccounts = []string{state.WaiverID(stored, r.Time())}
	f.policy(t, policy)
	if got := f.account(t).Verdict; got != wire.VerdictPasswordIsEnough {
		t.Errorf("during the grace period, the verdict is %s", got)
	}

	wait(time.Hour)
	if got := f.account(t).Verdict; got != wire.VerdictRefuse {
		t.Errorf("after the grace period, the verdict is %s", got)
	}
}
