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

// hasLockAttribute compares, because a search leaves out a hidden attribute just as an absent one.
func hasLockAttribute(conn *ldap.Conn, dn string) (bool, error) {
	switch _, err := conn.Compare(dn, lockAttribute, "19700101000000Z"); {
	case err == nil:
		return true, nil
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchAttribute, ldap.LDAPResultUndefinedAttributeType): // the latter without ppolicy
		return false, nil
	case ldap.IsErrorWithCode(err, ldap.LDAPResultInsufficientAccessRights):
		return false, errHiddenLock
	default:
		return false, fmt.Errorf("comparing %s: %w", lockAttribute, stripServerText(err))
	}
}

// requireUnlocked returns a Refusal for an entry with a lock, unless that has certainly run out.
func (d *Directory) requireUnlocked(conn *ldap.Conn, dn string) error {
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
	durations, err := d.readLockDurations(conn, entry)
	if err != nil {
		return fmt.Errorf("reading the password policy: %w", err)
	}
	if !hasLockRunOut(entry.GetEqualFoldAttributeValue(lockAttribute), durations, time.Now()) {
		return ErrLocked
	}
	return nil
}

// readLockDurations returns the seconds of each policy that may apply to a person. Only the server's configuration names the default one.
func (d *Directory) readLockDurations(conn *ldap.Conn, person *ldap.Entry) (seconds []int64, _ error) {
	search := subtreeSearch{base: domainOfDN(d.config.BaseDN), filter: "(objectClass=pwdPolicy)", attributes: []string{lockDurationAttribute}}
	if own := person.GetEqualFoldAttributeValue(ownPolicyAttribute); own != "" {
		search.base = own
	}
	err := search.visitEntries(conn, func(policy *ldap.Entry) { seconds = append(seconds, numberOf(policy, lockDurationAttribute)) })
	return seconds, err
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
	_, err = hasLockAttribute(conn, found.Entries[0].DN)
	return err
}
