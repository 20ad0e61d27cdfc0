package peer

import (
	"cmp"
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"
)

// The ALPN names of the two protocols.
const (
	ALPNRaft    = "strongroom-raft/1"
	ALPNForward = "strongroom-forward/1"
)

const (
	maxHandshakes    = 32          // at once, from the address of a member, and from all other addresses together
	maxFromStranger  = 8           // of these, from one address
	maxConnections   = 64          // that one node may open
	helloTimeout     = time.Second // for the first message of a handshake
	handshakeTimeout = 5 * time.Second
	strangerWait     = 2 * time.Second // for a turn at a slow module; the rest of handshakeTimeout is for two signatures
	maxAddress       = 256             // bytes of a host:port
)

// errPeerRefused: the other side is not the node that it should be.
var errPeerRefused = errors.New("peer refused")

// Config says who this node is, and whom it lets in.
type Config struct {
	NodeID      string
	TrustDomain string
	Listen      string       // host:port; not used if Listener is set
	Listener    net.Listener // the Link closes it
	Advertise   string       // the host:port at which others reach this node; empty: that of the listener

	Certificate func() (*tls.Certificate, error) // called for each handshake
	Roots       *x509.CertPool
	Dial        func(ctx context.Context, network, address string) (net.Conn, error)
	Logger      hclog.Logger
	Timeout     time.Duration // for opening a connection for requests, and for writing one frame

	// QueueHandshake, if set, wraps the certificate's key for each accepted connection: see engine.Config.
	QueueHandshake func(conn net.Conn, key crypto.Signer, isMember bool, deadline time.Time) crypto.Signer
	// AddRoots, if set, adds to a copy of Roots for each handshake.
	AddRoots func(*x509.CertPool) error
	// CheckKey returns an error if a key (PKIX DER) is not that of the node. It is called for both directions.
	CheckKey func(id string, key []byte) error
	// IsAllowed reports whether a node may talk with this one now. It may be called with the Link's lock held, so it must
	// not call the Link.
	IsAllowed func(id string) bool
	// Handle answers a request of another node. Calls are concurrent. The context ends with the connection.
	Handle func(ctx context.Context, sender string, kind byte, payload []byte) ([]byte, error)
}

// Link accepts and opens connections between nodes, and knows who is at the other end of each. A connection is kept
// only while its peer is a member.
type Link struct {
	cfg       Config
	listener  net.Listener
	advertise string
	raftConns chan net.Conn  // accepted, for Raft
	closed    chan struct{}  // by Close
	served    sync.WaitGroup // everything that serve started
	once      sync.Once

	mu         sync.Mutex                     // guards what follows
	conns      map[*trackedConn]struct{}      // open ones, of both directions
	memberIPs  map[string]netip.Addr          // where this node reaches the others, by id
	sourceIPs  map[string]netip.Addr          // from where the others have last connected, by id; it differs behind NAT
	announced  map[string]string              // where the others say that they are, as host:port, by id
	leaves     map[string]*x509.Certificate   // of the others, as this node has reached them
	budgets    map[string]*semaphore.Weighted // of the requests of each other node: see serveRequests
	handshakes map[netip.Prefix]int           // handshakes under way, by source
	strangers  int                            // handshakes under way from addresses that no member has
	shunned    string                         // the node that has led and served nobody: see Shun
	shunnedAt  time.Time
	warnedAt   time.Time // of a connection that was refused

	refusals   atomic.Uint64 // of handshakes
	congestion congestion
}

type trackedConn struct {
	net.Conn
	id       string
	link     *Link
	accepted bool
	once     sync.Once
}

func (c *trackedConn) Close() error {
	c.once.Do(func() {
		c.link.mu.Lock()
		delete(c.link.conns, c)
		c.link.mu.Unlock()
	})
	return c.Conn.Close()
}

// Listen opens the node's port. Connections wait there until Start is called.
func Listen(cfg Config) (*Link, error) {
	l := cfg.Listener
	if l == nil {
		var err error
		if l, err = net.Listen("tcp", cfg.Listen); err != nil {
			return nil, fmt.Errorf("listening for nodes: %w", err)
		}
	}
	advertise := cfg.Advertise
	if advertise == "" {
		advertise = l.Addr().String()
	}
	return &Link{
		cfg:        cfg,
		listener:   l,
		advertise:  advertise,
		raftConns:  make(chan net.Conn),
		closed:     make(chan struct{}),
		conns:      map[*trackedConn]struct{}{},
		memberIPs:  map[string]netip.Addr{},
		sourceIPs:  map[string]netip.Addr{},
		announced:  map[string]string{},
		leaves:     map[string]*x509.Certificate{},
		budgets:    map[string]*semaphore.Weighted{},
		handshakes: map[netip.Prefix]int{},
	}, nil
}

// Start accepts connections in the background, until Close.
func (l *Link) Start() { l.served.Go(l.serve) }

// Advertised returns the host:port at which others reach this node.
func (l *Link) Advertised() string { return l.advertise }

// Refusals returns how many handshakes this node has refused since its start.
func (l *Link) Refusals() uint64 { return l.refusals.Load() }

// CertificateOf returns the certificate that a node showed when this one last connected to it; nil if there is none.
func (l *Link) CertificateOf(id string) *x509.Certificate {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaves[id]
}

// verifyCertificate checks the peer's certificate and returns the id in it.
func (l *Link) verifyCertificate(s tls.ConnectionState, usage x509.ExtKeyUsage) (string, error) {
	if len(s.PeerCertificates) == 0 {
		return "", fmt.Errorf("%w: no certificate", errPeerRefused)
	}
	leaf := s.PeerCertificates[0]
	intermediates := x509.NewCertPool()
	for _, c := range s.PeerCertificates[1:] {
		intermediates.AddCert(c)
	}
	roots := l.cfg.Roots
	if l.cfg.AddRoots != nil {
		roots = roots.Clone()
		if err := l.cfg.AddRoots(roots); err != nil {
			return "", fmt.Errorf("reading the authorities of nodes: %w", err)
		}
	}
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates,
		KeyUsages: []x509.ExtKeyUsage{usage},
	})
	if err != nil {
		return "", fmt.Errorf("%w: %v", errPeerRefused, err)
	}
	// SPIFFE X.509-SVID, Section 2: exactly one URI SAN.
	if len(leaf.URIs) != 1 {
		return "", fmt.Errorf("%w: its certificate has %d URIs, but must have exactly one", errPeerRefused, len(leaf.URIs))
	}
	u := leaf.URIs[0].String()
	id, ok := strings.CutPrefix(u, "spiffe://"+l.cfg.TrustDomain+"/node/")
	if !ok || !IsNodeID(id) {
		return "", fmt.Errorf("%w: %q is not a node of %s", errPeerRefused, u, l.cfg.TrustDomain)
	}
	if err := l.cfg.CheckKey(id, leaf.RawSubjectPublicKeyInfo); err != nil {
		return "", fmt.Errorf("%w: %w", errPeerRefused, err)
	}
	return id, nil
}

func (l *Link) baseTLSConfig() *tls.Config {
	certificate := func() (*tls.Certificate, error) { return l.congestion.timeSignatures(l.cfg.Certificate()) }
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true, // each connection shows its certificate
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate() },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate() },
	}
}

// RecordAddress records where a node says that it is. It may have moved: Raft and the state follow later. A lie harms only the
// node that tells it, because nobody else has its key.
func (l *Link) RecordAddress(id, hostPort string) {
	if _, port, err := net.SplitHostPort(hostPort); err != nil || port == "" || len(hostPort) > maxAddress {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.announced[id] = hostPort
}

// AddressOf returns the host:port that a node has announced, or else the given one, which Raft has.
func (l *Link) AddressOf(id, hostPort string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.announced[id], hostPort)
}

// CheckConnectable opens a new connection to a node, and closes it.
func (l *Link) CheckConnectable(ctx context.Context, a raft.ServerAddress) error {
	c, err := l.dial(ctx, a, ALPNForward)
	if err != nil {
		return err
	}
	_ = c.Close()
	return nil
}

// dial connects to a node and makes sure that it is the one.
func (l *Link) dial(ctx context.Context, a raft.ServerAddress, alpn string) (net.Conn, error) {
	id, hostPort, err := SplitAddress(a)
	if err != nil {
		return nil, err
	}
	at := l.AddressOf(id, hostPort)
	return l.dialAt(ctx, id, at, alpn, at == hostPort)
}

// dialAt is dial at an address. Unless that is sure, the address gets the places of a member only when the node has answered there:
// it could be a stranger's.
func (l *Link) dialAt(ctx context.Context, id, hostPort, alpn string, sure bool) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	raw, err := l.cfg.Dial(ctx, "tcp", hostPort)
	if err != nil {
		return nil, err
	}
	home := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.memberIPs[id] = remoteIP(raw)
	}
	if sure {
		home()
	}

	// This comes after the TCP connection, so that a machine that is off holds up no other handshake.
	if err := l.congestion.beginHandshake(); err != nil {
		raw.Close()
		return nil, fmt.Errorf("connecting to node %s: %w", id, err)
	}
	defer l.congestion.endHandshake()

	c := l.baseTLSConfig()
	c.NextProtos = []string{alpn}
	c.ServerName = id // not checked as a name: the identity in the certificate is
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(s tls.ConnectionState) error {
		got, err := l.verifyCertificate(s, x509.ExtKeyUsageServerAuth)
		if err == nil && got != id {
			err = fmt.Errorf("%w: %s answers at the address of %s", errPeerRefused, got, id)
		}
		if err == nil && s.NegotiatedProtocol != alpn {
			err = fmt.Errorf("%w: it does not speak %s", errPeerRefused, alpn)
		}
		if err == nil {
			home()
			l.mu.Lock()
			defer l.mu.Unlock()
			l.leaves[id] = s.PeerCertificates[0]
		}
		return err
	}
	t := tls.Client(raw, c)
	if err := t.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("connecting to node %s: %w", id, err)
	}
	return l.trackConn(t, id, false)
}

// trackConn puts a connection under watch.
func (l *Link) trackConn(c net.Conn, id string, accepted bool) (*trackedConn, error) {
	p := &trackedConn{Conn: c, id: id, link: l, accepted: accepted}
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.closed:
		c.Close()
		return nil, net.ErrClosed
	default:
	}
	open := 0
	for other := range l.conns {
		if accepted && other.accepted && other.id == id {
			open++
		}
	}
	if open >= maxConnections {
		c.Close()
		return nil, fmt.Errorf("%w: %s has %d connections open already, which is the limit", errPeerRefused, id, open)
	}
	l.conns[p] = struct{}{}
	return p, nil
}

// remoteIP is the address at the other end; the zero Addr when it isn't an IP address.
func remoteIP(c net.Conn) netip.Addr {
	a, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	return a.Addr().Unmap()
}

// reserveHandshake takes a place for a handshake, if there is one; leave gives it back. It never waits: strangers who connect
// and say nothing would hold up the members. Each member's address has places of its own. A stranger may have a whole /64 of
// IPv6.
func (l *Link) reserveHandshake(from netip.Addr) (leave func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	bits, most, stranger := from.BitLen(), maxHandshakes, 0
	if !l.isMemberIP(from) {
		bits, most, stranger = min(bits, 64), maxFromStranger, 1
	}
	source, _ := from.Prefix(bits)
	if l.handshakes[source] >= most || stranger > 0 && l.strangers >= maxHandshakes {
		return nil, false
	}
	l.handshakes[source]++
	l.strangers += stranger
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.strangers -= stranger
		if l.handshakes[source]--; l.handshakes[source] == 0 {
			delete(l.handshakes, source)
		}
	}, true
}

// isMemberIP says whether a member has the address. The caller holds mu.
func (l *Link) isMemberIP(a netip.Addr) bool {
	for _, addresses := range []map[string]netip.Addr{l.memberIPs, l.sourceIPs} {
		for _, address := range addresses {
			if address == a {
				return true
			}
		}
	}
	return false
}

func (l *Link) serve() {
	for {
		raw, err := l.listener.Accept()
		if err != nil {
			select {
			case <-l.closed:
				return
			case <-time.After(50 * time.Millisecond): // out of descriptors: let some be freed
				continue
			}
		}
		leave, ok := l.reserveHandshake(remoteIP(raw))
		if !ok {
			raw.Close()
			continue
		}
		l.served.Go(func() {
			c, alpn, err := l.acceptHandshake(raw)
			leave()
			if err != nil {
				raw.Close()
				l.logRefusal(raw, err)
				return
			}
			l.dispatchConn(c, alpn)
		})
	}
}

// logRefusal warns of one connection a second at most. Anybody can cause the error, and it may quote what they have sent.
func (l *Link) logRefusal(c net.Conn, err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, errNoTurn) { // a look whether the port is open, or the queue's business
		return
	}
	l.refusals.Add(1)
	l.mu.Lock()
	due := time.Since(l.warnedAt) >= time.Second
	if due {
		l.warnedAt = time.Now()
	}
	l.mu.Unlock()
	if due {
		l.cfg.Logger.Warn("a connection was refused", "from", c.RemoteAddr().String(), "error", fmt.Sprintf("%.300v", err))
	}
}

func (l *Link) acceptHandshake(raw net.Conn) (c *trackedConn, alpn string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	var id string
	conf := l.baseTLSConfig()
	signing := l.queueSignature(conf, raw)
	conf.NextProtos = []string{ALPNRaft, ALPNForward}
	conf.ClientAuth = tls.RequireAnyClientCert // and verifyCertificate does the rest
	if err := raw.SetReadDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil, "", err
	}
	conf.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return nil, raw.SetReadDeadline(time.Time{}) // from here on ctx is the bound
	}
	conf.VerifyConnection = func(s tls.ConnectionState) (err error) {
		if id, err = l.verifyCertificate(s, x509.ExtKeyUsageClientAuth); err != nil {
			return err
		}
		if id == l.cfg.NodeID {
			return fmt.Errorf("%w: it has this node's own identity", errPeerRefused)
		}
		if !l.cfg.IsAllowed(id) {
			return fmt.Errorf("%w: %s is not a member", errPeerRefused, id)
		}
		if s.NegotiatedProtocol == "" {
			return fmt.Errorf("%w: it offers no supported protocol", errPeerRefused)
		}
		if s.NegotiatedProtocol == ALPNRaft && l.isShunned(id) {
			return fmt.Errorf("%w: %s served no requests while it was the leader, so it is ignored for a while",
				errPeerRefused, id)
		}
		return nil
	}
	t := tls.Server(raw, conf)
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, "", signing.explainFailure(err)
	}

	l.mu.Lock()
	l.sourceIPs[id] = remoteIP(raw)
	l.mu.Unlock()
	c, err = l.trackConn(t, id, true)
	return c, t.ConnectionState().NegotiatedProtocol, err
}

func (l *Link) dispatchConn(c *trackedConn, alpn string) {
	if alpn == ALPNForward {
		serveRequests(c, l.cfg.Timeout, l.requestBudget(c.id), func(ctx context.Context, kind byte, payload []byte) ([]byte, error) {
			return l.cfg.Handle(ctx, c.id, kind, payload)
		})
		c.Close()
		return
	}
	select {
	case l.raftConns <- c:
	case <-l.closed:
		c.Close()
	}
}

// requestBudget returns the budget that all requests of a node share.
func (l *Link) requestBudget(id string) *semaphore.Weighted {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.budgets[id] == nil {
		l.budgets[id] = semaphore.NewWeighted(maxBudget)
	}
	return l.budgets[id]
}

// DisconnectNonMembers closes the connections of nodes that aren't members any more.
func (l *Link) DisconnectNonMembers() {
	gone := func(id string) bool { return !l.cfg.IsAllowed(id) }
	l.closeWhere("it is not a member", func(c *trackedConn) bool { return gone(c.id) })
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.announced, func(id, _ string) bool { return gone(id) })
	maps.DeleteFunc(l.memberIPs, func(id string, _ netip.Addr) bool { return gone(id) })
	maps.DeleteFunc(l.sourceIPs, func(id string, _ netip.Addr) bool { return gone(id) })
	maps.DeleteFunc(l.leaves, func(id string, _ *x509.Certificate) bool { return gone(id) })
}

// DisconnectSilent closes all connections with a node that does not answer. Raft reads a snapshot in its main loop and with no
// deadline: a leader that vanished half-way would hold the follower up until TCP gives in.
func (l *Link) DisconnectSilent(node string) {
	l.closeWhere("it does not answer", func(c *trackedConn) bool { return c.id == node })
}

// CloseAccepted closes all connections that other nodes have opened. The reason is for the log.
func (l *Link) CloseAccepted(why string) {
	l.closeWhere(why, func(c *trackedConn) bool { return c.accepted })
}

func (l *Link) closeWhere(why string, is func(*trackedConn) bool) {
	l.mu.Lock()
	var gone []*trackedConn
	for c := range l.conns {
		if is(c) {
			gone = append(gone, c)
		}
	}
	l.mu.Unlock()
	for _, c := range gone {
		l.cfg.Logger.Info("closing a connection", "node", c.id, "why", why)
		c.Close()
	}
}

// Close ends all connections and waits for what serve started.
func (l *Link) Close() {
	l.once.Do(func() {
		l.mu.Lock()
		close(l.closed)
		all := slices.Collect(maps.Keys(l.conns))
		l.mu.Unlock()
		l.listener.Close()
		for _, c := range all {
			c.Close()
		}
	})
	l.served.Wait()
}
