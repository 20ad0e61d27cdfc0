package account

import (
	"crypto/ed25519"
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
)

// listLogouts does with a decision what the state machine does, and returns the sid of each logout.
func listLogouts(policy Policy, prev *State, cmd *Command, d Decision, stored ApplicationSessions) (sids []string) {
	if !d.AffectsApplications(policy, prev, cmd) {
		return nil
	}

	d.UpdateApplications(policy, prev, cmd, stored)
	for _, logout := range d.Applications.Logouts {
		sids = append(sids, logout.SID)
	}
	return sids
}

// applicationWorld is an account with a phone, a tablet, backup codes, a temporary pass and a trusted browser. Each has
// earned an application, whose sid is the credential's id. Their portal sessions have been erased.
type applicationWorld struct {
	*world
	applications ApplicationSessions
}

var backupCodeMAC = knownBy("backup code")

func newApplicationWorld(t *testing.T) *applicationWorld {
	w := &applicationWorld{world: newSessionWorld(t)}
	w.policy.Managed, w.state.Management.From = true, w.now

	w.verified("first")
	w.want(Done, w.trustBrowser("laptop", "cookie", "first"))
	w.want(Done, w.makeBackupCodes("first"))
	w.run(Done, w.issuePass())

	for _, id := range []string{"phone", "tablet", BackupCodesID, PassID, "laptop"} {
		w.addApplication(ApplicationSession{SID: id, Session: "erased", Credential: id})
	}
	return w
}

func (w *applicationWorld) addApplication(x ApplicationSession) {
	w.applications.List = append(w.applications.List, x)
}

func (w *applicationWorld) makeBackupCodes(stepUp string) *Command {
	codes := &MakeBackupCodes{Codes: [][]byte{backupCodeMAC}, SignIn: stepUp}
	return w.commandOf(func(c *Command) { c.MakeBackupCodes = codes })
}

func (w *applicationWorld) issuePass() *Command {
	return w.commandOf(func(c *Command) { c.IssuePass = &IssuePass{Codes: make([][sha256.Size]byte, 1), Hours: 1} })
}

// run applies a command without encoding it, which officers' acts don't allow. It returns the sids of its logouts.
func (w *applicationWorld) run(want Outcome, cmd *Command) []string {
	w.t.Helper()
	decision := Apply(w.policy, w.state, cmd)
	if decision.Result.Outcome != want {
		w.t.Fatalf("the outcome is %v, want %v", decision.Result.Outcome, want)
	}

	sids := listLogouts(w.policy, w.state, cmd, decision, w.applications)
	if decision.AffectsApplications(w.policy, w.state, cmd) {
		decision.UpdateApplications(w.policy, w.state, cmd, w.applications)
		w.applications = decision.Applications.Next
	}

	w.state = decision.Next
	if decision.Sessions != nil {
		w.state.Sessions = *decision.Sessions
	}
	return sids
}

func (w *applicationWorld) signInWithBackupCode(key heldKey) {
	begin := w.begin(key.signIn)
	begin.Begin.Purpose = ForBrowser
	begin.Begin.Session = &NewSession{Key: key.Public().(ed25519.PublicKey), Uses: []SessionUse{hourOfSSO}}
	w.run(Done, begin)

	attempt := &VerifyBackupCode{MAC: backupCodeMAC, SignIn: key.signIn}
	w.run(Accepted, w.commandOf(func(c *Command) { c.VerifyBackupCode = attempt }))
}

func (w *applicationWorld) trustBrowserAgain() []string {
	w.verified("again")
	return w.run(Done, w.trustBrowser("renewed", "cookie", "again"))
}

const untilBrowsersExpire = (DefaultBrowserDays + 1) * dayLength

var allApplications = []string{"phone", "tablet", BackupCodesID, PassID, "laptop"}

// logoutCases are events in an applicationWorld, and the applications that each logs out.
var logoutCases = map[string]struct {
	act  func(*applicationWorld) []string
	want []string
}{
	"a veto of the pass": {want: []string{PassID}, act: func(w *applicationWorld) []string {
		veto := &Veto{Link: w.state.passVetoLink(w.now), Matched: true}
		return w.run(Done, w.commandOf(func(c *Command) { c.Veto = veto }))
	}},
	"a second pass": {want: []string{PassID}, act: func(w *applicationWorld) []string {
		return w.run(Done, w.issuePass())
	}},
	"new backup codes": {want: []string{BackupCodesID}, act: func(w *applicationWorld) []string {
		return w.run(Done, w.makeBackupCodes("first"))
	}},
	"an erased device": {want: allApplications, act: func(w *applicationWorld) []string {
		return w.run(Done, w.lose("tablet", true))
	}},
	"the revocation of an expired browser": {
		want: []string{"laptop"},
		act: func(w *applicationWorld) []string {
			w.now += untilBrowsersExpire
			return w.run(Done, w.endTrust(EndTrust{Browser: "laptop"}))
		},
	},
	"the revocation of a browser that was trusted again": {
		want: []string{"laptop"},
		act: func(w *applicationWorld) []string {
			w.trustBrowserAgain()
			return w.run(Done, w.endTrust(EndTrust{Browser: "renewed"}))
		},
	},

	"a browser is trusted again": {act: (*applicationWorld).trustBrowserAgain},
	"an expired browser returns": {act: func(w *applicationWorld) []string {
		w.now += untilBrowsersExpire
		return w.run(Expired, w.checkBrowser("laptop", "cookie", w.number("laptop")))
	}},
	"an expired browser makes way for another": {act: func(w *applicationWorld) []string {
		w.now += untilBrowsersExpire
		w.verified("later")
		return w.run(Done, w.trustBrowser("desktop", "another cookie", "later"))
	}},
	"the last backup code is used": {act: func(w *applicationWorld) []string {
		attempt := &VerifyBackupCode{MAC: backupCodeMAC}
		return w.run(Accepted, w.commandOf(func(c *Command) { c.VerifyBackupCode = attempt }))
	}},
}

func TestLogoutsFollowTheEffectOfACommand(t *testing.T) {
	for name, test := range logoutCases {
		t.Run(name, func(t *testing.T) {
			if got := test.act(newApplicationWorld(t)); !slices.Equal(got, test.want) {
				t.Errorf("logged out: %q, want %q", got, test.want)
			}
		})
	}
}

func TestNewBackupCodesSpareTheApplicationsOfTheSessionThatMakesThem(t *testing.T) {
	w := newApplicationWorld(t)
	key := newHeldKey("owner", SessionSSO)
	w.signInWithBackupCode(key)
	w.addApplication(ApplicationSession{SID: "owner", Session: key.keyID, Credential: BackupCodesID})

	got := w.run(Done, key.signStepUp(w.makeBackupCodes(key.signIn)))
	if !slices.Equal(got, []string{BackupCodesID}) {
		t.Errorf("logged out: %q", got)
	}
}

func TestNewBackupCodesEndApplicationsThatHavePassedToAnotherSession(t *testing.T) {
	w := newApplicationWorld(t)
	successor := w.openSession("tablet", hourOfSSO)
	w.addApplication(ApplicationSession{SID: "passed", Session: successor.keyID, Credential: BackupCodesID})
	w.addApplication(ApplicationSession{SID: "bystander", Session: successor.keyID, Credential: "tablet"})

	if got := w.run(Done, w.makeBackupCodes("first")); !slices.Equal(got, []string{BackupCodesID, "passed"}) {
		t.Errorf("logged out: %q", got)
	}
}

func TestEndOfAReplacedSessionLogsOutOnlyWhatItHasOpened(t *testing.T) {
	w := newApplicationWorld(t)
	signIn := func() heldKey {
		key := w.openSession("phone", hourOfSSO)
		issue := w.grantToken(key)
		issue.IssueToken.HasLogout = true
		w.run(Done, issue)
		return key
	}
	endSession := func(q EndSession) []string {
		return w.run(Done, w.commandOf(func(c *Command) { c.EndSession = &q }))
	}

	former, successor := signIn(), signIn()
	if got := endSession(EndSession{Session: former.keyID, Successor: successor.keyID}); len(got) != 0 {
		t.Errorf("the replacement logs out %q", got)
	}
	if got := endSession(EndSession{Session: former.keyID}); len(got) != 1 || !strings.HasPrefix(got[0], former.keyID) {
		t.Errorf("its end logs out %q", got)
	}
}

func TestExpiredSessionKeepsItsApplicationsWhenAnotherCredentialEnds(t *testing.T) {
	w := newApplicationWorld(t)
	session := w.openSession("phone", hourOfSSO)
	w.addApplication(ApplicationSession{SID: "bystander", Session: session.keyID, Credential: "phone"})

	w.now += 2 * hour
	if got := w.run(Done, w.issuePass()); !slices.Equal(got, []string{PassID}) {
		t.Errorf("logged out: %q", got)
	}
}

func TestOrdinarySignInReadsNoApplications(t *testing.T) {
	w := newApplicationWorld(t)
	for _, cmd := range []*Command{
		w.begin("ordinary"),
		w.verify(w.current("phone")),
		w.checkBrowser("laptop", "cookie", w.number("laptop")),
	} {
		decision := Apply(w.policy, w.state, cmd)
		if decision.Next == nil || decision.AffectsApplications(w.policy, w.state, cmd) {
			t.Errorf("%s is %v, and reads them or stores nothing", cmd.operationName(), decision.Result.Outcome)
		}
	}
}

// trustBrowserWithBackupCode adds the trusted browser "stolen".
func (w *applicationWorld) trustBrowserWithBackupCode() {
	thief := newHeldKey("thief", SessionSSO)
	w.signInWithBackupCode(thief)
	w.run(Done, thief.signStepUp(w.trustBrowser("stolen", "another cookie", thief.signIn)))
}

func TestNewBackupCodesRevokeOnlyTheBrowsersThatAnOldCodeHasTrusted(t *testing.T) {
	w := newApplicationWorld(t)
	w.trustBrowserWithBackupCode()

	w.run(Done, w.makeBackupCodes("first"))
	if w.state.Browser("stolen") != nil || w.state.Browser("laptop") == nil {
		t.Errorf("the browsers are %+v", w.state.Browsers.List)
	}
}
