package directory

import (
	"fmt"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// serverTraits say how a directory's groups are read. They follow from Config.Kind, or else are detected.
//
// Detection applies only to groups. If it also changed how names and passwords are checked, a configuration that works
// could begin to refuse users.
type serverTraits struct {
	kind           Kind // empty: another product, whose groups are searched for as in OpenLDAP
	hidesGroupBase bool // bind_dn can't search for groups, so only memberOf leads to them
}

func (c Config) traits() serverTraits {
	if c.detected != nil && c.detected.Load() != nil {
		return *c.detected.Load()
	}
	return serverTraits{kind: c.Kind}
}

// hasWindowsGroups reports whether the server is Active Directory or Samba.
func (c Config) hasWindowsGroups() bool { return c.traits().kind == ActiveDirectory }

// canProveListsVisible reports whether filterForSearchableList works with this server.
func (c Config) canProveListsVisible() bool {
	traits := c.traits()
	return traits.kind != "" && !traits.hidesGroupBase
}

// detectTraits asks the server what it is, unless Config.Kind says so.
func (d *Directory) detectTraits(conn *ldap.Conn) error {
	if d.config.Kind != "" {
		return nil
	}

	var traits serverTraits
	root, err := conn.Search(&ldap.SearchRequest{
		Filter: anyEntry, Attributes: []string{"supportedCapabilities", "objectClass"},
	})
	if err != nil && !isSearchDenied(err) {
		return fmt.Errorf("reading the server's root entry: %w", stripServerText(err))
	}
	if err == nil && len(root.Entries) > 0 {
		traits.kind = kindOfRootEntry(root.Entries[0])
	}

	c := Config{Kind: traits.kind, BaseDN: d.config.BaseDN, GroupBaseDN: d.config.GroupBaseDN}
	_, err = conn.Search(&ldap.SearchRequest{
		BaseDN: c.groupSearchBase(), Scope: ldap.ScopeWholeSubtree, Attributes: []string{noAttributes},
		Filter: allOf(c.filterForGroups(), anyOf(c.termsForGroupsWith(c.nameNobody())...)),
	})
	if traits.hidesGroupBase = isSearchDenied(err); err != nil && !traits.hidesGroupBase {
		return fmt.Errorf("searching for groups under %s (group_base_dn): %w", c.groupSearchBase(), stripServerText(err))
	}

	d.config.detected.Store(&traits)
	return nil
}

// skippedChecks says what goes unnoticed at each product unless Config.Kind names it.
var skippedChecks = map[Kind]string{
	ActiveDirectory: "a global catalogue or an unreadable userAccountControl can let disabled and expired users in",
	OpenLDAP:        "users can sign in despite shadowExpire and pwdReset",
}

// WarnOfUnsetKind returns a warning if the server is a known product that Config.Kind doesn't name. It asks no server,
// so it returns none before the first connection.
func (d *Directory) WarnOfUnsetKind() []error {
	detected := d.config.traits().kind
	if detected == d.config.Kind {
		return nil
	}

	const text = `ldap: without kind, %s: set kind = %q, and keep filter. See "Server detection" in directory-names.md`
	return []error{fmt.Errorf(text, skippedChecks[detected], detected)}
}

func kindOfRootEntry(root *ldap.Entry) Kind {
	switch {
	case slices.Contains(root.GetEqualFoldAttributeValues("supportedCapabilities"), activeDirectoryOID):
		return ActiveDirectory
	case slices.Contains(root.GetEqualFoldAttributeValues("objectClass"), "OpenLDAProotDSE"):
		return OpenLDAP
	}
	return ""
}

// isSearchDenied reports whether the server has rejected a search, as opposed to being unreachable or busy.
func isSearchDenied(err error) bool {
	return ldap.IsErrorAnyOf(err,
		ldap.LDAPResultNoSuchObject, ldap.LDAPResultReferral, ldap.LDAPResultInsufficientAccessRights,
		ldap.LDAPResultUnwillingToPerform, ldap.LDAPResultAdminLimitExceeded, ldap.LDAPResultOperationsError,
		ldap.LDAPResultInvalidDNSyntax, ldap.LDAPResultUndefinedAttributeType, ldap.LDAPResultInappropriateMatching,
	)
}

// nameNobody returns a distinguished name for a trial search in member lists.
func (c Config) nameNobody() string { return "uid=strongroom-probe," + c.BaseDN }
