package push

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/text"
)

// DefaultHosts are the push services of Safari, Chrome, Chromium, Firefox and Edge.
var DefaultHosts = []string{
	"*.push.apple.com", "fcm.googleapis.com", "jmt17.google.com", "updates.push.services.mozilla.com", "*.notify.windows.com",
}

// allowedHosts are the hosts that may get pushes.
type allowedHosts struct {
	public  []string // NAME or *.NAME. They are reached on port 443, and never at a private address
	private []string // HOST:PORT, at any address
}

const (
	httpsPort = "443"
	maxHosts  = 32
)

var hostNamePattern = text.NewPattern(`^([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)*[a-z]([a-z0-9-]*[a-z0-9])?$`)

func parseAllowedHosts(public, private []string) (hosts allowedHosts, problems []error) {
	if count := len(public) + len(private); count == 0 || count > maxHosts {
		problems = append(problems, fmt.Errorf("hosts, private_hosts: must have 1 to %d hosts together", maxHosts))
	}
	for _, entry := range public {
		entry = strings.ToLower(entry)
		if name := strings.TrimPrefix(entry, "*."); !hostNamePattern.MatchString(name) || !strings.Contains(name, ".") {
			problems = append(problems, fmt.Errorf(`hosts: %q must be a name such as "fcm.googleapis.com" or "*.push.apple.com"; `+
				"one with a port or a private address belongs in private_hosts", entry))
		}
		hosts.public = append(hosts.public, entry)
	}
	for _, entry := range private {
		address, ok := parseHostAndPort(entry)
		if !ok {
			problems = append(problems, fmt.Errorf(`private_hosts: %q must be HOST or HOST:PORT, such as "push.acme.example:8443"`, entry))
		}
		hosts.private = append(hosts.private, address)
	}
	return hosts, problems
}

// parseHostAndPort turns HOST or HOST:PORT into HOST:PORT.
func parseHostAndPort(entry string) (address string, ok bool) {
	host, port, err := net.SplitHostPort(strings.ToLower(entry))
	if err != nil {
		host, port = strings.ToLower(entry), httpsPort
	}
	_, notAnAddress := netip.ParseAddr(host)
	number, err := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(host, port), err == nil && number != 0 && (notAnAddress == nil || hostNamePattern.MatchString(host))
}

// ErrHostNotListed says that a browser's push service isn't among those that the portal may use.
var ErrHostNotListed = errors.New("the browser's push service is not listed under hosts or private_hosts of [push]")

// checkEndpoint parses an endpoint, and refuses it unless its host is listed. It resolves no name.
func (h allowedHosts) checkEndpoint(text string) (*url.URL, error) {
	endpoint, err := url.Parse(text)
	if err != nil || len(text) > maxEndpoint || endpoint.Scheme != "https" || endpoint.Host == "" || endpoint.User != nil {
		return nil, fmt.Errorf("the subscription's endpoint must be an https URL of at most %d bytes", maxEndpoint)
	}
	if h.findEntry(endpoint) == "" {
		return nil, fmt.Errorf("%w: %.100q", ErrHostNotListed, endpoint.Host)
	}
	return endpoint, nil
}

// findEntry returns the entry that allows an endpoint, or nothing.
func (h allowedHosts) findEntry(endpoint *url.URL) string {
	host, port := strings.ToLower(endpoint.Hostname()), cmp.Or(endpoint.Port(), httpsPort)
	if address := net.JoinHostPort(host, port); slices.Contains(h.private, address) {
		return address
	}
	if port != httpsPort || !hostNamePattern.MatchString(host) {
		return ""
	}
	for _, entry := range h.public {
		if suffix, isWildcard := strings.CutPrefix(entry, "*"); host == entry || isWildcard && strings.HasSuffix(host, suffix) {
			return entry
		}
	}
	return ""
}

// notPublic has the ranges that netip doesn't know as private: this network, and carrier-grade NAT (RFC 6890).
var notPublic = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10")}

func isPublicAddress(address netip.Addr) bool {
	address = address.Unmap()
	isInRange := func(prefix netip.Prefix) bool { return prefix.Contains(address) }
	return address.IsGlobalUnicast() && !address.IsPrivate() && !slices.ContainsFunc(notPublic, isInRange)
}
