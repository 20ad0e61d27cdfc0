package guard

import (
	"net/http"
	"net/netip"
	"strings"
	"time"

	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/ratelimit"
	"strongroom.internal/appliance/internal/people/directory"
)

// The buckets count wrong passwords and links. Right ones are free, so any number of people can share an address.
// The cluster counts codes.

func addressBucket(network string) ratelimit.Bucket {
	return ratelimit.Bucket{Key: [4]string{"address", network}, Burst: 1000, Interval: time.Second}
}

// nameBucket is for all attempts with a name by one group: strangers, or the browsers that know the name.
func nameBucket(group, name string) ratelimit.Bucket {
	return ratelimit.Bucket{Key: [4]string{"name", group, name}, Burst: 30, Interval: 30 * time.Second}
}

// pairBucket is for a name at one address, or in one browser.
func pairBucket(key string) ratelimit.Bucket {
	return ratelimit.Bucket{Key: [4]string{"pair", key}, Burst: 10, Interval: time.Minute}
}

// chargeBuckets takes a token from all buckets or from none. It comes before the attempt, so that parallel attempts count too.
// Call refund unless the attempt was wrong.
func (g *Guard) chargeBuckets(buckets ...ratelimit.Bucket) (refund func(), ok bool) {
	if !g.limits.Charge(buckets...) {
		return nil, false
	}
	return func() { g.limits.Refund(buckets...) }, true
}

// clientNetwork is the person's IPv4 address, or their IPv6 network: one machine can use all of that.
func clientNetwork(r *http.Request) string {
	at := ClientAddress(r)
	n, _ := at.Prefix(min(at.BitLen(), 64))
	return n.String()
}

// DescribeSource names the request's origin for client.WithSource. One site can use all of an IPv6 /48, so its networks
// share what one IPv4 address gets.
func DescribeSource(r *http.Request) string {
	at := ClientAddress(r).Unmap().WithZone("")
	if !at.Is6() {
		return at.String()
	}
	return netip.PrefixFrom(at, 48).Masked().String() + " " + clientNetwork(r)
}

// ChargeLink counts a token from the request's network, for the page to which its link leads. Call refund unless the token
// was wrong. Each page has a bucket of its own, so that wrong tokens at one keep nobody in the same office from another.
func (g *Guard) ChargeLink(r *http.Request, page string) (refund func(), ok bool) {
	bucket := addressBucket(clientNetwork(r))
	bucket.Key[2] = page
	return g.chargeBuckets(bucket)
}

// ChargeKey counts an attempt of which one key gets ten, and then one a minute.
func (g *Guard) ChargeKey(key string) (refund func(), ok bool) {
	return g.chargeBuckets(pairBucket(key))
}

// knownNameCookie has the last name whose password was right in this browser.
const knownNameCookie = "known"

// NameForLimits removes the domain, so that ACME\ann gives a guesser no more tries than ann.
func NameForLimits(name string, stripDomains []string) string {
	if _, login, hasDomain := strings.Cut(name, `\`); hasDomain {
		return login
	}
	return typed.StripDomain(name, stripDomains)
}

// ChargePassword counts an attempt with the password of a name from NameForLimits. Call refund unless it was wrong.
//
// The browsers in which the name's password was right have buckets apart from those of strangers, so that strangers can't keep its
// owner out. They share one, because whoever once knew the password can have any number of such browsers.
func (g *Guard) ChargePassword(w http.ResponseWriter, r *http.Request, name string) (refund func(), ok bool) {
	name = directory.FoldName(name)
	if known := g.readKnownName(w, r); known != "" && directory.FoldName(known) == name {
		return g.chargeBuckets(pairBucket(g.BindToBrowser(w, r, name)), nameBucket("known browsers", name))
	}
	network := clientNetwork(r)
	return g.chargeBuckets(pairBucket(name+"\x00"+network), nameBucket("strangers", name), addressBucket(network))
}

// RememberName notes that the password of a name was right in this browser: see ChargePassword.
func (g *Guard) RememberName(w http.ResponseWriter, r *http.Request, name string) {
	sealed := g.Seal(g.BindToBrowser(w, r, knownNameCookie), time.Now().Add(year), name)
	ReplaceCookie(r, g.SetCookie(w, knownNameCookie, sealed, year))
}

// readKnownName returns the name of RememberName, or "".
func (g *Guard) readKnownName(w http.ResponseWriter, r *http.Request) (name string) {
	if !g.Unseal(g.BindToBrowser(w, r, knownNameCookie), g.ReadCookie(r, knownNameCookie), &name) {
		return ""
	}
	return name
}
