package connect

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/base/certfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/httpserver"
)

// listenerSettings are the settings of all connectors that can answer HTTPS.
type listenerSettings struct {
	// The address on which the connector answers HTTP. Limits: IP:PORT; without TLS, only loopback. Required.
	Listen string `toml:"listen" example:"\"127.0.0.1:7310\""`
	// The certificate with its chain in any order, in PEM, DER or PKCS #7. It is read again every 10 seconds.
	// Default: no TLS. Limits: needs `tls_key_file`.
	TLSCertFile string `toml:"tls_cert_file" path:""`
	// The certificate's private key, in PEM or DER. Limits: not encrypted; needs `tls_cert_file`.
	TLSKeyFile string `toml:"tls_key_file" path:""`
}

// webSettings are the settings of the connectors that have a key, and answer HTTPS.
type webSettings struct {
	serviceConfig
	listenerSettings
	// The proxies whose `X-Forwarded-For` is trusted. Limits: IP addresses, or networks other than /0.
	Proxies []string `toml:"proxies" example:"[\"127.0.0.1\"]"`
}

// listener is where a connector answers HTTP: with TLS of its own, or in clear on loopback.
type listener struct {
	address     string
	certificate *certificateFiles // nil: no TLS
	proxies     []netip.Prefix    // their X-Forwarded-For is believed
}

// newListener validates the address, the TLS files and the proxies, and returns a listener. It doesn't open the port.
func (s listenerSettings) newListener(report config.Report, proxies []string) *listener {
	l, cert, key := &listener{address: s.Listen}, s.TLSCertFile, s.TLSKeyFile
	switch at, err := netip.ParseAddrPort(l.address); {
	case err != nil:
		report.Addf(`listen: must be an IP address and a port in quotes, such as "127.0.0.1:7310"`)
	case (cert == "") != (key == ""):
		report.Addf("tls_cert_file, tls_key_file: give both, or neither behind a proxy on this machine")
	case cert != "":
		l.certificate = &certificateFiles{cert: cert, key: key}
		if _, err := l.certificate.loadCertificate(time.Now()); err != nil {
			report.Addf("tls_cert_file, tls_key_file: %w", err)
		}
	case !at.Addr().IsLoopback():
		report.Addf("listen: %q needs tls_cert_file and tls_key_file; without TLS it must be 127.0.0.1:PORT or [::1]:PORT", l.address)
	}
	for _, text := range proxies {
		network, err := netip.ParsePrefix(text)
		if one, notOne := netip.ParseAddr(text); notOne == nil {
			network, err = one.Prefix(one.BitLen())
		}
		if err != nil || network.Bits() == 0 {
			report.Addf(`proxies: %q must be the address or the network of your proxies, such as "127.0.0.1" or "192.0.2.0/28"`, text)
		}
		l.proxies = append(l.proxies, network)
	}
	return l
}

// serve answers and counts requests until ctx ends. Their RemoteAddr is that of the caller, also behind a named proxy.
func (l *listener) serve(ctx context.Context, s *service, h http.Handler) error {
	socket, err := listenTCP(l.address)
	if err != nil {
		return err
	}
	server := httpserver.Server{Limits: httpserver.ConnectorLimits(), OnRefusal: s.refusals.newRecorder(mainListener)}
	if l.certificate != nil {
		server.TLS = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			pair, err := l.certificate.loadCertificate(time.Now())
			if err != nil {
				s.log.Warn("tls_cert_file and tls_key_file can't be loaded; the former certificate stays", "error", err)
			}
			return pair, nil
		}}
	}
	server.Handler = s.withRequestCounting(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = netip.AddrPortFrom(l.callerAddress(r), 0).String()
		h.ServeHTTP(w, r)
	}))
	s.log.Info("listening", "address", socket.Addr().String())
	return server.Serve(ctx, socket)
}

func listenTCP(address string) (*net.TCPListener, error) {
	socket, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return socket.(*net.TCPListener), nil
}

// callerAddress is the last address on the request's way that is no named proxy. The caller can make up anything before it.
func (l *listener) callerAddress(r *http.Request) (caller netip.Addr) {
	way := append(strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ","), r.RemoteAddr)
	for _, text := range slices.Backward(way) {
		text = strings.TrimSpace(text)
		at, err := netip.ParseAddr(text)
		if withPort, noPort := netip.ParseAddrPort(text); noPort == nil {
			at, err = withPort.Addr(), nil
		}
		if err != nil {
			break
		}
		caller = at.Unmap().WithZone("")
		if !slices.ContainsFunc(l.proxies, func(p netip.Prefix) bool { return p.Contains(caller) }) {
			break
		}
	}
	return caller
}

// certificateFiles provides the TLS certificate and its key.
// It rereads them every few seconds, so that a renewal needs no restart.
type certificateFiles struct {
	cert, key string

	mu     sync.Mutex // guards the rest
	pair   *tls.Certificate
	readAt time.Time
}

// loadCertificate returns the last good pair, also with an error: a renewal replaces one file before the other.
func (c *certificateFiles) loadCertificate(now time.Time) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.readAt) < 10*time.Second {
		return c.pair, nil
	}
	c.readAt = now
	pair, err := certfile.PairFiles{Certificates: c.cert, Key: c.key}.Read()
	if err == nil {
		c.pair = pair.TLS()
	}
	return c.pair, err
}
