package directory

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// OpenLDAP's ppolicy lifts every lock with a new password, also an administrator's. So a reset has to be sure that there is none.

const (
	lockAttribute         = "pwdAccountLockedTime"
	ownPolicyAttribute    = "pwdPolicySubentry"
	lockDurationAttribute = "pwdLockoutDuration"
)

var errHiddenLock = errors.New("the directory hides " + lockAttribute + ", so a new password could lift a lock: let bind_dn of [ldap] read it")

var errNoAccess = errors.New("bind_dn may not compare the attribute")

// hasTimeAttribute reports whether an entry has the attribute. It uses LDAP's Compare, because a search can't tell a
// hidden attribute from a missing one.
func hasTimeAttribute(conn *ldap.Conn, dn, attribute string) (bool, error) {
	switch _, err := conn.Compare(dn, attribute, "19700101000000Z"); {
	case err == nil:
		return true, nil
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchAttribute, ldap.LDAPResultUndefinedAttributeType): // the latter without ppolicy
		return false, nil
	case ldap.IsErrorWithCode(err, ldap.LDAPResultInsufficientAccessRights):
		return false, errNoAccess
	default:
		return false, fmt.Errorf("comparing %s: %w", attribute, stripServerText(err))
	}
}

func hasLockAttribute(conn *ldap.Conn, dn string) (bool, error) {
	isSet, err := hasTimeAttribute(conn, dn, lockAttribute)
	if errors.Is(err, errNoAccess) {
		return false, errHiddenLock
	}
	return isSet, err
}

// requireUnlocked returns a Refusal for an entry with a lock, unless that has certainly run out.
func (d *Directory) requireUnlocked(conn *ldap.Conn, dn string) error {
	if err := d.requireNoLockTime(conn, dn); err != nil {
		return err
	}
	return d.requireNotDormant(conn, dn)
}

func (d *Directory) requireNoLockTime(conn *ldap.Conn, dn string) error {
	if isSet, err := hasLockAttribute(conn, dn); !isSet {
		return err
	}
	entry, err := readEntry(conn, dn, anyEntry, lockAttribute, ownPolicyAttribute)
	if err != nil {
		return fmt.Errorf("reading %s: %w", lockAttribute, err)
	}
	if entry == nil || entry.GetEqualFoldAttributeValue(lockAttribute) == "" {
		return errHiddenLock
	}
	policies, err := d.readPolicies(conn, entry)
	if err != nil {
		return err
	}
	var durations []int64
	for _, policy := range policies {
		durations = append(durations, numberOf(policy, lockDurationAttribute))
	}
	if !hasLockRunOut(entry.GetEqualFoldAttributeValue(lockAttribute), durations, time.Now()) {
		return ErrLocked
	}
	return nil
}

// recheckLock returns why somebody with a lock is barred now. OpenLDAP removes a lock that has run out only at the next bind.
func (d *Directory) recheckLock(conn *ldap.Conn, entry *ldap.Entry) Refusal {
	if entry.GetEqualFoldAttributeValue(lockAttribute) == "" || d.requireNoLockTime(conn, entry.DN) != nil {
		return ErrLocked
	}

	isLock := func(a *ldap.EntryAttribute) bool { return strings.EqualFold(a.Name, lockAttribute) }
	unlocked := &ldap.Entry{DN: entry.DN, Attributes: slices.DeleteFunc(slices.Clone(entry.Attributes), isLock)}
	return d.config.whyBarred(unlocked, time.Now())
}

var policyAttributes = []string{lockDurationAttribute, lockoutAttribute, maxIdleAttribute, maxAgeAttribute, graceAttribute}

// readPolicies returns each policy that may apply to a person. Only the server's configuration names the default one.
func (d *Directory) readPolicies(conn *ldap.Conn, person *ldap.Entry) ([]*ldap.Entry, error) {
	own := person.GetEqualFoldAttributeValue(ownPolicyAttribute)
	if own == "" {
		return d.readAllPolicies(conn)
	}
	policy, err := readEntryIfShown(conn, own, policyAttributes...)
	if err != nil {
		return nil, fmt.Errorf("reading the password policy %s: %w", own, err)
	}
	if policy == nil {
		return nil, nil
	}
	return []*ldap.Entry{policy}, nil
}

func (d *Directory) readAllPolicies(conn *ldap.Conn) (policies []*ldap.Entry, _ error) {
	search := subtreeSearch{base: domainOfDN(d.config.BaseDN), filter: "(objectClass=pwdPolicy)", attributes: policyAttributes}
	if err := search.visitEntries(conn, func(policy *ldap.Entry) { policies = append(policies, policy) }); err != nil {
		return nil, fmt.Errorf("searching for password policies under %s, which bind_dn of [ldap] must be allowed to do: %w", search.base, err)
	}
	return policies, nil
}

// hasLockRunOut is true if each of the durations has passed. 0 never does.
func hasLockRunOut(lockedAt string, seconds []int64, now time.Time) bool {
	since := parseTime(lockedAt)
	if since.IsZero() || strings.HasPrefix(lockedAt, lockedByAdministrator) || len(seconds) == 0 {
		return false
	}
	return slices.Min(seconds) > 0 && now.Unix()-since.Unix() > slices.Max(seconds)
}

// checkLocksAreShown tries one person below a base.
func (d *Directory) checkLocksAreShown(conn *ldap.Conn, base string) error {
	if isWindows, err := speaksActiveDirectory(conn); isWindows || err != nil {
		return err
	}
	found, err := conn.Search(&ldap.SearchRequest{
		BaseDN: base, Scope: ldap.ScopeWholeSubtree, Filter: d.config.filterForAnyName(), Attributes: []string{noAttributes}, SizeLimit: 1,
	})
	if found == nil || len(found.Entries) == 0 {
		return stripServerText(err)
	}
	dn := found.Entries[0].DN
	if _, err := hasLockAttribute(conn, dn); err != nil {
		return err
	}
	if err := d.requireNotDormant(conn, dn); RefusalOf(err) == "" {
		return err
	}
	return nil
}
