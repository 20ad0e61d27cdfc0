package directory

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/typed"
)

const upnAttribute = "userPrincipalName"

// searchByTypedName finds the entry of a name that may have a domain. It also returns the spelling by which the filter finds it.
func (d *Directory) searchByTypedName(conn *ldap.Conn, name string, stripDomains []string) (*ldap.Entry, string, error) {
	if short := typed.StripDomain(name, stripDomains); short != name {
		return d.searchByWholeOrShortName(conn, name, short)
	}
	if domain, login, has := strings.Cut(name, `\`); has && d.config.Kind == ActiveDirectory {
		entry, err := d.searchInWindowsDomain(conn, domain, login)
		return entry, login, err
	}
	entry, err := d.searchByName(conn, name)
	return entry, name, err
}

// searchByWholeOrShortName prefers a whole UPN, because its first part can be the login of another person. Any other long name
// that is in conflict with a login finds nobody: some directories let people choose their own mail address.
func (d *Directory) searchByWholeOrShortName(conn *ldap.Conn, whole, short string) (*ldap.Entry, string, error) {
	byShort, shortErr := d.searchByName(conn, short)
	if shortErr != nil && RefusalOf(shortErr) == "" {
		return nil, "", shortErr
	}
	if byShort != nil {
		// If both spellings are this person's, the short one counts, because it may name their account.
		if same, err := readEntry(conn, byShort.DN, d.config.filterForName(whole), noAttributes); err != nil || same != nil {
			return byShort, short, err
		}
	}
	byWhole, err := d.searchByName(conn, whole)
	if byWhole != nil && byShort != nil && !strings.EqualFold(byWhole.GetEqualFoldAttributeValue(upnAttribute), whole) {
		return nil, "", errAmbiguousName
	}
	if !errors.Is(err, ErrUnknownPerson) {
		return byWhole, whole, err
	}
	// The UPN may belong to somebody whom the filter excludes, or doesn't find by it.
	owner, err := d.searchOneEntry(conn, equalityFilter(upnAttribute, whole), noAttributes)
	switch {
	case err != nil && !errors.Is(err, ErrUnknownPerson):
		return nil, "", err
	case owner != nil && byShort != nil && owner.DN != byShort.DN:
		return nil, "", errAmbiguousName
	}
	return byShort, short, shortErr
}

// searchInWindowsDomain finds DOMAIN\login. The directory says which domain has that name, so OTHER\ann is not ACME\ann.
func (d *Directory) searchInWindowsDomain(conn *ldap.Conn, domain, login string) (*ldap.Entry, error) {
	const configurationAttribute = "configurationNamingContext"
	root, err := readEntry(conn, "", anyEntry, configurationAttribute)
	if err != nil {
		return nil, fmt.Errorf("reading the server's root entry: %w", err)
	}
	if root == nil || root.GetEqualFoldAttributeValue(configurationAttribute) == "" {
		return nil, ErrUnknownPerson // any stranger can type such a name, so it must not count as a failure of the server
	}
	var domains []string
	err = subtreeSearch{
		base:       "CN=Partitions," + root.GetEqualFoldAttributeValue(configurationAttribute),
		filter:     anyOf(equalityFilter("nETBIOSName", domain), equalityFilter("dnsRoot", domain)),
		attributes: []string{"nCName"},
	}.visitEntries(conn, func(partition *ldap.Entry) {
		domains = append(domains, normalDNOrEmpty(partition.GetEqualFoldAttributeValue("nCName")))
	})
	if err != nil {
		return nil, fmt.Errorf("looking for a domain's name: %w", err)
	}
	entry, err := d.searchByName(conn, login)
	if err == nil && !slices.Contains(domains, domainOfDN(entry.DN)) {
		return nil, ErrUnknownPerson
	}
	return entry, err
}

// domainOfDN returns the dc= parts at the end of a distinguished name, as NormalDN spells them. Without any, it returns the name.
func domainOfDN(text string) string {
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return text
	}
	start := len(dn.RDNs)
	for start > 0 && strings.EqualFold(dn.RDNs[start-1].Attributes[0].Type, "dc") {
		start--
	}
	if start == len(dn.RDNs) {
		return text
	}
	return normalDNOrEmpty((&ldap.DN{RDNs: dn.RDNs[start:]}).String())
}

// ListDomains lists the DNS domains of a person's entry and of their long names.
func (p Person) ListDomains() (domains []string) {
	if parts, isDomain := strings.CutPrefix(domainOfDN(p.DN), "dc="); isDomain {
		domains = append(domains, strings.ReplaceAll(parts, ",dc=", "."))
	}
	for _, alias := range p.Aliases {
		if _, domain, isLong := strings.Cut(alias, "@"); isLong {
			domains = append(domains, domain)
		}
	}
	return domains
}
