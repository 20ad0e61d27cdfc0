package directory

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/text"
)

// Config describes a directory. Errors name its fields by the keys of the table [ldap] in a connector's configuration.
type Config struct {
	Kind             Kind           // sets the defaults of Filter and AccountAttribute, and serverTraits; may be empty
	URLs             []string       // 1 to 8 servers, best first: ldaps://HOST[:PORT], or ldap://HOST[:PORT] with StartTLS
	Authorities      *x509.CertPool // of the servers' certificates; nil: those of the system
	BindDN           string         // who searches; empty: the search is anonymous
	BindPassword     wire.Secret
	BaseDN           string
	Filter           string // RFC 4515, with {name} for the name
	AccountAttribute string // its value names the account; empty: the attribute that Filter compares with the name does
	MailAttribute    string // empty: mail
	GroupBaseDN      string // empty: the dc= parts of BaseDN

	detected *atomic.Pointer[serverTraits] // without Kind: set by the first connection
	isOther  bool                          // Kind was Other
}

// Kind is a product whose attributes are known.
type Kind string

// The kinds.
const (
	ActiveDirectory Kind = "active-directory"
	OpenLDAP        Kind = "openldap"
	// Other turns the checks of a detected product off.
	Other Kind = "other"
)

// kinds has the defaults of each kind. The filters find disabled people too, so that the log can say why they are refused.
var kinds = map[Kind]struct{ filter, accountAttribute string }{
	ActiveDirectory: {
		filter:           "(&(objectCategory=person)(objectClass=user)(|(sAMAccountName={name})(userPrincipalName={name})))",
		accountAttribute: "sAMAccountName",
	},
	OpenLDAP: {
		filter:           "(&(|(objectClass=person)(objectClass=posixAccount))(|(uid={name})(mail={name})))",
		accountAttribute: "uid",
	},
}

// withDefaults fills in what the kind implies. Beside a filter of the operator's own, accounts keep the names that it gives them.
func (c Config) withDefaults() Config {
	if c.Kind == Other {
		c.Kind, c.isOther = "", true
	}
	if defaults, isKnown := kinds[c.Kind]; isKnown && c.Filter == "" {
		c.Filter, c.AccountAttribute = defaults.filter, cmp.Or(c.AccountAttribute, defaults.accountAttribute)
	}
	return c
}

const (
	maxServers      = 8
	namePlaceholder = "{name}"
)

var attributeNamePattern = text.NewPattern(`^[A-Za-z][A-Za-z0-9-]*$`)

// Problems lists everything that is wrong.
func (c Config) Problems() (problems []error) {
	c = c.withDefaults()
	if _, isKnown := kinds[c.Kind]; c.Kind != "" && !isKnown {
		problems = append(problems, fmt.Errorf("kind: must be %q, %q or %q, not %q", ActiveDirectory, OpenLDAP, Other, c.Kind))
	}
	if len(c.URLs) == 0 || len(c.URLs) > maxServers {
		problems = append(problems, fmt.Errorf(`urls: must be a list of 1 to %d servers, such as ["ldaps://ldap.acme.example"]`, maxServers))
	}
	for i, text := range c.URLs {
		if s, ok := parseServer(text); !ok { // not quoted: it may have a password
			problems = append(problems, fmt.Errorf("urls: number %d must be ldaps://HOST[:PORT], or ldap://HOST[:PORT] for StartTLS", i+1))
		} else if c.Kind == ActiveDirectory && s.isGlobalCatalogue() {
			problems = append(problems, describeGlobalCatalogue(i))
		}
	}
	if (c.BindDN == "") != c.BindPassword.IsZero() {
		problems = append(problems, errors.New("bind_dn, bind_password_file: give both, or neither for an anonymous search"))
	}
	if _, err := NormalDN(c.BaseDN); err != nil {
		problems = append(problems, fmt.Errorf("base_dn: %w", err))
	}
	if _, err := NormalDN(c.GroupBaseDN); c.GroupBaseDN != "" && err != nil {
		problems = append(problems, fmt.Errorf("group_base_dn: %w", err))
	}
	if _, err := ldap.CompileFilter(c.filterForName("name")); err != nil || !strings.Contains(c.Filter, namePlaceholder) {
		problems = append(problems, fmt.Errorf(`filter: must be an LDAP filter with {name} in it, such as "(uid={name})", not %q; or leave it out, and set kind`, c.Filter))
	}
	if c.AccountAttribute != "" && !attributeNamePattern.MatchString(c.AccountAttribute) {
		problems = append(problems, fmt.Errorf(`account_attribute: must be the name of an attribute, such as "uid", not %q`, c.AccountAttribute))
	}
	if c.MailAttribute != "" && !attributeNamePattern.MatchString(c.MailAttribute) {
		problems = append(problems, fmt.Errorf(`mail_attribute: must be the name of an attribute, such as "mail", not %q`, c.MailAttribute))
	}
	return problems
}

// filterForName returns the search filter for a name. The name is escaped, whatever characters it has.
func (c Config) filterForName(name string) string {
	return strings.ReplaceAll(c.Filter, namePlaceholder, ldap.EscapeFilter(name))
}

// NormalDN spells a distinguished name as Person.Groups does, so that case, spaces and escapes don't matter.
func NormalDN(text string) (string, error) {
	dn, err := ldap.ParseDN(text)
	if err != nil || len(dn.RDNs) == 0 {
		return "", fmt.Errorf(`must be a distinguished name, such as "ou=people,dc=acme,dc=example", not %q`, text)
	}
	for _, part := range dn.RDNs {
		for _, a := range part.Attributes {
			a.Value = strings.ToLower(a.Value)
		}
	}
	return dn.String(), nil
}

func normalDNOrEmpty(text string) string {
	name, _ := NormalDN(text)
	return name
}

type server struct {
	host, address string
	startTLS      bool
}

// isGlobalCatalogue goes by the port. A catalogue has neither accountExpires nor adminCount.
func (s server) isGlobalCatalogue() bool {
	return strings.HasSuffix(s.address, ":3268") || strings.HasSuffix(s.address, ":3269")
}

func describeGlobalCatalogue(index int) error {
	return fmt.Errorf("urls: number %d is a global catalogue, "+
		"which doesn't show when accounts expire, and takes no passwords; leave the port out", index+1)
}

func parseServer(text string) (s server, ok bool) {
	u, err := url.Parse(text)
	if err != nil {
		return s, false
	}
	port, ok := map[string]string{"ldap": ldap.DefaultLdapPort, "ldaps": ldap.DefaultLdapsPort}[u.Scheme]
	s = server{u.Hostname(), net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)), u.Scheme == "ldap"}
	return s, ok && s.host != "" && u.User == nil && u.RawQuery == "" && (u.Path == "" || u.Path == "/")
}
