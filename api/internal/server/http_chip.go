package server

import (
	"context"
	"crypto"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api/internal/limit"
	"strongroom.internal/api/patience"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

const (
	// An account with suspectFailures wrong codes in a row has its attempts queued as guesses. One typo isn't enough for
	// that. Guesses still get a share of the TPM's time. Otherwise a stranger's would lock the owner out.
	suspectFailures = 2

	// repeatsSource is the lane of a client's requests that were answered before. Their codes are spent, so they are
	// never refused, and don't wait behind a flood of new ones. No header can name it, because it has a control character.
	repeatsSource = "\nrepeats"

	// maxSource bounds the header Request-Source, in bytes.
	maxSource = 128

	// moduleWaitStep is what Module-Wait is rounded down to, so that clients don't change nodes for less.
	moduleWaitStep = 100 * time.Millisecond
)

// workClass returns the class in which an operation's requests wait for a TPM, unless its function chooses another.
func (o operation) workClass() node.WorkClass {
	if o.allowed&verifier != 0 {
		return node.SignInWork
	}
	return node.ChangeWork
}

// describeWork says for whom a request uses the module, and how long it may wait for that.
func describeWork(e *exchange, r *http.Request) *node.Work {
	w := &node.Work{
		Class: e.operation.workClass(), Client: e.caller.Identity,
		Deadline: e.arrived.Add(patience.Wait), MaxBacklog: patience.Backlog,
	}
	if e.identified {
		w.Source = readSource(r.Header)
	}
	if w.Class == node.ChangeWork && patience.MakesSeed(r.URL.Path, e.body) {
		w.Deadline, w.MaxBacklog = e.arrived.Add(patience.SeedWait), patience.SeedWait
	}
	return w
}

// readSource returns the header Request-Source. It ignores a malformed one, which must not keep anybody from signing in.
func readSource(h http.Header) string {
	source := h.Get(wire.SourceHeader)
	isUnprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if len(source) > maxSource || strings.ContainsFunc(source, isUnprintable) {
		return ""
	}
	return source
}

// setWorkClass moves a request to another class of the TPM's queue. Call it before the request uses the module.
func setWorkClass(ctx context.Context, class node.WorkClass) {
	if w := exchangeFromContext(ctx).work; w != nil {
		w.Class = class
	}
}

// isSuspect reports whether attempts at a name wait as guesses. That doesn't depend on whether the name has an account.
// Otherwise, the waiting time would reveal which names exist.
func isSuspect(state *account.State) bool { return state != nil && state.Failures >= suspectFailures }

// awaitAttemptsTurn is the attempt.Attempt.AwaitTurn of a request at a node with a TPM.
func (a *API) awaitAttemptsTurn(ctx context.Context, state *account.State, isRepeat bool) (leave func(), err error) {
	w := exchangeFromContext(ctx).work
	if isRepeat {
		w.Source, w.Deadline, w.MaxBacklog = repeatsSource, time.Time{}, 0
		return func() {}, nil // most repeats need nothing of the TPM, and the others queue when they do
	}

	if isSuspect(state) && w.Class != node.LinkWork {
		w.Class, w.MaxBacklog = node.GuessWork, patience.GuessBacklog
	}
	return a.node.Queue.AwaitTurn(ctx)
}

// reportModuleWait sets the header Module-Wait to the time that the client's next code would wait for this node's TPM,
// in milliseconds. If it is long, the client can ask another node.
func (a *API) reportModuleWait(e *exchange) {
	if e.work == nil {
		return
	}
	next := &node.Work{Class: node.SignInWork, Client: e.work.Client, Source: e.work.Source}
	wait := a.node.Queue.ExpectedWait(next).Truncate(moduleWaitStep)
	e.header.Set("Module-Wait", strconv.FormatInt(wait.Milliseconds(), 10))
}

// withQueuedHandshakes returns a TLS configuration whose handshakes wait in the TPM's queue, if the node has one.
func (a *API) withQueuedHandshakes(config *tls.Config) *tls.Config {
	if a.node.Queue == nil || config.GetCertificate == nil {
		return config
	}

	queued := config.Clone()
	queued.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		w := &node.Work{
			Class: node.ClientHandshakeWork, Deadline: time.Now().Add(patience.HandshakeWait), MaxBacklog: patience.HandshakeBacklog,
		}
		c, err := config.GetCertificate(hello)
		if c == nil {
			return nil, err
		}

		own := *c
		if key, ok := c.PrivateKey.(crypto.Signer); ok {
			conn := hello.Conn.(*limit.Conn)
			own.PrivateKey = excusingSigner{a.node.Queue.QueueHandshake(conn.Conn, key, w), conn}
		}
		return &own, err
	}
	return queued
}

// excusingSigner marks a connection whose handshake got no signature. Its client is not at fault, so it isn't counted
// among those with a wrong certificate.
type excusingSigner struct {
	crypto.Signer
	conn *limit.Conn
}

func (s excusingSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	signature, err := s.Signer.Sign(random, digest, opts)
	if errors.Is(err, node.ErrOverloaded) || errors.Is(err, io.EOF) {
		s.conn.Excuse()
	}
	return signature, err
}
