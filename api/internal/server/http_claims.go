package server

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"unicode/utf8"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// readClaims reads the headers Service and On-Behalf-Of, which are only recorded in the key-usage log. It ignores a
// service name that isn't a valid id, because a bad name must not keep anybody from signing in.
func (a *API) readClaims(ctx context.Context, c *call) error {
	service, person := c.r.Header.Get("Service"), c.r.Header.Get("On-Behalf-Of")
	if service == "" && person == "" || c.r.Method == http.MethodGet {
		return nil
	}

	if exchangeFromContext(ctx).operation.takesServiceHeader() && isValidID(service) {
		c.Claims.Service = service
	}
	if c.Role != node.Helpdesk || person == "" {
		return nil
	}

	errPerson := invalidField("On-Behalf-Of", "must be the name of an account of the tenant, percent-encoded")
	name, err := url.PathUnescape(person)
	if err != nil || !wire.IsAccountName(name) {
		return errPerson
	}
	if name, err = a.node.AccountName(ctx, c.Tenant, name); err != nil {
		return err
	}

	state, err := a.node.Current(ctx, c.Tenant, name)
	if errors.Is(err, node.ErrNotFound) {
		return errPerson
	}
	if err != nil {
		return err
	}
	c.onBehalfOf, c.Claims.OnBehalfOf = name, account.Pseudonym(state.Salt, c.Tenant, name)
	return nil
}

func (o operation) takesServiceHeader() bool { return o.name == "verify" }

// readOccasion reads a sign-in's application and IP address for the key-usage log, from the headers Service and
// Person-Address. If address (from the request's body) is set, it overrides that header. Malformed values are left out,
// because they must not keep anybody from signing in. It also reads Password-Verified and Person-Browser.
func (a *API) readOccasion(ctx context.Context, c *call, address string) {
	var occasion account.Occasion
	if exchangeFromContext(ctx).operation.takesServiceHeader() && c.Claims.Service == "" {
		occasion.Application = c.readTextHeader("Service")
	}
	a.setOccasion(c, occasion, cmp.Or(address, c.r.Header.Get("Person-Address")))

	isVerified, browser := c.r.Header.Get("Password-Verified") == "true", c.readTextHeader("Person-Browser")
	if isVerified || browser != "" {
		c.Claims.IsPasswordVerified, c.Claims.Origin.Browser = isVerified, browser
	}
}

// readTextHeader decodes a percent-encoded header. It returns "" if the header is absent or malformed.
func (c *call) readTextHeader(name string) string {
	text, err := url.PathUnescape(c.r.Header.Get(name))
	if err != nil || text == "" || !utf8.ValidString(text) || validateTexts(name, text) != nil {
		return ""
	}
	return text
}

// setOccasion sets the claims that describe a sign-in. The account's history gets the place of the IP address. The log
// gets only its country, and only if the tenant logs countries.
func (a *API) setOccasion(c *call, occasion account.Occasion, address string) {
	if occasion == (account.Occasion{}) && address == "" {
		return
	}

	c.Claims.Occasion = occasion
	parsed, err := netip.ParseAddr(address)
	if err != nil {
		return
	}

	place := a.node.Locate(parsed)
	if policy, err := a.node.Policy(c.Tenant); err == nil && policy.LogCountries {
		c.Claims.Occasion.Country = place.Country()
	}
	c.Claims.Origin.Place = place.Label
}
