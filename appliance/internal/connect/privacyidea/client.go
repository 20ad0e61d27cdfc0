package privacyidea

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/people/access"
)

// MinSecret is the length of the shortest secret in bytes. No call's first word is that long.
const MinSecret = 32

// Client describes the hosts from which one plugin may call.
type Client struct {
	Secret   [sha256.Size]byte // its hash
	Networks []netip.Prefix
	Service  string // trusted devices show it to their owner

	// DoubleEncoded says that the plugin URL-encodes each value twice, as the Java client does. It can't be guessed from a
	// request: a%40b is a name too.
	DoubleEncoded bool
	// The StripDomains are also the realms that the plugin may send.
	typed.NameRules
	// SendsAddress says that access rules can rely on the address in a request.
	SendsAddress bool
}

// DescribeApplication describes the plugin's host for access rules.
func (c Client) DescribeApplication() access.Application {
	return access.DescribeService(c.Service, c.SendsAddress)
}

// authenticateClient returns the client with this secret, if the caller is in one of its networks. The error is for the log.
func authenticateClient(clients []Client, secret string, caller netip.Addr) (Client, error) {
	hash := sha256.Sum256([]byte(secret))
	i := slices.IndexFunc(clients, func(c Client) bool { return subtle.ConstantTimeCompare(c.Secret[:], hash[:]) == 1 })
	if i < 0 {
		return Client{}, errors.New("neither the path nor X-API-Key has the secret of a client")
	}
	if !slices.ContainsFunc(clients[i].Networks, func(n netip.Prefix) bool { return n.Contains(caller) }) {
		return Client{}, fmt.Errorf("the caller has the secret of %q, but isn't in its networks (behind a "+
			"proxy, see proxies)", clients[i].Service)
	}
	return clients[i], nil
}
