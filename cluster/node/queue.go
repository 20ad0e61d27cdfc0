package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/internal/fairqueue"
	"strongroom.internal/hsm"
)

// ErrOverloaded says that a TPM has no time for a request. Nothing was compared or computed for it.
var ErrOverloaded = errors.New("the TPM has more to do than it can finish in time")

// ModuleQueue shares a TPM's time among all work that a request or a stranger can cause. The node's own work, such as
// log signing and health checks, doesn't queue. It waits for two turns at most.
type ModuleQueue struct {
	turns    fairqueue.Queue
	refusals overloadCounter
}

// NewModuleQueue returns the queue for a TPM, and nil for other modules, which work in parallel.
func NewModuleQueue(m Module) *ModuleQueue {
	if m.Info().Kind != "tpm" {
		return nil
	}
	return &ModuleQueue{}
}

// WorkClass says what a TPM's time is needed for. It decides the share that the work gets while others wait.
type WorkClass uint8

// The classes of work.
const (
	InvalidWork         WorkClass = iota
	SignInWork                    // checking any proof, and sending a code
	MemberHandshakeWork           // from the address of another node
	ChangeWork                    // enrolments, and other changes
	ClientHandshakeWork           // anybody can cause one, because the node signs before the client does
	BulkWork                      // imports and ceremonies
	GuessWork                     // attempts at names with several failures in a row
	LinkWork                      // tokens of links, which anybody can send to a portal
	PeerStrangerWork              // handshakes at the nodes' port, from other addresses
)

// workClasses has the shares. While all classes wait, sign-ins get a third of the time. Against any one other class
// that a client can cause, they get at least three quarters.
var workClasses = [...]fairqueue.Class{
	InvalidWork:         {Name: "invalid", Cost: 12},
	SignInWork:          {Name: "sign-in", Cost: 1, IsUrgent: true},
	MemberHandshakeWork: {Name: "member-handshake", Cost: 1, IsUrgent: true},
	ChangeWork:          {Name: "change", Cost: 3},
	ClientHandshakeWork: {Name: "client-handshake", Cost: 4},
	BulkWork:            {Name: "import", Cost: 9},
	GuessWork:           {Name: "guess", Cost: 10},
	LinkWork:            {Name: "link", Cost: 11},
	PeerStrangerWork:    {Name: "stranger-handshake", Cost: 12},
}

// String returns the name that logs and metrics have.
func (c WorkClass) String() string { return workClasses[c].Name }

// Work says for whom one request uses the module. Its fields can change until its first turn.
//
// Only that first turn can be refused. A refusal between two calls could tell the caller what the first one had found,
// and so be a guess for free.
type Work struct {
	Class  WorkClass
	Client string // its identity; empty for strangers. All clients of a class have the same share
	// Source divides the client's share, for example by gateway. A space separates a wider name from a narrower one.
	Source string

	Deadline   time.Time     // for the first turn; zero: there is none
	MaxBacklog time.Duration // of its class, beyond which it is refused at once; 0: no limit

	hadTurn   atomic.Bool
	holdsTurn atomic.Bool
}

type workKey struct{}

// WithWork makes the module's calls with the context wait in the node's ModuleQueue, if it has one.
func WithWork(ctx context.Context, w *Work) context.Context {
	return context.WithValue(ctx, workKey{}, w)
}

func (w *Work) toRequest() fairqueue.Request {
	wider, narrower, _ := strings.Cut(w.Source, " ")
	return fairqueue.Request{
		Class: workClasses[w.Class], Path: [3]string{w.Client, wider, narrower},
		Deadline: w.Deadline, MaxBacklog: w.MaxBacklog, IsContinuation: w.hadTurn.Load(),
	}
}

// AwaitTurn waits until the TPM has time for the context's Work. Until leave is called, the module's calls for that work
// don't queue again. A context without Work needn't wait. The error is ErrOverloaded, or hsm.ErrBusy if the context
// has ended.
func (q *ModuleQueue) AwaitTurn(ctx context.Context) (leave func(), err error) {
	w, _ := ctx.Value(workKey{}).(*Work)
	if w == nil || w.holdsTurn.Load() {
		return func() {}, nil
	}

	endTurn, err := q.turns.Enter(ctx, w.toRequest())
	if errors.Is(err, fairqueue.ErrBusy) {
		q.refusals.count(w, time.Now())
		return nil, ErrOverloaded
	}
	if err != nil {
		return nil, describeEndedWait(err)
	}

	w.hadTurn.Store(true)
	w.holdsTurn.Store(true)
	return func() {
		w.holdsTurn.Store(false)
		endTurn()
	}, nil
}

// describeEndedWait wraps the error of a context that has ended before its call reached the TPM.
func describeEndedWait(err error) error {
	return fmt.Errorf("waiting for the TPM: %w: %w: %w", hsm.ErrBusy, err, ErrUnavailable)
}

// ExpectedWait estimates how long such work would wait for the TPM now.
func (q *ModuleQueue) ExpectedWait(w *Work) time.Duration { return q.turns.ExpectedWait(w.toRequest()) }
