// Package api is the server of the HTTP API: JSON over HTTP/2 with mutual TLS. It isn't meant for import: front-ends use
// api/client and api/wire, and README.md shows how.
//
// The code is in internal/server. This package has the names that other programs of Strongroom call, and the OpenAPI files.
package api

//go:generate go test -run TestGenerated ./internal/server -update

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	_ "embed"
	"net"
	"net/http"

	"strongroom.internal/api/internal/server"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var (
	//go:embed openapi.json
	fullSpecification []byte
	//go:embed openapi-front-end.json
	frontEndSpecification []byte
)

// Fields has the documentation of every field of package wire, as a JSON object with names such as "Policy.browser_days".
var Fields = server.Fields

// Config is what an API is made of. Node and TrustDomain are required.
type Config server.Config

// API is the handler of every route. It is safe for concurrent use.
type API struct{ handler *server.API }

// New makes the handler. It does no I/O.
func New(c Config) (*API, error) {
	specifications := server.Specifications{Full: fullSpecification, FrontEnd: frontEndSpecification}
	handler, err := server.New(server.Config(c), specifications)
	if err != nil {
		return nil, err
	}
	return &API{handler}, nil
}

// ServeHTTP answers a request of the API.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.handler.ServeHTTP(w, r) }

// Metrics returns the handler of the metrics, which asks for no certificate.
func (a *API) Metrics() http.Handler { return a.handler.Metrics() }

// Public returns the handler of the public listener, which serves the log's checkpoints and tiles.
func (a *API) Public() http.Handler { return a.handler.Public() }

// Local returns a handler for root on the node's machine, who may read the status without a certificate.
func (a *API) Local() http.Handler { return a.handler.Local() }

// Troubles lists what needs an operator, as this node sees it.
func (a *API) Troubles(ctx context.Context) ([]wire.Trouble, error) { return a.handler.Troubles(ctx) }

// SetMachineFaults replaces the faults of the node's machine, which it reports as troubles.
func (a *API) SetMachineFaults(faults []string) { a.handler.SetMachineFaults(faults) }

// Close ends the streams.
func (a *API) Close() { a.handler.Close() }

// Server runs an API on its listeners. Only Public may be nil.
type Server struct {
	API      *API
	TLS      *tls.Config  // of ServerTLS
	Listener net.Listener // TCP; Run adds TLS
	Public   net.Listener // for API.Public, without TLS
}

// Run serves until ctx ends, lets the requests that are under way finish, and closes the listeners.
func (s *Server) Run(ctx context.Context) error {
	return (&server.Server{API: s.API.handler, TLS: s.TLS, Listener: s.Listener, Public: s.Public}).Run(ctx)
}

// ServerTLS returns the API's side of mutual TLS. It calls certificate for each handshake.
func ServerTLS(certificate func() (*tls.Certificate, error), authority *x509.Certificate) *tls.Config {
	return server.ServerTLS(certificate, authority)
}

// LimitListener accepts at most n connections at a time.
func LimitListener(l net.Listener, n int) net.Listener { return server.LimitListener(l, n) }

// CallerFromIdentity parses a SPIFFE ID of the trust domain td.
func CallerFromIdentity(td, uri string) (node.Caller, error) {
	return server.CallerFromIdentity(td, uri)
}

// NoticeBody encodes a notice for its webhook.
func NoticeBody(n node.Notice) ([]byte, error) { return server.NoticeBody(n) }

// Policy converts a policy to the form that the cluster stores.
func Policy(w *wire.Policy) (*account.Policy, error) { return server.Policy(w) }

// IsStepUpSetting reports whether a setting of a policy is one of the two that only release 1.11 needs.
func IsStepUpSetting(name string) bool { return server.IsStepUpSetting(name) }

// CheckStepUpSetting refuses the attempt to turn a safeguard of step-ups off. It takes any setting of a policy.
func CheckStepUpSetting(name string, isOff bool) error { return server.CheckStepUpSetting(name, isOff) }

// FindRuleExemption names those of some clients that may skip a rule of a tenant. It takes SPIFFE IDs, and returns nil
// if there is no such client.
func FindRuleExemption(tenant string, policy account.AccessPolicy, clients []string, level uint32) *wire.RuleExemption {
	return server.FindRuleExemption(tenant, policy, clients, level)
}

// CheckPolicySize returns an error if a policy doesn't fit into a request.
func CheckPolicySize(w *wire.Policy) error { return server.CheckPolicySize(w) }

// Roster checks operators and their keys, and converts them to the form that the cluster stores.
func Roster(r *wire.Roster) (*machine.Roster, error) { return server.Roster(r) }

// WireRoster is the reverse of Roster.
func WireRoster(r *machine.Roster) wire.Roster { return server.WireRoster(r) }

// ValidateJoinRequest reports what is wrong with a node's request to join.
func ValidateJoinRequest(r *wire.JoinRequest) error { return server.ValidateJoinRequest(r) }

// JoinMember returns the node that asks to join, as the cluster will store it.
func JoinMember(r *wire.JoinRequest) machine.Member { return server.JoinMember(r) }

// WireJoinRequest converts a node's request to join to the form that the client sends.
func WireJoinRequest(r node.JoinRequest) wire.JoinRequest { return server.WireJoinRequest(r) }

// JoinResponse converts the answer that a joining node got from the client.
func JoinResponse(w *wire.Admission) node.JoinResponse { return server.JoinResponse(w) }
