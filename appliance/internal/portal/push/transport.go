package push

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"
)

// requestTimeout bounds one request to a push service.
const requestTimeout = 10 * time.Second

var errPrivateAddress = errors.New("its name leads to a private address; if that is right, list it under private_hosts")

// newHTTPClient returns a client that follows no redirect, and connects to a private address only for a private host or the proxy.
func newHTTPClient(c Config, hosts allowedHosts) *http.Client {
	chooseProxy := func(r *http.Request) (*url.URL, error) {
		if slices.Contains(hosts.private, hosts.findEntry(r.URL)) {
			return nil, nil
		}
		return c.Proxy, nil
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		dialer := net.Dialer{Timeout: requestTimeout}
		isProxy := c.Proxy != nil && address == proxyAddress(c.Proxy)
		if !isProxy && !slices.Contains(hosts.private, strings.ToLower(address)) {
			dialer.Control = refusePrivateAddress
		}
		return dialer.DialContext(ctx, network, address)
	}
	return &http.Client{
		Timeout:       requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy:                  chooseProxy,
			DialContext:            dial,
			TLSClientConfig:        &tls.Config{RootCAs: c.Authorities, MinVersion: tls.VersionTLS12},
			TLSHandshakeTimeout:    requestTimeout,
			ForceAttemptHTTP2:      true,
			HTTP2:                  &http.HTTP2Config{SendPingTimeout: requestTimeout / 2, PingTimeout: requestTimeout / 2}, // firewalls drop idle connections
			MaxIdleConns:           64,
			MaxIdleConnsPerHost:    8,
			IdleConnTimeout:        time.Minute,
			MaxResponseHeaderBytes: 64 << 10,
		},
	}
}

// refusePrivateAddress is a dialer's Control function that allows only public addresses.
// It runs after the name is resolved, and before the connection is made.
func refusePrivateAddress(_, address string, _ syscall.RawConn) error {
	if parsed, err := netip.ParseAddrPort(address); err != nil || !isPublicAddress(parsed.Addr()) {
		return errPrivateAddress
	}
	return nil
}

var proxyPorts = map[string]string{"http": "80", "https": httpsPort, "socks5": "1080"}

func proxyAddress(proxy *url.URL) string {
	return net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), proxyPorts[proxy.Scheme]))
}

// ParseProxy reads the URL of a proxy. Its error doesn't quote the URL, which may have a password.
func ParseProxy(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	proxy, err := url.Parse(text)
	if err != nil || proxyPorts[proxy.Scheme] == "" || proxy.Hostname() == "" {
		return nil, errors.New("must be http://[USER:PASSWORD@]HOST:PORT, or the same with https or socks5")
	}
	return proxy, nil
}

// withoutEndpoint takes the URL out of an error of an HTTP client.
func withoutEndpoint(err error) error {
	if failure, ok := errors.AsType[*url.Error](err); ok {
		return failure.Err
	}
	return err
}
