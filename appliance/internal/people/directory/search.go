package directory

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/cluster/text"
)

const (
	noAttributes = "1.1" // RFC 4511, Section 4.5.1.8
	anyEntry     = "(objectClass=*)"
	// entriesPerPage is within the default limits of OpenLDAP (500) and Active Directory (1,000).
	entriesPerPage = 500
	// termsPerFilter bounds the alternatives of one filter.
	termsPerFilter = 100
)

func equalityFilter(attribute, value string) string {
	return "(" + attribute + "=" + ldap.EscapeFilter(value) + ")"
}

func allOf(filters ...string) string { return "(&" + strings.Join(filters, "") + ")" }

func anyOf(filters ...string) string { return "(|" + strings.Join(filters, "") + ")" }

var nameTermPattern = text.NewPattern(`\([^()]*\{name\}[^()]*\)`)

// filterForAnyName matches the entries that the filter finds for some name.
func (c Config) filterForAnyName() string {
	return nameTermPattern.ReplaceAllStringFunc(c.Filter, func(term string) string {
		if nameComparisonPattern.MatchString(term) {
			return strings.ReplaceAll(term, namePlaceholder, "*")
		}
		return anyEntry
	})
}

// searchOneEntry finds the only entry under base_dn that matches a filter.
func (d *Directory) searchOneEntry(conn *ldap.Conn, filter string, attributes ...string) (*ldap.Entry, error) {
	found, err := conn.Search(&ldap.SearchRequest{
		BaseDN: d.config.BaseDN, Scope: ldap.ScopeWholeSubtree, Filter: filter, Attributes: attributes, SizeLimit: 2, EnforceSizeLimit: true,
	})
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded), found != nil && len(found.Entries) > 1:
		return nil, errAmbiguousName
	case err != nil:
		return nil, fmt.Errorf("searching under base_dn: %w", stripServerText(err))
	case len(found.Entries) == 0 || found.Entries[0].DN == "":
		return nil, ErrUnknownPerson
	}
	return found.Entries[0], nil
}

// readEntry returns nil if the entry doesn't match the filter.
func readEntry(conn *ldap.Conn, dn, filter string, attributes ...string) (*ldap.Entry, error) {
	found, err := conn.Search(&ldap.SearchRequest{BaseDN: dn, Scope: ldap.ScopeBaseObject, Filter: filter, Attributes: attributes})
	if err != nil || len(found.Entries) == 0 {
		return nil, stripServerText(err)
	}
	return found.Entries[0], nil
}

// readEntryIfShown returns nil if the entry is missing, hidden, or on another server.
func readEntryIfShown(conn *ldap.Conn, dn string, attributes ...string) (*ldap.Entry, error) {
	return readMatchingEntryIfShown(conn, dn, anyEntry, attributes...)
}

// readMatchingEntryIfShown also returns nil if the entry doesn't match the filter.
func readMatchingEntryIfShown(conn *ldap.Conn, dn, filter string, attributes ...string) (*ldap.Entry, error) {
	found, err := conn.Search(&ldap.SearchRequest{
		BaseDN: dn, Scope: ldap.ScopeBaseObject, Filter: filter, Attributes: attributes,
	})
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultReferral, ldap.LDAPResultInvalidDNSyntax) {
		return nil, nil
	}
	if err != nil || len(found.Entries) == 0 {
		return nil, stripServerText(err)
	}
	return found.Entries[0], nil
}

// subtreeSearch is a search that may have any number of results.
type subtreeSearch struct {
	base, filter string
	attributes   []string
	deadline     time.Time // after which it reads no further page; zero: there is none
}

// visitEntries reads the results in pages (RFC 2696). Unless it returns an error, it has visited all of them.
func (s subtreeSearch) visitEntries(conn *ldap.Conn, visit func(*ldap.Entry)) error {
	paging := ldap.NewControlPaging(entriesPerPage)
	for {
		page, err := conn.Search(&ldap.SearchRequest{
			BaseDN: s.base, Scope: ldap.ScopeWholeSubtree, Filter: s.filter, Attributes: s.attributes, Controls: []ldap.Control{paging},
		})
		if ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded, ldap.LDAPResultTimeLimitExceeded, ldap.LDAPResultAdminLimitExceeded) {
			return cutShortError{stripServerText(err), ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded)}
		} else if err != nil {
			return stripServerText(err)
		}
		for _, entry := range page.Entries {
			visit(entry)
		}
		next, isPaged := ldap.FindControl(page.Controls, ldap.ControlTypePaging).(*ldap.ControlPaging)
		switch {
		case !isPaged && len(paging.Cookie) > 0:
			return errors.New("the server has stopped paging before the last page")
		case !isPaged || len(next.Cookie) == 0:
			return nil
		case !s.deadline.IsZero() && time.Now().After(s.deadline):
			return cutShortError{result: context.DeadlineExceeded}
		}
		paging.SetCookie(next.Cookie)
	}
}

// cutShortError says that a search has exceeded its deadline, or one of the server's limits.
type cutShortError struct {
	result     error
	hasTooMany bool // it was the limit on the number of entries
}

func (e cutShortError) Error() string {
	return fmt.Sprintf("the server has cut its answer short (%v): raise its limits for bind_dn; in OpenLDAP, size.prtotal", e.result)
}

// stripServerText removes the server's own text from an error, because it can quote a name.
func stripServerText(err error) error {
	if e, is := errors.AsType[*ldap.Error](err); is && e.ResultCode != ldap.ErrorNetwork {
		return fmt.Errorf("LDAP result %d, %s", e.ResultCode, ldap.LDAPResultCodeMap[e.ResultCode])
	}
	return err
}
