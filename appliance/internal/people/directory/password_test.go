package directory

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

const newPassword = `Zürich "2" 🐎 \ staple`

// passwordRig is a company's directory with a delegation for its people, which refuses the group "Staff".
type passwordRig struct {
	*Directory
	t          *testing.T
	server     *rig.Directory
	delegation Delegation
}

func startPasswordRig(t *testing.T, people ...string) passwordRig {
	t.Helper()
	return newPasswordRig(t, rig.StartCompany(t, people...))
}

func newPasswordRig(t *testing.T, server *rig.Directory) passwordRig {
	t.Helper()
	server.AddResetter()
	return passwordRig{openCompany(t, server), t, server, Delegation{
		BindDN: rig.Resetter, BindPassword: wire.NewSecret(rig.ResetterPassword), BaseDN: rig.People, RefusedGroups: []string{server.AddGroup("Staff")},
		MayBeEmpty: []string{server.ID("Staff")},
	}}
}

func (r passwordRig) find(name string) Person {
	r.t.Helper()
	person, err := r.Find(r.t.Context(), name)
	rig.Check(r.t, err)
	return person
}

func (r passwordRig) requirePassword(name, want string) {
	r.t.Helper()
	if _, err := r.Authenticate(r.t.Context(), name, wire.NewSecret(want)); err != nil {
		r.t.Fatalf("%s can't sign in with %q: %v", name, want, err)
	}
}

func TestDirectoryChangesAPasswordOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	r := startPasswordRig(t, "ann", "expired", "new")
	r.server.ExpirePassword("expired")
	r.server.DemandNewPassword("new")
	for _, name := range []string{"ann", "expired", "new"} {
		for _, c := range []struct {
			old, new string
			want     error
		}{
			{"not the password", newPassword, ErrWrongPassword},
			{"", newPassword, errEmptyPassword},
			{rig.Password, "", rejectedSize},
			{rig.Password, strings.Repeat("x", MaxNewPassword+1), rejectedSize},
			{rig.Password, "short", rejectedShort},
			{rig.Password, newPassword, nil},
			{newPassword, rig.Password, rejectedReused},
		} {
			err := r.ChangePassword(t.Context(), r.find(name), PasswordChange{Old: wire.NewSecret(c.old), New: wire.NewSecret(c.new)})
			if !errors.Is(err, c.want) {
				t.Errorf("%s, from %q to %.20q: %v; want %v", name, c.old, c.new, err, c.want)
			}
		}
		r.requirePassword(name, newPassword)
	}
}

func TestExpiredPasswordThatTheServiceAccountCannotWriteIsReadOnly(t *testing.T) {
	t.Parallel()
	for _, right := range []string{"none", "auth"} {
		server := rig.StartOpenLDAP(t, `access to attrs=userPassword by dn.exact="`+rig.Searcher+`" `+right+" by * break")
		server.Add("ann", "expired")
		server.ExpirePassword("expired")
		r := passwordRig{Directory: openCompany(t, server), t: t}

		change := PasswordChange{Old: password, New: wire.NewSecret(newPassword)}
		for name, want := range map[string]error{"ann": nil, "expired": rejectedReadOnly} {
			if err := r.ChangePassword(t.Context(), r.find(name), change); !errors.Is(err, want) {
				t.Errorf("with the right %s, %s gets %v; want %v", right, name, err, want)
			}
		}
	}
}

func TestDirectoryResetsOnlyDelegatedPasswords(t *testing.T) {
	t.Parallel()
	r := startPasswordRig(t, "ann", "officer", "admin")
	r.server.AddGroup("Officers", "officer")
	r.server.AddMember("Staff", "Officers")
	rig.Check(t, r.CheckDelegation(t.Context(), r.delegation))
	reset := func(g Delegation, name, password string) error {
		return r.ResetPassword(t.Context(), g, r.find(name), wire.NewSecret(password))
	}

	elsewhere, misspelt, unprivileged := r.delegation, r.delegation, r.delegation
	elsewhere.BaseDN = "ou=sales," + rig.People
	misspelt.RefusedGroups = []string{"cn=Stuff,ou=groups,dc=acme,dc=example"}
	unprivileged.BindDN, unprivileged.BindPassword = r.server.DN("officer"), password
	if err := reset(elsewhere, "ann", newPassword); !errors.Is(err, errOutsideDelegation) {
		t.Errorf("outside base_dn: %v", err)
	}
	if err := reset(misspelt, "officer", newPassword); err == nil || !strings.Contains(err.Error(), "cn=Stuff") {
		t.Errorf("with a group that doesn't exist: %v", err)
	}
	if err := reset(unprivileged, "ann", newPassword); !errors.Is(err, errWriteForbidden) {
		t.Errorf("with a bind that lacks the right: %v", err)
	}
	if err := reset(r.delegation, "officer", newPassword); !errors.Is(err, errRefusedGroup) {
		t.Errorf("in a nested group: %v", err)
	}
	if err := reset(r.delegation, "ann", "short"); !errors.Is(err, rejectedShort) {
		t.Errorf("a short password: %v", err)
	}
	if r.server.Protect("admin") {
		if err := reset(r.delegation, "admin", newPassword); !errors.Is(err, errProtectedAccount) {
			t.Errorf("a protected account: %v", err)
		}
	}
	for _, name := range []string{"ann", "officer", "admin"} {
		r.requirePassword(name, rig.Password)
	}

	r.server.ExpirePassword("ann")
	rig.Check(t, reset(r.delegation, "ann", newPassword))
	r.requirePassword("ann", newPassword)
}

func TestDirectoryResetsNobodyWhileARefusedGroupProtectsNobody(t *testing.T) {
	t.Parallel()
	r := startPasswordRig(t, "ann")
	expectError := func(g Delegation, want string) {
		t.Helper()
		for _, err := range []error{r.CheckDelegation(t.Context(), g), r.ResetPassword(t.Context(), g, r.find("ann"), wire.NewSecret(newPassword))} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("want an error with %q, got %v", want, err)
			}
		}
	}
	withUnit := r.delegation
	withUnit.RefusedGroups = []string{rig.People}
	expectError(withUnit, "is not a group")
	r.config.GroupBaseDN = rig.People
	if r.config.Kind == ActiveDirectory { // where the search covers the whole domain, so the group still protects
		r.delegation.RefusedGroups = []string{r.server.AddGroup("Officers", "ann")}
		if err := r.ResetPassword(t.Context(), r.delegation, r.find("ann"), wire.NewSecret(newPassword)); !errors.Is(err, errRefusedGroup) {
			t.Errorf("a member of a group outside group_base_dn: %v", err)
		}
	} else {
		expectError(r.delegation, "group_base_dn")
	}
	r.requirePassword("ann", rig.Password)
}

func TestCheckResetRefusesProtectedAndServiceEntries(t *testing.T) {
	d := &Directory{config: Config{BindDN: "cn=search," + rig.People}}
	g := Delegation{BindDN: "CN=reset," + rig.People, BaseDN: strings.ToUpper(rig.People)}
	for _, c := range []struct {
		person Person
		want   error
	}{
		{Person{DN: "uid=ann," + rig.People}, nil},
		{Person{DN: "uid=ann," + rig.People, Barred: ErrLocked}, nil},
		{Person{DN: "uid=ann," + rig.People, Barred: ErrDisabled}, ErrDisabled},
		{Person{DN: "uid=ann," + rig.People, Protected: true}, errProtectedAccount},
		{Person{DN: `uid=ann\,ou=people,dc=acme,dc=example`}, errOutsideDelegation},
		{Person{DN: "cn=search," + rig.People}, errServiceAccount},
		{Person{DN: "cn=Reset," + rig.People}, errServiceAccount},
	} {
		if err := d.CheckReset(g, c.person); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v; want %v", c.person, err, c.want)
		}
	}
}

func TestPasswordErrorsQuoteNothingOfTheServer(t *testing.T) {
	for _, c := range []struct {
		code uint16
		want error
	}{
		{ldap.LDAPResultUnwillingToPerform, rejectedByRules},
		{ldap.LDAPResultConstraintViolation, rejectedByRules},
		{ldap.ErrorNetwork, ErrPasswordUnconfirmed},
	} {
		err := explainPasswordError(ldap.NewError(c.code, errors.New(windowsPasswordRestriction+": hunter2")))
		if !errors.Is(err, c.want) || c.code != ldap.ErrorNetwork && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("result %d: %v; want %v", c.code, err, c.want)
		}
	}
}

func TestPasswordIsWrittenPastAReplica(t *testing.T) {
	t.Parallel()
	primary := rig.StartOpenLDAP(t, "")
	const shadow = "updatedn cn=admin,dc=acme,dc=example"
	servers := []*rig.Directory{rig.StartOpenLDAP(t, shadow+"\nupdateref "+primary.LDAPS), rig.StartOpenLDAP(t, shadow), primary}
	for _, server := range servers {
		server.Add("ann", "ben")
		server.AddResetter()
	}
	openAll := func(c *Config) {
		c.URLs = nil
		for _, server := range servers {
			pem, err := os.ReadFile(server.Authority)
			rig.Check(t, err)
			c.URLs = append(c.URLs, server.LDAPS)
			c.Authorities.AppendCertsFromPEM(pem)
		}
	}
	r := passwordRig{Directory: openCompany(t, primary), t: t}
	change := PasswordChange{Old: password, New: wire.NewSecret(newPassword)}
	if err := openCompany(t, servers[0]).ChangePassword(t.Context(), r.find("ann"), change); !errors.Is(err, errReadOnlyServer) {
		t.Errorf("with only a replica: %v", err)
	}
	rig.Check(t, openCompany(t, primary, openAll).ChangePassword(t.Context(), r.find("ann"), change))
	r.requirePassword("ann", newPassword)

	delegation := Delegation{BindDN: rig.Resetter, BindPassword: wire.NewSecret(rig.ResetterPassword), BaseDN: rig.People}
	rig.Check(t, openCompany(t, primary, openAll).ResetPassword(t.Context(), delegation, r.find("ben"), change.New))
	r.requirePassword("ben", newPassword)
}
