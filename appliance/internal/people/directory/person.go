package directory

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/wire"
)

// Person is what the directory says about somebody.
type Person struct {
	// ID is their objectGUID or entryUUID, as text in lower case. It survives a rename, and nobody else ever gets it. It is empty
	// if the directory shows neither attribute.
	ID          string
	Login       string // the name that they type, and that people are shown
	DisplayName string // their full name, or else the login
	GivenName   string // givenName; may be empty
	FamilyName  string // sn; may be empty
	Address     string // for mail; may be empty
	Language    string // preferredLanguage, in the form of Accept-Language; may be empty
	DN          string
	Created     time.Time // zero if the directory doesn't say
	// PasswordSet changes whenever their password does. It is empty if the directory doesn't say, as OpenLDAP without ppolicy.
	PasswordSet string
	// Groups are those that give rights, spelled by NormalDN, and sorted. Nested and primary groups are among them.
	Groups   []string
	GroupDNs []string // the same groups in the same order, as the directory spells them
	// Memberships has all their groups by NormalDN, also those that only restrict. Nil: they weren't searched for.
	Memberships map[string]Membership
	// Protected says that Active Directory protects the account, because it is or was an administrator's (adminCount).
	Protected bool
	// Barred says why the directory doesn't let them sign in; empty: it does. Only a bind shows some reasons: see Authenticate.
	Barred Refusal
	// LeftBy is the latest time at which they may have left, if HasLeft. It is zero if the directory doesn't say.
	LeftBy time.Time

	// Account names their account as the directory spells it. It may be stored under one of OtherSpellings instead: see FindAccount.
	Account        string
	OtherSpellings []string
	// Aliases are their other names, and their address. An account may have one of them from an earlier configuration.
	Aliases []string
	// Doubt says why they may have an account under yet another name; empty: they can't.
	Doubt string

	entry *ldap.Entry // for a later search for their groups; nil in lists of people
}

// HasLeft reports whether the person is disabled, or past their end date.
func (p Person) HasLeft() bool { return p.Barred.MeansLeaver() }

const groupAttribute = "memberOf"

// personAttributes lists what personFromEntry reads. Servers ignore the attributes that they don't know.
func (c Config) personAttributes() []string {
	attributes := []string{
		guidAttribute, uuidAttribute, "displayName", "cn", "preferredLanguage", "whenCreated", "createTimestamp", "adminCount",
		"givenName", "sn", "whenChanged", "modifyTimestamp", c.mailAttribute(),
	}
	if c.AccountAttribute != "" {
		attributes = append(attributes, c.AccountAttribute)
	}
	comparisons, _ := c.nameComparisons()
	for _, comparison := range comparisons {
		attributes = append(attributes, comparison.attribute)
	}
	attributes = append(attributes, leaverAttributes...)
	slices.Sort(attributes)
	return slices.Compact(attributes)
}

// personFromEntry reads an entry that was found by a name, or by no name if that is empty. It leaves out groups and other spellings.
// After an error, only the account is missing.
func (c Config) personFromEntry(entry *ldap.Entry, name string, now time.Time) (Person, error) {
	value := entry.GetEqualFoldAttributeValue
	p := Person{
		ID: idOfEntry(entry), Login: cmp.Or(c.loginOfEntry(entry), name), Address: value(c.mailAttribute()), DN: entry.DN,
		Language:  value("preferredLanguage"),
		Created:   parseTime(cmp.Or(value("whenCreated"), value("createTimestamp"))),
		Protected: numberOf(entry, "adminCount") > 0,
		Barred:    c.whyBarred(entry, now),
	}
	if p.HasLeft() {
		p.LeftBy = parseTime(cmp.Or(value("whenChanged"), value("modifyTimestamp")))
	}
	if end := c.endDateOf(entry); p.Barred == ErrEnded && end.After(p.LeftBy) {
		p.LeftBy = end
	}
	p.PasswordSet = cmp.Or(value("pwdLastSet"), value("pwdChangedTime"))
	p.DisplayName = cmp.Or(value("displayName"), value("cn"), p.Login)
	p.GivenName, p.FamilyName = value("givenName"), value("sn")
	if c.AccountAttribute == "" {
		p.Account, p.Doubt = c.chooseNameOfEntry(entry, cmp.Or(name, p.Login))
		return p, nil
	}
	values := entry.GetEqualFoldRawAttributeValues(c.AccountAttribute)
	if len(values) != 1 { // their order isn't defined
		return p, errBadAccountAttribute
	}
	account := string(values[0])
	if strings.EqualFold(c.AccountAttribute, guidAttribute) {
		account = cmp.Or(formatGUID(values[0]), account)
	}
	if !wire.IsAccountName(account) {
		return p, errBadAccountAttribute
	}
	p.Account, p.Login = account, cmp.Or(p.Login, account)
	return p, nil
}

// loginOfEntry is the name by which the filter finds an entry. Of several, it is that of the account, or else the filter's first.
func (c Config) loginOfEntry(entry *ldap.Entry) string {
	names, _ := c.namesOfEntry(entry)
	if account := entry.GetEqualFoldAttributeValue(c.AccountAttribute); !isIDAttribute(c.AccountAttribute) && slices.Contains(names, account) {
		return account
	}
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// parseTime reads a GeneralizedTime (RFC 4517, Section 3.3.13). It returns zero for any other text.
func parseTime(text string) time.Time {
	for _, layout := range []string{"20060102150405Z0700", "200601021504Z0700", "2006010215Z0700"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at.UTC()
		}
	}
	return time.Time{}
}
