package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/wire"
)

// Delegation is the right to set passwords without the old ones, for one part of the directory. Errors name its fields by the keys of the
// table [password_reset] in the portal's configuration.
type Delegation struct {
	BindDN        string
	BindPassword  wire.Secret
	BaseDN        string   // only entries below it are reset
	RefusedGroups []string // their members aren't reset
	MayBeEmpty    []string // as for FindStandings
}

const maxRefusedGroups = 64

const (
	errOutsideDelegation  Refusal = "the person's entry is not below base_dn of [password_reset]"
	errRefusedGroup       Refusal = "the person is in one of refused_groups"
	errHiddenRefusedGroup Refusal = "one of refused_groups has no visible members: run the portal's check"
	errProtectedAccount   Refusal = "the directory protects this person's account (adminCount)"
	errServiceAccount     Refusal = "the entry is one with which the portal binds"
)

// Problems lists everything that is wrong.
func (g Delegation) Problems() (problems []error) {
	if g.BindDN == "" {
		problems = append(problems, errors.New("bind_dn: must name an entry that may reset passwords below base_dn, and nowhere else"))
	}
	if _, err := NormalDN(g.BaseDN); err != nil {
		problems = append(problems, fmt.Errorf("base_dn: %w", err))
	}
	if len(g.RefusedGroups) == 0 || len(g.RefusedGroups) > maxRefusedGroups {
		problems = append(problems, fmt.Errorf("refused_groups: must list 1 to %d groups: those of your officers, your help desk and your administrators",
			maxRefusedGroups))
	}
	for _, group := range g.RefusedGroups {
		if _, err := NormalGroup(group); err != nil {
			problems = append(problems, fmt.Errorf("refused_groups: %w", err))
		}
	}
	return problems
}

// CheckDelegation returns an error unless the directory accepts the delegation's bind, has its base and groups, and shows locks.
func (d *Directory) CheckDelegation(ctx context.Context, g Delegation) error {
	return d.queryWithFailover(ctx, func(conn *ldap.Conn) error {
		if err := requireEntry(conn, g.BaseDN); err != nil {
			return err
		}
		if err := d.checkRefusedGroups(conn, g); err != nil {
			return err
		}
		if err := d.checkLocksAreShown(conn, g.BaseDN); err != nil {
			return err
		}
		return g.bind(conn)
	})
}

// ResetPassword sets a person's password without the old one. It returns a PasswordRejection if the directory doesn't take the password,
// and a Refusal if the delegation doesn't cover the person, or the password would lift a lock.
func (d *Directory) ResetPassword(ctx context.Context, g Delegation, person Person, password wire.Secret) error {
	if err := checkNewPassword(password); err != nil {
		return err
	}
	if err := d.CheckReset(g, person); err != nil {
		return err
	}
	var outcome error // as in ChangePassword
	err := d.queryWithFailover(ctx, func(conn *ldap.Conn) error {
		if err := d.checkRefusedGroups(conn, g); err != nil {
			return err
		}
		if err := d.requireOutsideRefusedGroups(conn, g, person); err != nil {
			return err
		}
		isWindows, err := speaksActiveDirectory(conn)
		if err == nil && !isWindows {
			err = d.requireUnlocked(conn, person.DN)
		}
		if err != nil {
			return err
		}
		if err := g.bind(conn); err != nil {
			return err
		}
		if isWindows {
			outcome = explainPasswordError(resetUnicodePassword(conn, person.DN, password))
		} else {
			outcome = explainPasswordError(modifyPassword(conn, person.DN, PasswordChange{New: password}))
		}
		return failOverIfReadOnly(outcome)
	})
	if err != nil {
		return err
	}
	return outcome
}

func (g Delegation) bind(conn *ldap.Conn) error {
	if err := conn.Bind(g.BindDN, g.BindPassword.Reveal()); err != nil {
		return fmt.Errorf("signing in with bind_dn and bind_password_file of [password_reset]: %w", stripServerText(err))
	}
	return nil
}

// CheckReset returns a Refusal unless the delegation covers a person. It asks nobody.
func (d *Directory) CheckReset(g Delegation, person Person) error {
	base, baseErr := ldap.ParseDN(g.BaseDN)
	entry, entryErr := ldap.ParseDN(person.DN)
	isInGroup := func(group string) bool {
		name, _ := NormalGroup(group) // Problems has checked it
		return d.StandingOf(person, name) != NotMember
	}
	switch name := normalDNOrEmpty(person.DN); {
	case baseErr != nil || entryErr != nil || !base.AncestorOfFold(entry):
		return errOutsideDelegation
	case person.HasLeft():
		return person.Barred
	case person.Protected:
		return errProtectedAccount
	case slices.ContainsFunc(g.RefusedGroups, isInGroup):
		return errRefusedGroup
	case name == normalDNOrEmpty(g.BindDN) || name == normalDNOrEmpty(d.config.BindDN):
		return errServiceAccount
	}
	return nil
}

// checkRefusedGroups returns an error for a group that the search for a person's groups wouldn't find. It would protect nobody.
func (d *Directory) checkRefusedGroups(conn *ldap.Conn, g Delegation) error {
	if d.config.traits().hidesGroupBase {
		return errHiddenGroupBase
	}

	for _, name := range g.RefusedGroups {
		found, err := d.requireGroup(conn, name)
		if errors.Is(err, ErrNoGroup) {
			normal, _ := NormalGroup(name) // Problems has checked it
			if fate, _ := d.findFate(conn, normal, g.MayBeEmpty); fate.countsAsEmpty {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("looking for %q of refused_groups: %w", name, err)
		}
		dn := found.DN
		if base := d.config.groupSearchBase(); !isAtOrBelow(dn, base) {
			return fmt.Errorf("refused_groups names %q, but groups are searched for only under %q: set group_base_dn of [ldap] above it", dn, base)
		}
		group, err := readEntry(conn, dn, anyOf(windowsGroups, ldapGroups), noAttributes)
		if err != nil {
			return fmt.Errorf("reading %q of refused_groups: %w", dn, err)
		}
		if group == nil {
			return fmt.Errorf("refused_groups names %q, which is not a group that lists its members", dn)
		}
	}
	return nil
}

// requireOutsideRefusedGroups returns a Refusal unless the directory proves that a person is in none of them.
func (d *Directory) requireOutsideRefusedGroups(conn *ldap.Conn, g Delegation, person Person) error {
	search := standingSearch{directory: d, person: person, mayBeEmpty: g.MayBeEmpty, standings: map[string]Standing{}}
	for _, text := range g.RefusedGroups {
		name, _ := NormalGroup(text) // Problems has checked it
		search.settings = append(search.settings, GroupSetting{Group: name, Use: Restricts})
	}
	if err := search.run(conn); err != nil {
		return err
	}

	for _, standing := range search.standings {
		if standing == MembersHidden {
			return errHiddenRefusedGroup
		} else if standing != NotMember {
			return errRefusedGroup
		}
	}
	return nil
}

func isAtOrBelow(name, base string) bool {
	entry, entryErr := ldap.ParseDN(name)
	top, topErr := ldap.ParseDN(base)
	return entryErr == nil && topErr == nil && (top.EqualFold(entry) || top.AncestorOfFold(entry))
}

func requireEntry(conn *ldap.Conn, dn string) error {
	entry, err := readEntry(conn, dn, anyEntry, noAttributes)
	if err != nil {
		return fmt.Errorf("looking for %q of [password_reset]: %w", dn, err)
	}
	if entry == nil {
		return fmt.Errorf("[password_reset] names %q, which the directory doesn't show to bind_dn of [ldap]", dn)
	}
	return nil
}
