package pairing

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Server is the side of a waiting node. It decides who may ask, and runs one handler at a time.
type Server struct {
	// Claim is the node's code. KeepClaim stores it before an operator learns that the node is theirs.
	Claim     Claim
	KeepClaim func(Claim) error
	Now       func() time.Time

	mux     http.ServeMux
	working sync.Mutex // held by a handler

	mu      sync.Mutex // guards Claim and signers
	signers []machine.Operator
}

// SetSigners names the operators who may read and sign the node's order.
func (s *Server) SetSigners(operators []machine.Operator) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.signers = operators
}

// HasExpired reports whether nobody can pair the node any more.
func (s *Server) HasExpired() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Claim.HasExpired(s.Now())
}

// Exclusively runs work while no handler runs.
func (s *Server) Exclusively(work func() error) error {
	s.working.Lock()
	defer s.working.Unlock()
	return work()
}

// Handle adds a route. The handler has no context of its request: work that has begun is finished, also if the operator is gone.
func Handle[In, Out any](s *Server, r Route[In, Out], handle func(In) (Out, error)) {
	serveRoute(s, r, func(operator []byte, in In) (out Out, err error) {
		if err := s.authorize(operator, r.isForSigners); err != nil {
			return out, err
		}
		s.working.Lock()
		defer s.working.Unlock()
		return handle(in)
	})
}

// serveRoute authenticates the operator, and decodes their request.
func serveRoute[In, Out any](s *Server, r Route[In, Out], handle func(operator []byte, in In) (Out, error)) {
	answer := func(request *http.Request) (out Out, err error) {
		if request.TLS == nil || len(request.TLS.PeerCertificates) == 0 {
			return out, errors.New("only an operator can pair a node")
		}
		operator, err := node.SessionSigner(request.TLS.PeerCertificates[0], s.Now())
		if errors.Is(err, node.ErrSessionTooLong) || errors.Is(err, node.ErrSessionEnded) {
			return out, fmt.Errorf("either the node's clock says %s, which doesn't match this machine's, "+
				"or this command has run for 12 hours. `timedatectl` shows whether a clock is synchronised",
				s.Now().UTC().Format(time.RFC3339))
		}
		if err != nil {
			return out, err
		}
		body, err := io.ReadAll(request.Body)
		if err != nil {
			return out, err
		}
		var in In
		if err := machine.Decode(body, &in); err != nil {
			return out, fmt.Errorf("reading the request: %w; install the same release on the node and on this machine", err)
		}
		return handle(operator, in)
	}
	s.mux.HandleFunc("POST "+r.path(), func(w http.ResponseWriter, request *http.Request) {
		out, err := answer(request)
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		w.Header().Set("Content-Type", "application/cbor")
		_, _ = w.Write(machine.Encode(out)) // the operator asks again
	})
}

func (s *Server) authorize(operator []byte, isForSigners bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Claim.Operator != nil && bytes.Equal(operator, s.Claim.Operator) {
		return nil
	}
	if !isForSigners {
		return errors.New("this key hasn't paired the node: only the operator who first used the pairing code can do this")
	}
	for _, signer := range s.signers {
		if bytes.Equal(operator, signer.Key) {
			return nil
		}
	}
	return fmt.Errorf("the node has nothing to sign for the key %s, because it has no current request that lists "+
		"that key as a signer. Ask for the newest code of the cluster, and check that your key is among its operators",
		machine.Operator{Key: operator}.Fingerprint())
}

func (s *Server) handleClaim(operator []byte, secret Secret) (None, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, err := s.Claim.Use(secret, operator, s.Now())
	if err == nil && s.Claim.Operator == nil {
		err = s.KeepClaim(next)
	}
	if err == nil {
		s.Claim = next
	}
	return None{}, err
}

// maxMessage bounds a request or an answer, in bytes.
const maxMessage = 2*BackupPartSize + revocation.MaxListSize

// Serve answers until ctx ends, and closes the socket. The certificate has the node's identity key, and no authority.
func (s *Server) Serve(ctx context.Context, socket *net.TCPListener, certificate *tls.Certificate) error {
	serveRoute(s, claim, s.handleClaim)
	secure := api.ServerTLS(func() (*tls.Certificate, error) { return certificate, nil }, certificate.Leaf)
	secure.NextProtos = []string{"http/1.1"}
	limits := httpserver.ConnectorLimits()
	limits.BodyBytes, limits.Connections, limits.Parked = maxMessage, 64, 0
	limits.AnswerTime = 24 * time.Hour // a restore of a large backup
	server := httpserver.Server{Handler: &s.mux, Limits: limits, TLS: secure}
	return server.Serve(ctx, socket)
}
