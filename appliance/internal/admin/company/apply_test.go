package company

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

var dryRun = Apply{IsDryRun: true}

// newFileWithout is the guarded file without its rule, and without some applications.
func newFileWithout(applications ...string) companyFile {
	f := newGuardedFile()
	f.Rules = nil
	for _, name := range applications {
		delete(f.Applications, name)
	}
	return f
}

// requireAdmitted takes the logins of all who get into an application.
func (s *site) requireAdmitted(application, want string) {
	s.t.Helper()
	var admitted []string
	for _, person := range people {
		if s.getsIn(attempt{person: person, application: application}) {
			admitted = append(admitted, person)
		}
	}
	if got := strings.Join(admitted, " "); got != want {
		s.t.Fatalf("%s admits %q, want %q", application, got, want)
	}
}

// readFile returns nothing for a file that the server a lacks.
func (s *site) readFile(name string) string {
	content, _ := os.ReadFile(s.pathOf("a", name))
	return string(content)
}

func TestRemovedGatewayLeavesWithItsSecretBeforeItsRule(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	secret := s.readFile("switches.secret")
	s.mustRun(newFileWithout("switches"), Apply{}, "first remove switches",
		"access: switches: CLOSES for 1 person (ann)")
	s.approveAll()
	s.requireAdmitted("switches", "")
	s.requireAdmitted("vpn", "ann ben ida")

	s.applyWhole(newGuardedFile())
	if s.requireAdmitted("switches", "ann"); s.readFile("switches.secret") == secret {
		t.Error("the gateway has its former secret again")
	}

	s.mustRun(newFileWithout(gatewayNames...), Apply{}, "radius on a: REMOVE it")
	s.approveAll()
	if s.requireAdmitted("switches", ""); s.readFile("vpn.secret")+s.readFile("radius-ldap.secret") != "" {
		t.Error("the removed connector has left a secret")
	}
}

func TestRuleStaysWhileAServerOutsideTheFileIsAdmitted(t *testing.T) {
	f := newGuardedFile()
	f.RADIUSServers = []string{"b"}
	s := startSite(t, f, "")
	s.mustFail(newFileWithout(gatewayNames...), Apply{}, "add --allow-pause")

	s.suspendClient("verifier/radius-b")
	s.applyWhole(newFileWithout(gatewayNames...))
	s.requireAdmitted("switches", "")
}

func TestNoAccountOpensWhileAServerOutsideTheFileIsAdmitted(t *testing.T) {
	f := newFileWithout()
	f.RADIUSServers, f.Applications["switches"] = []string{"a", "b"}, nil
	s := startSite(t, f, "")
	f.Accounts = "Staff"
	s.applyWhole(f)

	f.RADIUSServers, f.Accounts = []string{"a"}, "All"
	delete(f.Applications, "switches")
	s.mustFail(f, Apply{}, "add --allow-pause")

	s.mustRun(f, Apply{AllowPause: true}, "first SUSPEND")
	s.requireSuspendedClients("radius-b")
	s.applyWhole(f)
	s.requireAdmitted("switches", "")
	s.requireAdmitted("vpn", "ann ben ida")
}

func TestSynchronisationWithoutADryRunCountsAsOpeningAccounts(t *testing.T) {
	f := newFileWithout()
	f.RADIUSServers = []string{"a", "b"}
	s := startSite(t, f, "")

	// A dry run shows that the smaller group opens no account.
	s.forgetRosters()
	f.RADIUSServers, f.Accounts = []string{"a"}, "Staff"
	s.applyWhole(f)

	// The synchronisation needs its key for a dry run.
	rig.Check(t, os.RemoveAll(s.pathOf("a", syncPart.Name)))
	f.Accounts = "Admins"
	s.mustFail(f, Apply{}, "add --open radius-b")
}

func TestNothingOpensUnaskedBeforeAMassDepartureIsConfirmed(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	for i := range 11 {
		name := fmt.Sprint("guest", i)
		s.directory.Add(name)
		s.directory.AddMember("All", name)
	}
	s.synchronise()

	fewerPeople, withoutRule := newGuardedFile(), newFileWithout()
	fewerPeople.Accounts, withoutRule.Accounts = "Staff", "Staff"
	s.mustFail(withoutRule, Apply{}, "confirm the departures")
	s.mustRun(fewerPeople, Apply{}, "--allow-departures 12")
	s.mustFail(withoutRule, Apply{}, "add --open leavers")
	if plan := s.mustRun(withoutRule, Apply{IsDryRun: true, Open: []string{"leavers"}}); plan.NeededFlags != nil {
		t.Errorf("the confirmed plan needs %q", plan.NeededFlags)
	}

	// A change that only closes needn't wait.
	delete(fewerPeople.Applications, "vpn")
	s.mustRun(fewerPeople, Apply{})

	_, err := s.units["a/directory"].synchroniser.Run(t.Context(), dirsync.Options{AllowDepartures: 12})
	rig.Check(t, err)
	s.applyWhole(withoutRule)
	s.requireAdmitted("switches", "ann ben")
}

func TestPlanSaysWhenItCannotLookForLeavers(t *testing.T) {
	const unchecked = "not checked: whether many leavers still have accounts"
	s := startSite(t, newGuardedFile(), "")

	s.afterStep = func(_ server, q *request) error {
		if q.LookUp.PlansAccounts {
			return errStopped
		}
		return nil
	}
	plan := s.mustRun(newFileWithout(), dryRun, unchecked, "run --dry-run")
	if !strings.Contains(strings.Join(plan.Access, "\n"), "may OPEN access for users who have left") {
		t.Errorf("the plan's verdict on access is %q", plan.Access)
	}

	s.clearFaults()
	s.suspendClient("enroller/directory-a")
	s.mustRun(newFileWithout(), dryRun, unchecked+", because the synchronisation's client is suspended")

	fewerPeople := newFileWithout()
	fewerPeople.Accounts = "Staff"
	s.mustRun(fewerPeople, dryRun, unchecked)
}

func TestApplicationIsPausedOnlyIfItMustAndMay(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	f := newFileWithout()
	f.Filtered = "ben"
	s.mustFail(f, Apply{}, "add --allow-pause")

	f.Filtered, f.Applications["switches"] = "", []string{"Staff"}
	s.mustRun(f, Apply{}, "access: switches: opens for 1 person (ben)")
	s.requireAdmitted("switches", "ann")
	s.approveAll()
	s.requireAdmitted("switches", "ann ben")
}

func TestInterruptedClosingIsRepeated(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	s.beforeRestart = func() error { return errStopped }
	s.mustFail(newFileWithout("switches"), Apply{}, errStopped.Error())

	s.clearFaults()
	s.mustRun(newFileWithout("switches"), Apply{})
	s.approveAll()
	s.requireAdmitted("switches", "")
}

func TestNothingIsProposedBeforeAManualRestart(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	s.isManual = true
	result := s.mustRun(newFileWithout("switches"), Apply{})
	if s.approveAll() > 0 || !strings.Contains(result.Next[0], "restart it") {
		t.Errorf("next: %q", result.Next)
	}
	if s.mustRun(newFileWithout("switches"), Apply{}, "must have been restarted"); s.approveAll() != 1 {
		t.Error("the second run proposes nothing")
	}
}

func TestRevertedFileEndsItsProposal(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	s.mustRun(newFileWithout(), Apply{}, "access: switches: opens for 2 people (ben, ida)")
	if s.mustRun(newGuardedFile(), Apply{}, "withdraw your proposal"); s.approveAll() > 0 {
		t.Fatal("the mistaken proposal is still open")
	}

	result, _, err := s.runAs("carol", newFileWithout("switches"), Apply{})
	rig.Check(t, err)
	s.mustFail(newGuardedFile(), Apply{}, "strongroom proposal reject "+result.Proposal.ID)
	s.approveAll()
	s.requireAdmitted("switches", "")
}

func TestSuspendedServerGetsNoSecretWhateverItClaims(t *testing.T) {
	f := newGuardedFile()
	f.RADIUSServers = []string{"b", "a"}
	s := startSite(t, f, "")
	s.suspendClient("verifier/radius-b")
	s.afterStep = func(at server, q *request) error {
		if at == "b" && (len(q.Secrets) > 0 || q.Step != stepInspect && q.Step != stepProve) {
			t.Errorf("it is asked to %s, with %d secrets", q.Step, len(q.Secrets))
		}
		return nil
	}

	withPassword := Apply{Secrets: []string{"ldap.secret=" + s.directory.PasswordFile}}
	s.mustRun(f, withPassword, "radius on b is left alone")
	rig.Check(t, os.RemoveAll(s.pathOf("b", "")))
	s.mustFail(f, withPassword, "add --open radius-b")
	s.hostnames["b"] = "another"
	s.mustFail(f, Apply{}, "add --open radius-another")
	rig.Shell(t, s.dir, "mkdir b; cp -a a/radius b")
	s.mustFail(f, Apply{}, "add --open radius-another")
}

func TestSuspendedServerGetsNoSecretForAnotherClientsPublicKey(t *testing.T) {
	f := newGuardedFile()
	f.RADIUSServers = []string{"a", "b", "c"}
	s := startSite(t, f, "")
	s.suspendClient("verifier/radius-b")
	public, err := client.Folder(s.pathOf("c", "radius")).PublicKey()
	rig.Check(t, err)
	s.afterStep = func(at server, q *request) error {
		if at != "a" && len(q.Secrets) > 0 {
			t.Errorf("%s gets secrets to %s", at, q.Step)
		}
		return nil
	}

	withPassword := Apply{Secrets: []string{"ldap.secret=" + s.directory.PasswordFile}}
	rig.Shell(t, s.dir, "rm b/*.secret; cp -a b alias")
	for _, name := range []server{"b", "alias"} {
		s.shownKeys, s.hostnames[name] = map[server][]byte{name: public}, "c"
		f.RADIUSServers = []string{"a", string(name)}
		s.mustFail(f, withPassword, "add --open radius-c")
	}

	f.RADIUSServers = []string{"a", "c"} // which prove their keys
	s.mustRun(f, Apply{})
}

func TestNoSecretMovesThroughTheNeighbourOfASuspendedConnector(t *testing.T) {
	f := newGuardedFile()
	f.RADIUSServers = []string{"a", "b"}
	s := startSite(t, f, "")
	s.suspendClient("frontend/portal-a")
	s.mustRun(f, Apply{}, "portal on a is left alone")

	for _, lacking := range []server{"a", "b"} {
		secret := s.pathOf(lacking, "vpn.secret")
		rig.Check(t, os.Remove(secret))
		s.mustFail(f, Apply{}, "add --open radius-a")
		if _, err := os.Stat(secret); err == nil {
			t.Errorf("%s has got the secret", lacking)
		}

		s.mustRun(f, Apply{Open: []string{"radius-a"}})
		_, err := os.Stat(secret)
		rig.Check(t, err)
	}
}

func TestClientLeavesRuleClientsOnlyWithOpen(t *testing.T) {
	f := newGuardedFile()
	s := startSite(t, f, "")
	f.More = table{"policy": table{"rule_clients": newList("portal-a")}}
	s.mustFail(f, Apply{}, "add --open radius-a")
	s.mustRun(f, Apply{Open: []string{"radius-a"}}, "OPEN radius-a: it leaves rule_clients")
}

func TestPlanGivesNoVerdictAboutASuspendedConnector(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	s.suspendClient("verifier/radius-a")
	result := s.mustRun(newFileWithout(), dryRun, "access: not checked: radius on a")
	if strings.Contains(strings.Join(result.Access, " "), "the same people") {
		t.Errorf("it says %q", result.Access)
	}
}

func TestPlanIsNotMisledByControlCharacters(t *testing.T) {
	f := newFileWithout("vpn")
	s := startSite(t, f, "")
	s.directory.Add("odd\x1bone")
	s.directory.AddMember("All", "odd\x1bone")
	s.directory.AddGroup("two\nlines", "ann")

	f = newFileWithout()
	f.More = table{"groups": table{"Odd": s.directory.ID("two\nlines")}}
	s.mustRun(f, dryRun, "vpn: opens for 3 people", `the group Odd is "cn=two\nlines`)
}

func TestPlanSaysWhoLosesAccess(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	f := newGuardedFile()
	f.Accounts = "Admins"
	s.mustRun(f, dryRun, "accounts: SUSPENDED for 2 people (ben, ida)", "access: vpn: CLOSES for 2 people (ben, ida)")

	f = newGuardedFile()
	f.More = table{"portal": table{"url": "https://localhost:8443"}}
	f.Rules = append(f.Rules,
		wire.Rule{
			Name: "keys", Groups: []string{"Staff"}, Applications: []string{"wiki"}, Methods: []string{"passkey"},
		},
		wire.Rule{Name: "away", ExceptNetworks: []string{office}, Applications: []string{"vpn"}, Deny: true})
	s.mustRun(f, dryRun, "everybody must set the app for trusted devices up again",
		"access: wiki: CLOSES until they have a passkey, and its wait is over, for 2 people (ann, ben)",
		"access: vpn: CLOSES to backup_code, otp from some networks for 3 people")
}

func TestApplicationLeavesWhileTheMailServerIsDown(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	f := newGuardedFile()
	t.Run("while it is up", func(t *testing.T) {
		mail := rig.StartMailServer(t)
		smtp := table{
			"url": mail.StartTLS, "from": "2fa@acme.example", "user": "portal", "ca_file": s.dir + "/tls.pem",
			"password_file": rig.Write(t, s.dir+"/mail", rig.MailPassword),
		}
		rig.Shell(t, mail.Dir, "cp tls.pem "+s.dir)
		f.More = table{"portal": table{"smtp": smtp, "webhook_secret_file": ""}}
		s.applyWhole(f)
	})

	if f.More == nil {
		t.Skip("the mail server was never up: `make test` installs it")
	}

	delete(f.Applications, "wiki")
	s.applyWhole(f)
	s.requireAdmitted("wiki", "")

	tableAt(tableAt(f.More, "portal"), "smtp")["user"] = "another"
	s.mustFail(f, Apply{}, "nothing listens at the address of the mail server")
}

func TestRuleWithoutEffectIsRefusedUnlessItIsStored(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	f := newGuardedFile()
	f.Rules = []wire.Rule{{Name: "only-admins", Groups: []string{"Admins"}, Applications: []string{"switches"}}}
	s.mustFail(f, dryRun, `write except_groups = ["Admins"] in the place of groups, and deny = true`)

	shielding := f
	shielding.Rules = append(f.Rules, wire.Rule{Name: "others", Applications: []string{"switches"}, Deny: true})
	s.mustRun(shielding, dryRun, "only-admins keeps nobody out: it only exempts those whom it matches from others")
	s.applyWhole(shielding)
	s.mustRun(f, dryRun, "the rule only-admins has no effect", "access: switches: opens for 2 people")
}

func TestPlanNamesAGroupWithoutVisibleMembers(t *testing.T) {
	f := newGuardedFile()
	f.Rules[0].Groups, f.Rules[0].ExceptGroups = []string{"Admins"}, nil
	s := startSite(t, f, "access to attrs=member by * none\noverlay memberof")
	s.mustRun(f, dryRun, "rule only-admins: group Admins", "groups_may_be_empty")

	s.directory.RemoveMember("Admins", "ann")
	s.mustRun(f, dryRun, "the directory shows no members of", "groups_may_be_empty")
	s.requireAdmitted("switches", "")

	f.More = table{"policy": table{"groups_may_be_empty": newList("Admins")}}
	s.mustRun(f, Apply{}, "access: switches: opens for 3 people")
	s.approveAll()
	s.requireAdmitted("switches", "ann ben ida")
}

func TestTrialReadsOnlySecretsOfTheConnectorsUser(t *testing.T) {
	need.Root(t)
	nobody, err := user.Lookup("nobody")
	rig.Check(t, err)
	uid, _ := strconv.Atoi(nobody.Uid)
	dir := t.TempDir()
	rig.Shell(t, dir, "chmod 755 . ..")
	path := rig.Write(t, dir+"/pin", "a secret")

	x := &installation{
		part: radiusPart, request: &request{}, folder: &folder{path: dir, uid: uid, gid: uid},
		settings: table{"ldap": table{"bind_password_file": path}},
	}
	for _, owner := range []int{0, 1, uid} {
		rig.Check(t, errors.Join(os.Chown(path, owner, owner), os.Chmod(path, 0o440)))
		if err := x.withTrialConfig(x.settings, func(string) error { return nil }); (err == nil) != (owner == uid) {
			t.Errorf("the file of the user %d: %v", owner, err)
		}
	}
}

func TestLargePolicyIsProposedWholeOrRefusedAtOnce(t *testing.T) {
	s := startSite(t, newGuardedFile(), "")
	f := newFileWithout("switches")
	for i := range 100 {
		rule := wire.Rule{Name: fmt.Sprint("r", i), Applications: []string{"wiki"}, Deny: true}
		for j := range 32 {
			rule.Networks = append(rule.Networks, fmt.Sprintf("2001:db8:1%03d:1%03d::/64", i, j))
		}
		f.Rules = append(f.Rules, rule)
	}

	s.mustFail(f, Apply{}, "the limit is 65536")
	s.requireAdmitted("switches", "ann")

	f.Rules = f.Rules[:65]
	result := s.mustRun(f, Apply{}, "more than 64 ranges")
	if len(result.Access) != 1 || s.approveAll() != 1 {
		t.Errorf("want a proposal, and no verdict from some of the addresses: %q", result.Access)
	}
}
