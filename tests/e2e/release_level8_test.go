//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// keptLevel8 is what users, portals and operators have kept of the states that feature level 8 brought.
type keptLevel8 struct {
	Warned      string // an account with one warning, and all but one of the wrong codes for the next
	WarnedSince time.Time

	Robbed     string // an account that has lost a device, and suspended its phone number
	LostDevice string
	Phone      string

	Disabled   string // an account with an app password, whose user the directory has disabled
	WithoutPIN string // an account whose passkey hasn't verified its user

	SignedIn  keptLogout // its session is open
	SignedOut keptLogout // its logout is waiting

	Clock keptClock
}

// keptLogout is a session that got one ID token with back-channel logout, and one without.
type keptLogout struct{ Account, Session, SID string }

const (
	fixtureBrowser   = "Firefox on Linux"
	wrongCodesToWarn = 5
)

// enrolLevel8 makes the accounts of that level.
func enrolLevel8(t *testing.T, x *rig.Tenant, clock keptClock) *keptLevel8 {
	t.Helper()
	k := &keptLevel8{Clock: clock}
	k.provokeWarning(t, x.Person())
	k.reportLoss(t, x.Person())
	k.disableUser(t, x.Person())
	k.addPasskeyWithoutPIN(t, x.Person())

	k.SignedIn, k.SignedOut = signInWithLogout(t, x.Person()), signInWithLogout(t, x.Person())
	_, err := x.At(0).EndSession(t.Context(), k.SignedOut.Account, k.SignedOut.Session)
	rig.Check(t, err)
	return k
}

// enterAfterPassword enters a code at the VPN, which has verified the password.
func enterAfterPassword(ctx context.Context, t *testing.T, c *client.Client, account, code string) *wire.Answer {
	t.Helper()
	ctx = client.WithPasswordVerified(client.WithBrowser(client.WithService(ctx, "vpn"), fixtureBrowser))
	a, err := c.Verify(ctx, account, wire.Verification{Code: secret(code)})
	rig.Check(t, err)
	return a
}

// provokeWarning enters wrong codes. A correct one follows each, so that the account isn't locked.
func (k *keptLevel8) provokeWarning(t *testing.T, p rig.Person) {
	t.Helper()
	addEarlierSeed(p)
	for i := range 2*wrongCodesToWarn - 1 {
		enterAfterPassword(t.Context(), t, p.At(0), p.Account, fmt.Sprintf("%06d", i))
		mustAccept(t, enterAfterPassword(t.Context(), t, p.At(0), p.Account, hotpCode(t, earlierSeed, i)))
	}
	k.Warned, k.WarnedSince = p.Account, p.Read(0).WarnedSince
}

func (k *keptLevel8) reportLoss(t *testing.T, p rig.Person) {
	t.Helper()
	k.Robbed, k.LostDevice, k.Phone = p.Account, p.Device().ID, p.Phone("+14155550181")

	ctx := p.Proved(p.Device()).Context()
	_, err := p.At(0).ChangeCredential(ctx, p.Account, k.LostDevice, wire.CredentialChange{State: "lost"})
	rig.Check(t, err)
	theft := wire.AccountSuspension{Suspended: true, Credentials: []string{k.Phone}, Stolen: true}
	_, err = p.At(0).PutSuspension(t.Context(), p.Account, theft)
	rig.Check(t, err)
}

func (k *keptLevel8) disableUser(t *testing.T, p rig.Person) {
	t.Helper()
	p.Proved(p.Device()).Add(0, wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}})

	_, err := p.At(0).ReportDirectory(t.Context(), p.Account, wire.DirectoryReport{Disabled: true})
	rig.Check(t, err)
	k.Disabled = p.Account
}

func (k *keptLevel8) addPasskeyWithoutPIN(t *testing.T, p rig.Person) {
	t.Helper()
	key, passkeys := passkeytest.New(passkeytest.ES256, "without a PIN"), &client.Passkeys{Client: p.At(0)}
	key.Flags = passkeytest.Present
	_, attempt, err := passkeys.Begin(t.Context(), p.Account, wire.NewSignIn{Purpose: wire.PurposeChange})
	rig.Check(t, err)

	response := key.Create(fixtureRPID, fixtureOrigin, attempt.Challenge).JSON()
	p.Add(0, wire.NewCredential{Passkey: &wire.NewPasskey{SignIn: attempt.SignIn, Response: response}})
	k.WithoutPIN = p.Account
}

func signInWithLogout(t *testing.T, p rig.Person) keptLogout {
	t.Helper()
	var opened keptLevel6
	opened.openSession(t, p, p.Device().Code())

	session, grant := opened.Session.ID, signWikiGrant(opened.Session, opened.SessionKey)
	a, err := p.At(0).IssueToken(t.Context(), p.Account, wire.TokenRequest{Grant: grant, BackChannelLogout: true})
	if err != nil || a.Outcome != wire.Done {
		t.Fatalf("a grant with back-channel logout: %+v, %v", a, err)
	}
	return keptLogout{Account: p.Account, Session: session, SID: audit.ApplicationSessionID(session, grant.ID)}
}

func (o *oldCluster) checkLevel8() {
	if o.Level8 == nil {
		return
	}

	o.checkHistory()
	o.checkWarnings()
	o.checkLoss()
	o.checkDisabledUser()
	o.checkLogouts()
	if passkey := o.readAccount(o.Level8.WithoutPIN).Credentials[0].Passkey; !passkey.NoUserVerification {
		o.t.Errorf("a passkey without a PIN is listed as %+v", passkey)
	}

	o.checkClockCorrection()
	o.checkLastingClient()
	o.checkCopyReports()
	o.checkIncrementalBackup()
}

// checkHistory wants the recent sign-ins to name their browser, which the log doesn't have.
func (o *oldCluster) checkHistory() {
	history, err := o.web.GetHistory(o.ctx, o.Level8.Warned)
	rig.Check(o.t, err)

	for _, result := range []string{"admitted", "refused"} {
		isWanted := func(row wire.PastSignIn) bool { return row.Result == result && row.Browser == fixtureBrowser }
		if !slices.ContainsFunc(history.SignIns, isWanted) {
			o.t.Errorf("no sign-in with %s was %s: %+v", fixtureBrowser, result, history)
		}
	}
}

// checkWarnings wants the account to be listed with its warning, and one more wrong code to cause the next.
func (o *oldCluster) checkWarnings() {
	k := o.Level8
	listed, err := o.web.ListAccounts(o.ctx, wire.AccountQuery{Only: wire.OnlyWarned})
	if err != nil || len(listed.Accounts) != 1 {
		o.t.Fatalf("the warned accounts are %+v, %v, want one", listed, err)
	}
	want := wire.Warning{At: k.WarnedSince, Kind: wire.WarningWrongCodes, Application: "vpn", Browser: fixtureBrowser}
	if diff := cmp.Diff(&want, listed.Accounts[0].Warning); diff != "" {
		o.t.Errorf("the warning (-then +now):\n%s", diff)
	}

	enterAfterPassword(o.ctx, o.t, o.web, k.Warned, "999999")
	if warnings := o.readAccount(k.Warned).Warnings; len(warnings) != 2 {
		o.t.Errorf("one more wrong code leaves the warnings %+v, want two", warnings)
	}
}

// checkLoss wants the device to stay lost, and the help desk to see who has suspended the phone.
func (o *oldCluster) checkLoss() {
	k, byID := o.Level8, map[string]wire.Credential{}
	a, err := o.rack.As(o.t, "helpdesk", o.Tenant).GetAccount(o.ctx, k.Robbed)
	rig.Check(o.t, err)
	for _, c := range a.Credentials {
		byID[c.ID] = c
	}

	if state := byID[k.LostDevice].State; state != "lost" {
		o.t.Errorf("a lost device has the state %q", state)
	}
	if by := byID[k.Phone].SuspendedBy; by == nil || by.Client != "frontend/web" {
		o.t.Errorf("the phone was suspended by %+v, want frontend/web", by)
	}
}

// checkDisabledUser wants the account to be at risk still, so that a new password revokes its app password.
func (o *oldCluster) checkDisabledUser() {
	account := o.Level8.Disabled
	before := o.readAccount(account).Credentials
	_, err := o.web.ReportDirectory(o.ctx, account, wire.DirectoryReport{PasswordChangedAt: time.Now()})
	rig.Check(o.t, err)

	if after := o.readAccount(account).Credentials; len(before) != 2 || len(after) != 1 || after[0].Device == nil {
		o.t.Errorf("of the credentials %+v, a new password leaves %+v, want only the device", before, after)
	}
}

// checkLogouts ends the open session. Its logout must join the waiting one, and go first.
func (o *oldCluster) checkLogouts() {
	k := o.Level8
	if got := o.readAccount(k.SignedIn.Account).ApplicationsWithoutLogout; !slices.Equal(got, []string{"wiki"}) {
		o.t.Errorf("the applications without logout are %q, want the wiki", got)
	}

	_, err := o.web.EndSession(o.ctx, k.SignedIn.Account, k.SignedIn.Session)
	rig.Check(o.t, err)
	due, err := o.web.ListLogouts(o.ctx)
	rig.Check(o.t, err)
	if l := due.Logouts; len(l) != 2 || l[0].SID != k.SignedIn.SID || l[1].SID != k.SignedOut.SID {
		o.t.Errorf("the logouts are %+v, want %s and %s", l, k.SignedIn.SID, k.SignedOut.SID)
	}
}
