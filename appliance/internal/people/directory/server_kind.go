package directory

import (
	"fmt"
	"slices"

	"github.com/go-ldap/ldap/v3"
)

// serverTraits describe a directory's product. They follow from Config.Kind, or else are detected.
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

// checkedKind returns the product whose checks of accounts apply; empty if none do. Call it with a connection open, so
// that the product is known.
func (c Config) checkedKind() Kind {
	if c.isOther {
		return ""
	}
	return c.traits().kind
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

// CheckDetectedKind fails for a setting that Config.Problems would refuse if Kind named the detected product. Sign-ins
// go on, because a refusal would stop all of them. It asks no server, so it is nil before the first connection.
func (d *Directory) CheckDetectedKind() error {
	i := slices.IndexFunc(d.servers, server.isGlobalCatalogue)
	if i < 0 || d.config.checkedKind() != ActiveDirectory {
		return nil
	}
	return fmt.Errorf("ldap: %w", describeGlobalCatalogue(i))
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
