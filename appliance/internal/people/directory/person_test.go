package directory

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// openCompany is open with no other setting than the kind.
func openCompany(t testing.TB, server *rig.Directory, changes ...func(*Config)) *Directory {
	t.Helper()
	return open(t, server, func(c *Config) {
		c.Kind, c.BindDN, c.Filter, c.AccountAttribute = Kind(server.Kind), server.BindDN, "", ""
		for _, change := range changes {
			change(c)
		}
	})
}

func TestDirectoryDescribesAPerson(t *testing.T) {
	server := rig.StartCompany(t, "BMiller")
	server.Set("BMiller", "displayName", "Miller, Bén")
	server.Set("BMiller", "givenName", "Bén")
	server.Set("BMiller", "sn", "Miller")
	server.Set("BMiller", "preferredLanguage", "de-CH")
	isProtected := server.Protect("BMiller")
	d := openCompany(t, server)
	got, err := d.Find(t.Context(), "bmiller")
	rig.Check(t, err)
	want := got
	want.ID, want.Login, want.DisplayName, want.Address = server.ID("BMiller"), "BMiller", "Miller, Bén", "BMiller@mail.example"
	want.GivenName, want.FamilyName = "Bén", "Miller"
	want.Language, want.Protected, want.Barred, want.Account, want.Doubt = "de-CH", isProtected, "", "BMiller", ""
	diff := cmp.Diff(want, got, cmp.AllowUnexported(Group{}, Person{}))
	if diff != "" || time.Since(got.Created).Abs() > time.Hour ||
		normalDNOrEmpty(got.DN) != normalDNOrEmpty(server.DN("BMiller")) {
		t.Errorf("%+v\n%s", got, diff)
	}

	server.Rename("BMiller", "ben")
	server.Add("BMiller")
	if renamed, err := d.FindByID(t.Context(), got.ID); err != nil || renamed.Login != "ben" || renamed.Account != "ben" {
		t.Errorf("by id after a rename: %+v, %v", renamed, err)
	}
	narrow := openCompany(t, server, func(c *Config) { c.Filter = "(&(mail={name}@mail.example)(!(mail=ben@*)))" })
	if excluded, err := narrow.FindByID(t.Context(), got.ID); !errors.Is(err, ErrUnknownPerson) {
		t.Errorf("by id, with a filter that excludes them: %+v, %v", excluded, err)
	}
	server.Delete("ben")
	for _, id := range []string{got.ID, "", "*", "no id"} {
		if deleted, err := d.FindByID(t.Context(), id); !errors.Is(err, ErrUnknownPerson) {
			t.Errorf("by the id %q: %+v, %v", id, deleted, err)
		}
	}
}

func TestDetectedProductGetsItsChecksUnlessTheKindIsOther(t *testing.T) {
	server := rig.StartOpenLDAP(t, "")
	server.Add("ann", "ben")
	server.Set("ann", "shadowExpire", "1")

	for kind, want := range map[Kind]Refusal{"": ErrEnded, OpenLDAP: ErrEnded, Other: ""} {
		d := openCompany(t, server, func(c *Config) { c.Kind, c.Filter = kind, "(uid={name})" })
		if _, err := d.Find(t.Context(), "ann"); RefusalOf(err) != want || (want == "" && err != nil) {
			t.Errorf("with the kind %q, an expired user gets %v", kind, err)
		}
		if _, err := d.Find(t.Context(), "ben"); err != nil {
			t.Errorf("with the kind %q, another user gets %v", kind, err)
		}
	}
}

func TestDirectorySaysWhySomebodyMayNotSignIn(t *testing.T) {
	server := rig.StartCompany(t)
	d := openCompany(t, server)
	endsIn := func(days int) func(string) {
		return func(name string) { server.SetEndDate(name, time.Now().AddDate(0, 0, days)) }
	}
	type row struct {
		change                           func(name string)
		byFind, byRightPassword, byWrong Refusal
	}
	rows := map[string]row{
		"staying":  {endsIn(1), "", "", ErrWrongPassword},
		"ended":    {endsIn(-1), ErrEnded, ErrEnded, ErrEnded},
		"disabled": {server.Disable, ErrDisabled, ErrDisabled, ErrDisabled},
		"deleted":  {server.Delete, ErrUnknownPerson, ErrUnknownPerson, ErrUnknownPerson},
		"locked":   {server.Lock, "", ErrLocked, ErrLocked},
		"expired":  {server.ExpirePassword, "", ErrPasswordExpired, ErrWrongPassword},
		"new":      {server.DemandNewPassword, "", ErrPasswordMustChange, ErrWrongPassword},
		"both":     {func(name string) { server.ExpirePassword(name); server.Disable(name) }, ErrDisabled, ErrDisabled, ErrDisabled},
	}
	if Kind(server.Kind) == ActiveDirectory {
		rows["tied"] = row{func(name string) { server.Set(name, "userWorkstations", "PC7") }, "", ErrWrongMachine, ErrWrongPassword}
	} else {
		withSeconds := func(name string) { server.Set(name, "pwdAccountLockedTime", "00000101000000Z") }
		rows["seconds"] = row{withSeconds, ErrDisabled, ErrDisabled, ErrDisabled}
		rows["shadow"] = row{func(name string) { server.Set(name, "shadowExpire", "1") }, ErrEnded, ErrEnded, ErrEnded}
	}
	for name, want := range rows {
		server.Add(name)
		want.change(name)
		if _, err := d.Find(t.Context(), name); RefusalOf(err) != want.byFind || (err == nil) != (want.byFind == "") {
			t.Errorf("finding %s: %v; want %q", name, err, want.byFind)
		}
		p, err := d.Authenticate(t.Context(), name, password)
		if isReturned := err == nil || want.byRightPassword.NeedsNewPassword(); RefusalOf(err) != want.byRightPassword || (p.ID != "") != isReturned {
			t.Errorf("%s with the right password: %+v, %v; want %q", name, p, err, want.byRightPassword)
		}
		if p, err := d.Authenticate(t.Context(), name, wire.NewSecret("wrong")); RefusalOf(err) != want.byWrong || p.ID != "" {
			t.Errorf("%s with a wrong password: %+v, %v; want %q", name, p, err, want.byWrong)
		}
	}
}

func TestProtectedUserHasNoWrongPassword(t *testing.T) {
	for code, want := range map[string]Refusal{"52e": ErrWrongPassword, "52f": errRestricted} {
		answer := errors.New("80090308: LdapErr: DSID-0C090439, comment: AcceptSecurityContext error, data " + code + ", v4563\x00")
		if got := refusalOfBind(nil, ldap.NewError(ldap.LDAPResultInvalidCredentials, answer)); got != want {
			t.Errorf("%s: %q; want %q", code, got, want)
		}
	}
}

func TestAccountExpiresCanBeNever(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for expires, want := range map[string]Refusal{"0": "", "9223372036854775807": "", "135379296000000000": ErrEnded, "135379296010000000": ""} {
		if got := (Config{}).whyBarred(ldap.NewEntry("cn=ann", map[string][]string{"accountExpires": {expires}}), now); got != want {
			t.Errorf("accountExpires %s: %q; want %q", expires, got, want)
		}
	}
}

// The first part of Ann Archer's long name is the login of another person.
func TestDirectoryFindsNobodyElseByAnySpelling(t *testing.T) {
	server := rig.StartCompany(t, "ann", "archer", "ben")
	isWindows := Kind(server.Kind) == ActiveDirectory
	longName, login, ownerOfLongName := "mail", "uid", "" // an address in conflict with a login finds nobody
	if isWindows {
		longName, login, ownerOfLongName = "userPrincipalName", "sAMAccountName", "archer"
	}
	server.Set("archer", longName, "ann@corp.example")
	strip := []string{"corp.example", "CORP"}
	expect := func(d *Directory, want map[string]string) {
		t.Helper()
		for name, account := range want {
			if p, err := d.Authenticate(t.Context(), name, password, strip...); p.Account != account || (account == "") != (RefusalOf(err) != "") {
				t.Errorf("%s: %q, %v; want %q", name, p.Account, err, account)
			}
		}
	}
	d := openCompany(t, server)
	expect(d, map[string]string{
		"ann": "ann", "ANN": "ann", "ann@mail.example": "ann", `corp\ann`: "ann", "ben@corp.example": "ben", "Ann@corp.example": ownerOfLongName,
		"ann@other.example": "", `OTHER\ann`: "", `*\ann`: "", `\ann`: "", `ACME\`: "", "a*": "",
	})
	if isWindows {
		expect(d, map[string]string{`ACME\ann`: "ann", `acme\ANN`: "ann", `acme.example\ann`: "ann"})
		shortOnly := openCompany(t, server, func(c *Config) { c.Kind, c.Filter = "", "(sAMAccountName={name})" })
		expect(shortOnly, map[string]string{"ann@corp.example": "", "ben@corp.example": "ben", `ACME\ann`: ""})
	}
	server.Disable("archer")
	expect(d, map[string]string{"ann@corp.example": "", "ann": "ann"})

	// Without account_attribute, the name that is found names the account. A stripped domain stays out of it.
	server.Set("ben", longName, "ben@corp.example")
	both := openCompany(t, server, func(c *Config) { c.Kind, c.Filter = "", "(|("+login+"={name})("+longName+"={name}))" })
	expect(both, map[string]string{"ben@corp.example": "ben"})
}

func TestDirectoryFindsNestedAndPrimaryGroups(t *testing.T) { testGroups(t, rig.StartCompany(t)) }

func TestGroupsAreTheSameWithTheMemberofOverlay(t *testing.T) {
	server := rig.StartOpenLDAP(t, "overlay memberof")
	testGroups(t, server)
	p, err := openCompany(t, server, func(c *Config) { c.Kind, c.Filter = "", "(uid={name})" }).Find(t.Context(), "ben")
	rig.Check(t, err)

	want, err := openCompany(t, server).Find(t.Context(), "ben")
	if err != nil || !slices.Equal(p.Groups, want.Groups) {
		t.Errorf("without a kind: %q; with it: %q, %v", p.Groups, want.Groups, err)
	}
}

func testGroups(t *testing.T, server *rig.Directory) {
	server.Add("ann", "ben", "cara", "dora")
	server.AddGroup("R&D (Berlin)", "ben")
	server.AddGroup("Contractors")
	server.AddGroup("Staff", "R&D (Berlin)")
	vpn := server.AddGroup("VPN", "ann", "Staff", "Contractors")
	server.AddMember("Staff", "VPN") // a circle
	server.SetPrimaryGroup("cara", "Contractors")
	d := openCompany(t, server)
	for name, want := range map[string][]string{
		"ann": {"Staff", "VPN"}, "ben": {"R&D (Berlin)", "Staff", "VPN"}, "cara": {"Contractors", "Staff", "VPN"}, "dora": nil,
	} {
		p, err := d.Find(t.Context(), name)
		got := slices.DeleteFunc(p.Groups, func(dn string) bool { return !strings.Contains(dn, "ou=groups") }) // Samba has groups of its own
		for i := range want {
			want[i] = normalDNOrEmpty(server.DN(want[i]))
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
	members, err := d.Members(t.Context(), vpn)
	if got := loginsOf(members); err != nil || !slices.Equal(got, []string{"ann", "ben", "cara"}) {
		t.Errorf("the members: %q, %v", got, err)
	}
}
