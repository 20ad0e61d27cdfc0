package directory

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/go-ldap/ldap/v3"
	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/text"
)

// A directory takes many spellings for one name: ANN, and with OpenLDAP also ªnn. The cluster takes each for another account. So the
// account is named by what the entry says, and not by what was typed.

// nameComparison is a part of the filter that compares an attribute with the name, such as (mail={name}@acme.example).
type nameComparison struct{ attribute, prefix, suffix string }

var nameComparisonPattern = text.NewPattern(`\(([A-Za-z][A-Za-z0-9-]*)=([^()*\\{]*)\{name\}([^()*\\{]*)\)`)

// nameComparisons lists the filter's tests for equality with the name. areAll is false if it uses the name in another way too.
func (c Config) nameComparisons() (list []nameComparison, areAll bool) {
	for _, match := range nameComparisonPattern.FindAllStringSubmatch(c.Filter, -1) {
		list = append(list, nameComparison{attribute: match[1], prefix: match[2], suffix: match[3]})
	}
	return list, len(list) == strings.Count(c.Filter, namePlaceholder)
}

// HasOneNameEach reports whether the configuration can give each person exactly one name. If not, nobody can enrol with a password.
func (d *Directory) HasOneNameEach() bool {
	list, areAll := d.config.nameComparisons()
	return d.config.AccountAttribute != "" || areAll && len(list) == 1
}

// namesOfEntry lists the names by which the filter finds an entry, as the entry spells them. areAll is false if there may be others.
func (c Config) namesOfEntry(entry *ldap.Entry) (names []string, areAll bool) {
	comparisons, areAll := c.nameComparisons()
	for _, comparison := range comparisons {
		for _, value := range entry.GetEqualFoldAttributeValues(comparison.attribute) {
			if name, ok := comparison.extractName(value); ok && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names, areAll
}

// extractName returns the part of an attribute's value that stands in the place of the name.
func (c nameComparison) extractName(value string) (name string, ok bool) {
	start, end := len(c.prefix), len(value)-len(c.suffix)
	if start >= end || !strings.EqualFold(value[:start], c.prefix) || !strings.EqualFold(value[end:], c.suffix) {
		return "", false
	}
	return value[start:end], wire.IsAccountName(value[start:end])
}

// FoldName is the same for all spellings that a directory may take for one name. It works letter by letter, so the result for the
// start of a name is the start of the result for the whole name.
func FoldName(name string) string {
	var folded strings.Builder
	for _, letter := range name {
		for _, part := range norm.NFKD.String(cases.Fold().String(norm.NFKD.String(string(letter)))) {
			if !unicode.IsSpace(part) && !unicode.In(part, unicode.Cc, unicode.Cf) {
				folded.WriteRune(part)
			}
		}
	}
	return folded.String()
}

// Reasons for Person.Doubt.
const (
	doubtOwnName     = "the directory doesn't give this person exactly one name: set account_attribute"
	doubtSharedValue = "the directory didn't say whether another entry has the same account_attribute: let bind_dn search by it, and index it"
)

// identifyPerson turns an entry into a person. typed is the name by which it was found, or empty.
func (d *Directory) identifyPerson(conn *ldap.Conn, entry *ldap.Entry, typed string) (Person, error) {
	p, err := d.config.readPerson(entry, typed)
	if err == nil && !d.defersGroups {
		err = d.addGroups(conn, entry, &p)
	}
	if err != nil {
		return Person{}, err
	}
	if p.Barred == ErrLocked {
		p.Barred = d.recheckLock(conn, entry)
	}
	if d.config.AccountAttribute != "" && !d.config.isAccountAttributeUnique() {
		if isOnly, err := d.isOnlyOwner(conn, entry, p.Account); errors.Is(err, errAmbiguousName) {
			return Person{}, errSharedAccount
		} else if !isOnly {
			p.Doubt = doubtSharedValue
		}
	}
	if lower := strings.ToLower(p.Account); lower != p.Account {
		if isOnly, _ := d.isOnlyOwner(conn, entry, lower); isOnly { // otherwise it may be the name of somebody else
			p.OtherSpellings = append(p.OtherSpellings, lower)
		}
	}
	switch {
	case d.config.AccountAttribute != "" || typed == p.Account || !wire.IsAccountName(typed):
	case slices.Contains(p.OtherSpellings, typed): // a new account is in lower case then, as connectors with lower_case need it
		p.Account, p.OtherSpellings = typed, []string{p.Account}
	default:
		p.OtherSpellings = append(p.OtherSpellings, typed)
	}
	return p, nil
}

// readPerson returns what the entry itself says, without another search.
func (c Config) readPerson(entry *ldap.Entry, typed string) (Person, error) {
	if c.hidesAccountState(entry) {
		return Person{}, errHiddenState
	}
	p, err := c.personFromEntry(entry, typed, time.Now())
	if err != nil {
		return Person{}, err
	}
	p.entry = entry
	p.Aliases = append([]string{cmp.Or(typed, p.Login)}, c.aliasesOfEntry(entry)...)
	return p, nil
}

func (d *Directory) addGroups(conn *ldap.Conn, entry *ldap.Entry, p *Person) error {
	groups, err := d.newMembershipSearch(conn).findGroupsOf(entry)
	if err != nil {
		return err
	}

	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if group := groups[name]; group.Standing == Member {
			p.Groups, p.GroupDNs = append(p.Groups, name), append(p.GroupDNs, group.DN)
		}
	}
	p.Memberships = groups
	return nil
}

func (c Config) aliasesOfEntry(entry *ldap.Entry) []string {
	names, _ := c.namesOfEntry(entry)
	return append(names, entry.GetEqualFoldAttributeValues(c.mailAttribute())...)
}

// chooseNameOfEntry returns the entry's spelling of a typed name, and a doubt unless that is the entry's only name.
func (c Config) chooseNameOfEntry(entry *ldap.Entry, typed string) (name, doubt string) {
	names, areAll := c.namesOfEntry(entry)
	if len(names) == 1 && areAll {
		return names[0], ""
	}
	if i := slices.IndexFunc(names, func(own string) bool { return FoldName(own) == FoldName(typed) }); i >= 0 {
		return names[i], doubtOwnName
	}
	return typed, doubtOwnName
}

// isAccountAttributeUnique reports that no second search is needed: the server assigns the attribute, or the filter has looked at
// nothing else.
func (c Config) isAccountAttributeUnique() bool {
	if isIDAttribute(c.AccountAttribute) {
		return true
	}
	list, areAll := c.nameComparisons()
	return areAll && len(list) == 1 && strings.EqualFold(list[0].attribute, c.AccountAttribute)
}

// isOnlyOwner reports whether an account's name leads to this entry and to no other. Entries that the filter finds for no name don't
// count, such as those of people who have left.
func (d *Directory) isOnlyOwner(conn *ldap.Conn, entry *ldap.Entry, account string) (bool, error) {
	filter := d.config.ownerFilter(account)
	if _, areAll := d.config.nameComparisons(); areAll && d.config.AccountAttribute != "" {
		filter = allOf(filter, d.config.filterForAnyName())
	}
	found, err := d.searchOneEntry(conn, filter, noAttributes)
	return err == nil && found.DN == entry.DN, err
}
