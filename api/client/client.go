// Package client is the Go client of Strongroom's API, for front-ends and for operators.
//
// A [Client] knows the nodes of one cluster, and uses one that answers. Each call has one Idempotency-Key. If a node
// doesn't answer, the client repeats the call on other nodes until the context ends, but only if a repetition can't
// have a second effect. While codes queue for a node's TPM, the client prefers a node that is less busy.
// If the TPMs refuse a sign-in, it asks each node only once. If an address keeps answering that it is unavailable, the client
// connects to it again, so that a load balancer can choose another node.
//
// A call returns an answer or an error. A *[Problem] is the decision of a node. [ErrUnavailable] means that nothing was
// done. [ErrUnknownOutcome] means that it may have been done: call again with the same key (see [WithIdempotencyKey]),
// and never tell the person that the code was wrong.
//
// Name each account by your user's id, which never changes. Let a user in only with the Permit of an answer, and call
// [Client.CheckPermit] for each of their requests. Keep the Mark with the user, and Remembered in a cookie.
//
// The package logs nothing. Codes, URIs and tokens have a type that doesn't print.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/api/patience"
	"strongroom.internal/api/wire"
)

// Problem is an RFC 9457 problem that a node answered with. [wire.ProblemName] finds its name in an error.
type Problem = wire.Problem

// Secret is text that doesn't print: a code, an otpauth URI, a recovery key.
type Secret = wire.Secret

var (
	// ErrUnavailable: no node could do it before the context ended or the attempts were used up. Nothing was done.
	ErrUnavailable = errors.New("no node is available, nothing was done")
	// ErrUnknownOutcome: it may have been done. Repeat it with the same Idempotency-Key to find out.
	ErrUnknownOutcome = errors.New("the outcome is unknown (the request may have taken effect)")
	// ErrOverloaded comes with one of those two if a node's TPM had no time for the call. Tell the user that the service is
	// busy. Don't repeat a sign-in by yourself, because that would add to the load.
	ErrOverloaded = errors.New("the cluster's TPMs are overloaded")
)

// Config configures a Client. It needs Nodes and TLS, or Agent.
type Config struct {
	// Agent sends all calls to an agent on this machine, which has the key. It offers only what front-ends need.
	Agent *Agent
	// Nodes are the nodes' API addresses, host:port, best first.
	Nodes []string
	// TLS has the client's certificate, and the cluster's authority as RootCAs. Operators get their certificate from NewSession.
	// The client always sets MinVersion to TLS 1.3. If the RootCAs are those of a Folder, it reads authority.pem again when that changes.
	TLS *tls.Config
	// Timeout bounds a call whose context has no deadline; 0: 10 s, or 20 s with Agent.
	Timeout time.Duration
	// AttemptTimeout bounds one attempt on one node, so that a node that hangs leaves time for another; 0: 3 s. An attempt that
	// waits for a receipt has 3 s more, and an enrolment 7 s. If a node doesn't answer pings, the client tries the next
	// one within half of AttemptTimeout.
	AttemptTimeout time.Duration
	// HTTP1 uses a pool of HTTP/1.1 connections instead of one HTTP/2 connection a node: about a quarter less
	// processor time for a busy front-end, at a connection for each concurrent request. It has no pings.
	HTTP1 bool
	// KnownAccountsOnly has a name without an account answered with the problem not-found. Without it, a suspension, a
	// password change and a first credential create the account. Set it in a tool whose users type names.
	KnownAccountsOnly bool
}

// Validate reports everything that is wrong.
func (c Config) Validate() error {
	var errs []error
	switch {
	case c.Agent == nil:
		errs = c.validateNodes()
	case len(c.Nodes) > 0 || c.TLS != nil:
		errs = append(errs, errors.New("agent: can't be combined with nodes or TLS"))
	default:
		errs = append(errs, c.Agent.validate())
	}

	if c.Timeout < 0 || c.AttemptTimeout < 0 {
		errs = append(errs, errors.New("timeouts: must not be negative"))
	}
	return errors.Join(errs...)
}

func (c Config) validateNodes() (errs []error) {
	if len(c.Nodes) == 0 {
		errs = append(errs, errors.New("nodes: at least one is required"))
	}
	for _, n := range c.Nodes {
		u, err := url.Parse("https://" + n)
		if err != nil || u.Host != n || u.Port() == "" || strings.HasPrefix(n, ":") {
			errs = append(errs, fmt.Errorf("nodes: %q must be host:port", n))
		}
	}
	if c.TLS == nil {
		errs = append(errs, errors.New("TLS: is required"))
	}
	return errs
}

// Client calls one cluster. It is safe for concurrent use.
type Client struct {
	nodes          nodePool
	timeout        time.Duration
	attemptTimeout time.Duration
	config         Config
	replaceKey     atomic.Pointer[keyReplacer] // nil: a refused key stays

	tlsMu  sync.Mutex  // guards what follows
	tls    *tls.Config // of new connections
	roots  rootFile
	routes map[string]*route // by address

	clock clusterClock
}

// New makes a client. It does not connect.
func New(c Config) (*Client, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("making a client: %w", err)
	}

	if c.Agent != nil { // it takes the place of the only node
		c.Agent, c.Nodes, c.TLS = new(*c.Agent), []string{c.Agent.host()}, &tls.Config{}
		c.Timeout = cmp.Or(c.Timeout, agentTimeout)
		c.AttemptTimeout = cmp.Or(c.AttemptTimeout, c.Timeout)
	}

	config := c.TLS.Clone()
	config.MinVersion = tls.VersionTLS13
	client := &Client{
		timeout: cmp.Or(c.Timeout, patience.Call), attemptTimeout: cmp.Or(c.AttemptTimeout, patience.Try), config: c,
	}
	client.config.TLS, client.config.Nodes = config.Clone(), slices.Clone(c.Nodes)
	client.tls, client.roots = config, findRootFile(config.RootCAs)
	client.routes = make(map[string]*route, len(c.Nodes))
	for _, address := range c.Nodes {
		client.routes[address] = &route{}
	}
	client.nodes.init(c.Nodes)
	return client, nil
}

// hangTimeout is the part of an attempt after which a node that sends nothing counts as hanging.
func (c *Client) hangTimeout() time.Duration {
	return c.attemptTimeout / (patience.Try / patience.Connection)
}

type keyContext struct{}

// WithIdempotencyKey sets the key of the calls made with the context, 1 to 128 visible ASCII characters. Without it
// each call draws a key of its own. Use it to repeat a call whose outcome was unknown, also from another process.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, keyContext{}, key)
}

type stepUpContext struct{}

// WithStepUp sends the user's permit with the changes that are made with the context. After the problem step-up, get a
// fresh one from a sign-in with the purpose change. The id of such a sign-in works too, once it is finished.
func WithStepUp(ctx context.Context, signIn string) context.Context {
	return context.WithValue(ctx, stepUpContext{}, signIn)
}

type tenantContext struct{}

// WithTenant names the tenant of the accounts that calls with the context are about. Only operators and officers need it.
func WithTenant(ctx context.Context, tenant string) context.Context {
	return context.WithValue(ctx, tenantContext{}, tenant)
}

type onBehalfOfContext struct{}

// WithOnBehalfOf names the account of the person at the help desk. The log entries of a help desk's calls with the context have
// that account's pseudonym.
func WithOnBehalfOf(ctx context.Context, account string) context.Context {
	return context.WithValue(ctx, onBehalfOfContext{}, account)
}

type serviceContext struct{}

// WithService names what somebody signs in to, for verifications without a sign-in. The log and the help desk see it.
func WithService(ctx context.Context, service string) context.Context {
	return context.WithValue(ctx, serviceContext{}, service)
}

type addressContext struct{}

// WithAddress gives the person's IP address, for tokens and for verifications without a sign-in. The log gets its country
// if the policy has log_countries. Any other text is left out.
func WithAddress(ctx context.Context, address string) context.Context {
	return context.WithValue(ctx, addressContext{}, normalizeAddress(address))
}

type browserContext struct{}

// WithBrowser names the user's browser, for verifications without a sign-in. The account's history shows it.
func WithBrowser(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, browserContext{}, name)
}

type sourceContext struct{}

// WithSource names where the calls with the context come from, such as a gateway or a user's address. A busy TPM divides
// the client's share of its time equally among its sources, so that one of them can't keep the others out. See
// [wire.SourceHeader].
func WithSource(ctx context.Context, source string) context.Context {
	return context.WithValue(ctx, sourceContext{}, source)
}

type oneRoundContext struct{}

// WithOneRound makes all calls with the context ask each node only once if the TPMs are overloaded, as verifications do
// anyway. It is for a program that opens a new connection for each sign-in, because a TPM can refuse that too.
func WithOneRound(ctx context.Context) context.Context {
	return context.WithValue(ctx, oneRoundContext{}, true)
}

type passwordVerifiedContext struct{}

// WithPasswordVerified states that the user has entered the correct password before a verification. After several
// different wrong codes, the cluster then warns the owner. Don't use it where a stranger can get as far as the code.
func WithPasswordVerified(ctx context.Context) context.Context {
	return context.WithValue(ctx, passwordVerifiedContext{}, true)
}

type withoutOwnerContext struct{}

// WithoutOwner says that support deletes an account, or turns its two-factor off, without a proof of its owner. That
// begins a wait, in which the owner can stop it.
func WithoutOwner(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutOwnerContext{}, true)
}

type evenIfSuspendedContext struct{}

// EvenIfSuspended lets a deletion remove a suspended account. Its suspension ends with it.
func EvenIfSuspended(ctx context.Context) context.Context {
	return context.WithValue(ctx, evenIfSuspendedContext{}, true)
}

// LogResource reads a file of a tree of the log, named as C2SP tlog-tiles does: "checkpoint", "tile/0/x001/067",
// "tile/entries/000.p/12".
func (c *Client) LogResource(ctx context.Context, tree, path string) ([]byte, error) {
	return askText(ctx, c, http.MethodGet, "/v1/log/{tree}/"+path, nil, tree)
}
