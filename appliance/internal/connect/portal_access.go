package connect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal"
)

const (
	// addressPath tells a check what has become of its forgedAddress.
	addressPath = "/.well-known/strongroom-address"
	// forgedAddress is reserved for documentation: RFC 5737.
	forgedAddress = "192.0.2.255"
)

// canKnowAddresses reports whether the portal can determine the IP addresses of its users. proxies is nil if the
// setting is absent. Without TLS of its own, a portal always has a proxy.
func (l *listener) canKnowAddresses(proxies []string) bool {
	return len(proxies) > 0 || proxies != nil && l.certificate != nil
}

// watchPortalAccess registers the portal's applications, groups and proxy for the access checks, and opens the gate.
// Call it after useDirectory.
func (s *service) watchPortalAccess(c portal.Config, canKnowAddresses bool) {
	for _, application := range c.ListApplications() {
		application.IgnoresAddress = !canKnowAddresses
		s.access.applications = append(s.access.applications, application)
	}
	if c.OIDC != nil {
		for _, client := range c.OIDC.Clients {
			s.watchGroups(client.ID+": groups_under", directory.HoldsGroups, client.GroupsUnder)
		}
	}
	s.access.tryProxy = func(ctx context.Context) error {
		if !canKnowAddresses {
			return errors.New("proxies: is needed for rules with networks; write proxies = [] if people reach the portal's own TLS directly")
		}
		return s.tryForgedAddress(ctx, c.URL)
	}
	s.openGate()
}

// withAddressForRules adds the caller's address to each request's context, for the access rules.
// It leaves the address unknown if it may be that of a proxy. proxies is nil if the setting is absent.
func (l *listener) withAddressForRules(proxies []string, next http.Handler) http.Handler {
	canKnow := l.canKnowAddresses(proxies)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, _ := netip.ParseAddrPort(r.RemoteAddr) // serve has written it
		address := caller.Addr()
		if !canKnow || address.IsLoopback() || slices.ContainsFunc(l.proxies, func(p netip.Prefix) bool { return p.Contains(address) }) {
			address = netip.Addr{}
		}
		if r.URL.Path != addressPath {
			next.ServeHTTP(w, r.WithContext(access.WithAddress(r.Context(), address)))
			return
		}
		isUnchanged := strings.Join(r.Header.Values("X-Forwarded-For"), ",") == forgedAddress
		w.Header().Set("Cache-Control", "no-store")
		_, _ = fmt.Fprintf(w, "believed %t\nunchanged %t\n", address.String() == forgedAddress, isUnchanged)
	})
}

// tryForgedAddress checks that users can't fake their address.
// It sends a forged X-Forwarded-For to the running portal, through its proxy.
func (s *service) tryForgedAddress(ctx context.Context, url string) error {
	isBelieved, isUnchanged, err := sendForgedAddress(ctx, strings.TrimSuffix(url, "/")+addressPath)
	switch {
	case err != nil:
		s.log.Warn("the proxy isn't checked, because no portal answers at url", "error", err)
	case isBelieved && isUnchanged:
		return errors.New("proxies: a forged X-Forwarded-For reaches the portal unchanged, " +
			"so people can fake the network that access rules see. Have the proxy append the caller's address")
	case isBelieved:
		s.log.Warn("a forged X-Forwarded-For from this machine is believed. That is right only if it is one of proxies")
	}
	return nil
}

func sendForgedAddress(ctx context.Context, url string) (isBelieved, isUnchanged bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false, false, err
	}
	request.Header.Set("X-Forwarded-For", forgedAddress)
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // which follows no redirect
	if err != nil {
		return false, false, err
	}
	defer answer.Body.Close()
	if _, err := fmt.Fscanf(io.LimitReader(answer.Body, 64), "believed %t\nunchanged %t\n", &isBelieved, &isUnchanged); err != nil {
		return false, false, fmt.Errorf("something other than the portal answers at its URL, with status %d",
			answer.StatusCode)
	}
	return isBelieved, isUnchanged, nil
}
