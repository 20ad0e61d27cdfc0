package typed

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// StripDomain removes one of these domains from DOMAIN\name or name@domain, in any case. Any other domain stays:
// ann@other.example is another person.
func StripDomain(name string, domains []string) string {
	ours := func(domain string) bool {
		return slices.ContainsFunc(domains, func(d string) bool { return strings.EqualFold(d, domain) })
	}
	if domain, rest, _ := strings.Cut(name, `\`); rest != "" && ours(domain) {
		return rest
	}
	if at := strings.LastIndexByte(name, '@'); at > 0 && ours(name[at+1:]) {
		return name[:at]
	}
	return name
}

// CheckDomains refuses a list that StripDomain would read otherwise than its author means.
func CheckDomains(domains []string) error {
	if slices.ContainsFunc(domains, func(d string) bool { return d == "" || strings.ContainsAny(d, `@\*`) }) {
		return errors.New(`each domain must be a whole name without @, \ or *, such as "ACME" or "acme.example"`)
	}
	return nil
}

// NameRules say how the name that a connector is given becomes that of an account.
type NameRules struct {
	// StripDomains are removed from names, as DOMAIN\name and as name@domain, in any case.
	StripDomains []string
	// LowerCase puts names into lower case.
	LowerCase bool
}

// CheckDomains refuses domains that would be read otherwise than their author means.
func (r NameRules) CheckDomains() error {
	if err := CheckDomains(r.StripDomains); err != nil {
		return fmt.Errorf("strip_domains: %w", err)
	}
	return nil
}

// StripDomain removes one of the domains from a name.
func (r NameRules) StripDomain(name string) string { return StripDomain(name, r.StripDomains) }

// FoldCase applies LowerCase.
func (r NameRules) FoldCase(name string) string {
	if r.LowerCase {
		return strings.ToLower(name)
	}
	return name
}

// AccountOf returns the account of a name that no directory is asked about.
func (r NameRules) AccountOf(name string) string { return r.FoldCase(r.StripDomain(name)) }
