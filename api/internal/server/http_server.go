package server

import (
	"bytes"
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/internal/limit"
)

// Server runs an API on its listeners. API, TLS and Listener are required.
type Server struct {
	API      *API
	TLS      *tls.Config  // of ServerTLS
	Listener net.Listener // TCP; TLS is put on it here
	// Public, if set, serves the log's checkpoints and tiles and nothing else, in clear and to everybody who reaches it; see
	// API.Public.
	Public net.Listener
}

// Run serves until ctx ends, then lets the requests that are under way finish, for at most 15 s, and closes the
// listeners. It returns nil after such an end.
func (s *Server) Run(ctx context.Context) error {
	own := newHTTPServer(s.API, s.API.log)
	own.RegisterOnShutdown(s.API.beginShutdown)
	own.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateClosed && hasFailedHandshake(c.(*tls.Conn)) {
			s.API.metrics.refusedHandshakes.Add(1)
		}
	}
	files, err := limit.MaxOpenFiles()
	if err != nil {
		return fmt.Errorf("reading how many files the process may open: %w", err)
	}

	limited := limit.NewListener(s.Listener, connectionLimits(files))
	servers := map[*http.Server]net.Listener{own: tls.NewListener(limited, s.API.withQueuedHandshakes(s.TLS))}
	if s.Public != nil {
		public := newHTTPServer(s.API.Public(), s.API.log)
		public.IdleTimeout = publicTimeout // connections are few
		servers[public] = LimitListener(s.Public, maxPublicConnections)
	}

	group, ctx := errgroup.WithContext(ctx)
	for server, listener := range servers {
		group.Go(func() error {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				return fmt.Errorf("serving on %v: %w", listener.Addr(), err)
			}
			return nil
		})

		group.Go(func() error {
			<-ctx.Done()
			s.API.Close()
			grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
			defer cancel()
			if err := server.Shutdown(grace); !errors.Is(err, context.DeadlineExceeded) {
				return err
			}

			// A client that stays is no failure of the node's. One whose handshake ended during the shutdown was never
			// asked to leave.
			s.API.log.Warn("closing the connections that are still open", "address", listener.Addr(), "after", shutdownTimeout)
			return server.Close()
		})
	}
	return group.Wait()
}

// hasFailedHandshake reports whether a client has tried a handshake in vain, for another reason than a busy TPM.
func hasFailedHandshake(c *tls.Conn) bool {
	raw := c.NetConn().(*limit.Conn)
	return !c.ConnectionState().HandshakeComplete && raw.HasSentData() && !raw.IsExcused()
}

func newHTTPServer(h http.Handler, log hclog.Logger) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnContext:       withConnectionIdentity,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
		ErrorLog:          log.Named("http").StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
}

// ServerTLS is the API's side of mutual TLS: 1.3 only. The handshake proves that a client has the key of its certificate.
// The certificate's issuer doesn't matter: the state lists the keys.
//
// certificate gives the node's own certificate for each handshake, so that a renewed one is used without a restart.
// authority is the cluster's root; it is sent along, because a node that joins knows it by its hash alone. A certificate
// with a chain has its own root.
func ServerTLS(certificate func() (*tls.Certificate, error), authority *x509.Certificate) *tls.Config {
	signing := make(chan struct{}, maxHandshakes)
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		ClientAuth: tls.RequestClientCert,
		// Each connection shows the client's present key. A session that is resumed keeps the old one.
		SessionTicketsDisabled: true,
		NextProtos:             []string{"h2", "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			c, err := certificate()
			if err != nil {
				return nil, fmt.Errorf("getting the node's certificate: %w", err)
			}
			whole := *c
			if signer, ok := c.PrivateKey.(crypto.Signer); ok {
				whole.PrivateKey = &queuedSigner{signer, signing}
			}
			if n := len(c.Certificate); n == 0 || n == 1 && !bytes.Equal(c.Certificate[0], authority.Raw) {
				whole.Certificate = append(c.Certificate[:n:n], authority.Raw)
			}
			return &whole, nil
		},
	}
}

// queuedSigner limits how many TLS handshakes are signed at once. The module signs them, and codes must not wait behind
// the handshakes of strangers.
type queuedSigner struct {
	crypto.Signer
	slots chan struct{}
}

func (s *queuedSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
		return s.Signer.Sign(random, digest, opts)
	case <-time.After(readHeaderTimeout): // as long as a handshake may take
		return nil, errOverloaded
	}
}
