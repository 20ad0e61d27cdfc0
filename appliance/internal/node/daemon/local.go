package daemon

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// The local socket lets root read the status without a key. It speaks HTTP, and a request's host is the API address of the
// node that is asked. This node answers for itself, also without its module, and asks the others with its own key.

// localPaths are all that the socket answers.
var localPaths = []string{"/readyz", "/v1/cluster", "/v1/log", "/v1/diagnostics"}

const (
	// relayTimeout ends before the command gives up, so that the error names the cause.
	relayTimeout = 2700 * time.Millisecond
	maxRelayed   = 4 << 20 // bytes
)

// nameLocalSocket returns an abstract name, which needs no file. Anybody can connect to it, or take it first, so both
// sides check who the other is.
func nameLocalSocket(cfg *config.Config) string {
	return fmt.Sprintf("@strongroom-status/%x", sha256.Sum256([]byte(cfg.APIAddress())))
}

// DialLocal connects to the running node of a configuration.
func DialLocal(ctx context.Context, cfg *config.Config) (net.Conn, error) {
	data, err := os.Stat(cfg.Node.DataDir)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", nameLocalSocket(cfg))
	if err != nil {
		return nil, errors.New("the node on this machine isn't serving")
	}

	if !isRootOr(conn, platform.OwnerOf(data).UID) {
		return nil, errors.Join(errors.New("another user's program has taken the node's socket"), conn.Close())
	}
	return conn, nil
}

func isRootOr(conn net.Conn, uid uint32) bool {
	peer, err := platform.FindPeerUID(conn)
	return err == nil && (peer == 0 || peer == uid)
}

// rootListener hangs up on all users but root and this process's own.
type rootListener struct{ net.Listener }

func (l rootListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || isRootOr(conn, uint32(os.Geteuid())) {
			return conn, err
		}
		_ = conn.Close()
	}
}

// serveLocally answers on the local socket until stop is called. The node works without it.
func (n *Node) serveLocally(own http.Handler) (stop func()) {
	listener, err := net.Listen("unix", nameLocalSocket(n.config))
	if err != nil {
		n.log.Warn("root can't read the status on this machine", "error", err)
		return func() {}
	}

	members := n.newMemberTransport()
	server := &http.Server{ReadTimeout: 5 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method != http.MethodGet || !slices.Contains(localPaths, r.URL.Path):
			writeLocalProblem(w, errors.New("this socket only reads the status"))
		case r.Host == n.config.APIAddress():
			own.ServeHTTP(w, r)
		default:
			if err := n.relay(w, r, members); err != nil {
				writeLocalProblem(w, err)
			}
		}
	})}
	go func() { _ = server.Serve(rootListener{listener}) }() // it ends with Close
	return func() {
		_ = server.Close()
		members.CloseIdleConnections()
	}
}

// relay asks another member, and passes its answer on.
func (n *Node) relay(w http.ResponseWriter, r *http.Request, transport *http.Transport) error {
	members, errMembers := node.View(n.node, machine.State.Members)
	level, errLevel := node.View(n.node, machine.State.Level)
	if err := errors.Join(errMembers, errLevel); err != nil {
		return err
	}
	if !slices.ContainsFunc(members, func(m machine.Member) bool { return m.APIAddr == r.Host && !m.Retired }) {
		return errors.New("no member has this address")
	}
	if r.URL.Path == "/v1/log" && level.Number < machine.LevelConnectors {
		return errors.New("a node of the last release would log this question as a refusal")
	}

	ctx, cancel := context.WithTimeout(r.Context(), relayTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+r.Host+r.URL.Path, nil)
	if err != nil {
		return err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("asking %s: %w", r.Host, err)
	}
	defer answer.Body.Close()

	w.WriteHeader(answer.StatusCode)
	_, _ = io.Copy(w, io.LimitReader(answer.Body, maxRelayed)) // the command notices an answer that is cut off
	return nil
}

// newMemberTransport keeps a connection for the few questions of one command, because each new one costs two modules a
// signature. It reads the roots for each, because a rotation changes them.
func (n *Node) newMemberTransport() *http.Transport {
	ownCertificate := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		key, err := n.findIdentityKey()
		return &tls.Certificate{Certificate: *n.chain.Load(), PrivateKey: key}, err
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(n.node.Authority())

		ctx, cancel := context.WithTimeout(ctx, relayTimeout)
		defer cancel()
		config := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, GetClientCertificate: ownCertificate}
		return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
	}
	return &http.Transport{DialTLSContext: dial, IdleConnTimeout: 5 * time.Second}
}

func writeLocalProblem(w http.ResponseWriter, cause error) {
	body, _ := wire.Marshal(wire.Problem{Status: http.StatusBadGateway, Title: cause.Error()}) // it has only strings
	w.WriteHeader(http.StatusBadGateway)
	_, _ = w.Write(body)
}
