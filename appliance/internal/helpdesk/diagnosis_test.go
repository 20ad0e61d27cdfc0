package helpdesk

import (
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

var noon = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

// healthySituation is ann, who has an authenticator and has just signed in with it.
func healthySituation() situation {
	account := &wire.Account{
		Account: "ann", HadFactor: true, Managed: true,
		Credentials: []wire.Credential{{ID: "app", Kind: wire.KindAuthenticator, State: wire.StateActive}},
		History:     &wire.History{SignIns: []wire.PastSignIn{{At: noon, Result: "admitted", Application: "vpn", Count: 1}}},
	}
	return situation{subject: subject{Person: &directory.Person{Login: "ann"}, Account: account}, Now: noon}
}

func addPass(s *situation, codesLeft int, readyAt time.Time) {
	s.Account.Credentials = append(s.Account.Credentials,
		wire.Credential{ID: "temporary-pass", Kind: wire.KindTemporaryPass, State: wire.StateActive, CodesLeft: &codesLeft, ReadyAt: readyAt})
}

func addPasskey(s *situation, isUsable bool) {
	s.Account.Credentials = append(s.Account.Credentials,
		wire.Credential{ID: "key", Kind: wire.KindPasskey, State: wire.StateActive, Passkey: &wire.Passkey{Usable: isUsable}})
}

func suspendApp(s *situation) { s.Account.Credentials[0].State = wire.StateSuspended }

func TestDiagnosisNamesTheObstacleAndItsCure(t *testing.T) {
	later := noon.Add(time.Hour)
	for _, c := range []struct {
		name     string
		change   func(*situation)
		says     []string // a part of each finding, in order
		keepsOut bool
		cures    []actName // of the first finding
	}{
		{"all is well", func(*situation) {}, []string{"at vpn"}, false, nil},
		{"no attempt", func(s *situation) { s.Account.History.SignIns = nil }, []string{"without a code"}, false, nil},
		{"a saved code", func(s *situation) { refuseLastSignIn(s, "verify", "code", "spent") }, []string{"VPN client has saved"}, false, nil},
		{"an unknown outcome", func(s *situation) { refuseLastSignIn(s, "verify", "code", "novel") }, []string{"novel"}, false, nil},

		{"disabled", func(s *situation) { s.Person.Barred = directory.ErrDisabled }, []string{"disabled in the directory"}, true, nil},
		{"past the end date", func(s *situation) { s.Person.Barred = directory.ErrEnded }, []string{"end date"}, true, nil},
		{"locked in the directory", func(s *situation) { s.Person.Barred = directory.ErrLocked }, []string{"wrong passwords"}, true, nil},
		{"expired password", func(s *situation) { s.Person.Barred = directory.ErrPasswordExpired }, []string{"password has expired"}, true, nil},
		{"deleted in the directory", func(s *situation) { s.Person, s.Refusal = nil, directory.ErrUnknownPerson }, []string{"has nobody"}, true, nil},
		{"two accounts", func(s *situation) { s.Refusal = directory.ErrTwoAccounts }, []string{"has two accounts"}, true, nil},
		{"a leaver's account", func(s *situation) { s.HasOtherAccount = true }, []string{"another account"}, true, nil},
		{"no directory", func(s *situation) { s.Person = nil }, []string{"accepted"}, false, nil},
		{"no account", func(s *situation) { s.Account = nil }, []string{"no account yet"}, true, nil},

		{"suspended", func(s *situation) { s.Account.SuspendedAt = noon }, []string{"Somebody has suspended"}, true, []actName{actResumeAccount}},
		{"suspended by the directory", func(s *situation) {
			s.Account.SuspendedAt, s.Account.Directory = noon, &wire.DirectoryState{SuspendedAt: noon}
		}, []string{"opens by itself"}, true, nil},
		{"suspended twice", func(s *situation) {
			s.Account.SuspendedAt, s.Account.Directory = noon, &wire.DirectoryState{SuspendedAt: noon, AlsoByHand: true}
		}, []string{"opens by itself", "Somebody has suspended"}, true, nil},
		{"deleted", func(s *situation) { s.Account.SuspendedAt, s.Account.ErasedAt = noon, later }, []string{"was deleted"}, true, nil},

		{"the only factor is suspended", suspendApp, []string{"All that they sign in with"}, true, []actName{actReset, actResume}},
		{"one of two is suspended", func(s *situation) { suspendApp(s); addPasskey(s, true) }, []string{"Some of their", "nothing that shows codes", "accepted"}, false, []actName{actResume}},
		{"only a passkey", func(s *situation) { s.Account.Credentials = nil; addPasskey(s, true) }, []string{"nothing that shows codes", "accepted"}, false, nil},
		{"a passkey and an app", func(s *situation) { addPasskey(s, true) }, []string{"accepted"}, false, nil},
		{"only backup codes are left", func(s *situation) {
			suspendApp(s)
			s.Account.Credentials = append(s.Account.Credentials, wire.Credential{Kind: wire.KindBackupCodes, State: wire.StateActive})
		}, []string{"All but their backup codes", "without a comma"}, false, []actName{actReset, actResume}},
		{"never enrolled", func(s *situation) { s.Account.Credentials, s.Account.HadFactor = nil, false }, []string{"never set up"}, true, []actName{actInvite}},
		{"closed the QR page", func(s *situation) {
			s.Account.Credentials[0].Unused, s.Account.Invitation = true, &wire.Invitation{ReadyAt: noon}
		}, []string{"haven't used their invitation"}, true, []actName{actInvite}},
		{"a reset that waits", func(s *situation) {
			s.Account.Credentials, s.Account.Invitation = nil, &wire.Invitation{Reset: true, ReadyAt: later}
		}, []string{"waiting for their invitation", "works only from"}, true, []actName{actInvite}},
		{"reported lost", func(s *situation) { s.Account.Credentials[0].State = wire.StateLost }, []string{"no second factor left"}, true, []actName{actInvite}},
		{"a passkey is required", func(s *situation) { s.PasskeyRequired = true; addPasskey(s, false) }, []string{"Only a passkey"}, true, []actName{actInvite}},

		{"locked", func(s *situation) { s.Account.Locked, s.Account.RetryAt = true, later }, []string{"ends by itself"}, true, []actName{actUnlock}},
		{"locked for good", func(s *situation) { s.Account.Locked = true }, []string{"Waiting doesn't"}, true, []actName{actUnlock}},
		{"locked, with a passkey", func(s *situation) { s.Account.Locked = true; addPasskey(s, true) }, []string{"locked", "accepted"}, false, []actName{actUnlock}},

		{"a pass stands in", func(s *situation) { suspendApp(s); addPass(s, 3, noon) }, []string{"All that they", "without a comma"}, false, []actName{actReset, actResume}},
		{"a pass waits", func(s *situation) { suspendApp(s); addPass(s, 3, later) }, []string{"All that they", "pass works only from"}, true, []actName{actReset, actResume}},
		{"a pass is used up", func(s *situation) { addPass(s, 0, noon) }, []string{"used up", "accepted"}, false, []actName{actPass}},
		{"a recovery", func(s *situation) { s.Account.Recovery = &wire.Recovery{ReadyAt: later} }, []string{"recovering", "accepted"}, false, []actName{actSuspendAccount}},
	} {
		s := healthySituation()
		c.change(&s)
		findings := diagnose(s)
		saysAll := slices.EqualFunc(findings, c.says, func(f finding, part string) bool { return strings.Contains(f.Text+" "+f.Advice, part) })
		if !saysAll || findings[0].KeepsOut != c.keepsOut || !slices.Equal(findings[0].Cures, c.cures) {
			t.Errorf("%s: %+v", c.name, findings)
		}
	}
}

func TestLinkIsNotMailedByDefaultAfterATheft(t *testing.T) {
	for name, c := range map[string]struct {
		act    actName
		change func(*situation)
		want   bool
	}{
		"an invitation":                   {actInvite, func(*situation) {}, true},
		"a reset":                         {actReset, func(*situation) {}, true},
		"a pass":                          {actPass, func(*situation) {}, false},
		"a stolen phone":                  {actStolenPhone, func(*situation) {}, false},
		"a reset of a suspended app":      {actReset, suspendApp, false},
		"inviting to a suspended account": {actInvite, func(s *situation) { s.Account.SuspendedAt = noon }, false},
	} {
		s := healthySituation()
		c.change(&s)
		if got := isMailedByDefault(c.act, s.Account); got != c.want {
			t.Errorf("%s: mailed by default is %v", name, got)
		}
	}
}

func TestActsAreOfferedOnlyWhereTheyCanWork(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*caseFile)
		want   []actName
	}{
		"all is well":      {func(*caseFile) {}, []actName{actStolenPhone, actSuspend, actSuspendAccount, actPass, actInvite, actReset}},
		"no officers":      {func(c *caseFile) { c.policy.Officers = nil }, []actName{actStolenPhone, actSuspend, actSuspendAccount}},
		"not managed yet":  {func(c *caseFile) { c.Account.Managed = false }, []actName{actStolenPhone, actSuspend, actSuspendAccount}},
		"only passkeys":    {func(c *caseFile) { c.PasskeyRequired = true }, []actName{actStolenPhone, actSuspend, actSuspendAccount, actInvite, actReset}},
		"no account":       {func(c *caseFile) { c.Account = nil }, nil},
		"suspended, empty": {func(c *caseFile) { c.Account.SuspendedAt, c.Account.Credentials = noon, nil }, []actName{actPass, actInvite, actResumeAccount}},
		"two-step verification": {
			func(c *caseFile) { c.Account.Protection.Mode = wire.ProtectionTwoStep },
			[]actName{actStolenPhone, actSuspend, actSuspendAccount, actInvite, actReset},
		},
	} {
		file := caseFile{situation: healthySituation(), policy: tenantPolicy{Officers: &wire.Officers{}}}
		c.change(&file)
		var got []actName
		for _, a := range acts {
			if file.isOffered(a) {
				got = append(got, a.Name)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q are offered, want %q", name, got, c.want)
		}
	}
}
