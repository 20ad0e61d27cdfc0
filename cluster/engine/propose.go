package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/crypto/cryptobyte"

	"strongroom.internal/cluster/internal/peer"
)

const (
	queueLength        = 8192 // proposals that wait; more are turned away as busy
	maxBatchesInFlight = 2    // entries or requests to the leader; commands that arrive meanwhile form the next batch
	// headStart is how long a batch is under way alone. Each batch costs all nodes a write to the disk, so a second one is
	// worth it only if the first is slow, or has left maxBatch commands behind.
	headStart = 20 * time.Millisecond
	busyBatch = 4                     // commands in a batch, from which the leader rests after it
	maxRest   = 10 * time.Millisecond // see pauseAfterBatch
)

var (
	// errNoLeader: another node is the one to ask, or nobody is for now. Propose and Sync try again on it.
	errNoLeader = peer.ErrNoLeader
	errBusy     = fmt.Errorf("%w: too many commands are waiting", ErrNoEffect)
	errStopped  = errors.New("this node is stopped")
)

type proposal struct {
	command   []byte
	forwarded bool                 // it came from another node, and must not go to a third
	taken     atomic.Int32         // 0: queued, 1: on its way, 2: its caller left before
	done      chan proposalOutcome // of capacity 1
}

type proposalOutcome struct {
	result Result
	err    error
}

func (p *proposal) finish(r Result, err error) { p.done <- proposalOutcome{r, err} }

// Propose implements Engine. It tries again while there is no leader, within the context or ProposeTimeout.
func (r *Raft) Propose(ctx context.Context, command []byte) (Result, error) {
	if len(command) > MaxCommand {
		return Result{}, fmt.Errorf("%w: a command of %d bytes, at most %d are allowed", ErrNoEffect, len(command), MaxCommand)
	}
	ctx, cancel := r.withDefaultTimeout(ctx)
	defer cancel()
	for {
		result, err := r.proposeOnce(ctx, command, false)
		if err == nil || !errors.Is(err, errNoLeader) || !r.waitBeforeRetry(ctx) {
			return result, err
		}
	}
}

// withDefaultTimeout adds a deadline to a context that has none.
func (r *Raft) withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, r.cfg.ProposeTimeout)
}

// waitBeforeRetry waits for another leader, or a little, and tells whether to try again. If the last one has been gone for long,
// this node may be cut off, and its callers do better to ask another one.
func (r *Raft) waitBeforeRetry(ctx context.Context) bool {
	l := r.leadership.Load()
	if r.isIsolated() || l.leader == "" && !l.began.IsZero() && time.Since(l.began) > r.cfg.Heartbeat*3/2 {
		return false
	}
	select {
	case <-time.After(r.cfg.Heartbeat / 10):
		return true
	case <-l.ctx.Done():
		return true
	case <-ctx.Done():
	case <-r.stopping:
	}
	return false
}

func (r *Raft) proposeOnce(ctx context.Context, command []byte, forwarded bool) (Result, error) {
	if err := ctx.Err(); err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrNoEffect, err)
	}
	p := &proposal{command: command, forwarded: forwarded, done: make(chan proposalOutcome, 1)}
	if err := r.enqueue(p); err != nil {
		return Result{}, err
	}
	return r.awaitOutcome(ctx, p)
}

// awaitOutcome waits for the outcome of a queued proposal.
func (r *Raft) awaitOutcome(ctx context.Context, p *proposal) (Result, error) {
	var why error
	select {
	case o := <-p.done:
		return o.result, o.err
	case <-ctx.Done():
		why = context.Cause(ctx)
	case <-r.stopping:
		why = errStopped
	}
	if p.taken.CompareAndSwap(0, 2) {
		if errors.Is(why, errDeposed) {
			return Result{}, errNoLeader
		}
		return Result{}, fmt.Errorf("%w: %w", ErrNoEffect, why)
	}
	select { // it may have ended at the same moment
	case o := <-p.done:
		return o.result, o.err
	default:
		return Result{}, fmt.Errorf("%w: %w", ErrUnknown, why)
	}
}

func (r *Raft) enqueue(p *proposal) error {
	if r.life.Err() != nil {
		return fmt.Errorf("%w: %w", ErrNoEffect, errStopped)
	}
	select {
	case r.queue <- p:
		return nil
	default:
		return errBusy
	}
}

// batchProposals makes batches of the queue. An idle node sends a command at once; while a batch is under way, commands
// gather, and the next batch takes all of them: the busier, the larger.
func (r *Raft) batchProposals() {
	slots := make(chan struct{}, maxBatchesInFlight)
	for {
		var first *proposal
		select {
		case first = <-r.queue:
		case <-r.stopping:
			return
		}
		select {
		case slots <- struct{}{}:
		case <-r.stopping:
			return // the caller sees stopping too
		}
		batch := collectBatch(first, r.queue)
		if len(batch) == 0 {
			<-slots
			continue
		}
		began, commands := time.Now(), len(batch)
		alone, done := context.WithTimeout(r.life, headStart)
		r.running.Go(func() {
			defer func() { <-slots; done() }()
			r.commitBatch(batch)
		})
		if len(r.queue) < maxBatch {
			<-alone.Done()
		}
		if r.raft.State() == raft.Leader {
			time.Sleep(pauseAfterBatch(commands, time.Since(began), len(r.queue)))
		}
	}
}

// pauseAfterBatch is how long the leader waits after a batch. Busy callers otherwise form two groups that take turns, and each
// pays for its own entry. To wait as long as the batch took joins the groups, and makes them no slower. With few callers, or a
// long queue, it can't help.
func pauseAfterBatch(commands int, took time.Duration, waiting int) time.Duration {
	if commands < busyBatch || waiting >= maxBatch/4 {
		return 0
	}
	return min(took, maxRest)
}

// collectBatch takes what waits, up to the bounds of a batch, and leaves out what its caller gave up.
func collectBatch(first *proposal, queue <-chan *proposal) []*proposal {
	var batch []*proposal
	size := 0
	for p := first; ; {
		if p.taken.CompareAndSwap(0, 1) {
			batch = append(batch, p)
			size += len(p.command)
		}
		// Another of the largest commands must still fit.
		if len(batch) == maxBatch || size > maxBatchBytes-MaxCommand {
			return batch
		}
		select {
		case p = <-queue:
		default:
			return batch
		}
	}
}

// commitBatch sends a batch to where it is decided, and gives every proposal its outcome.
func (r *Raft) commitBatch(batch []*proposal) {
	if r.raft.State() == raft.Leader {
		if batch = r.dropInvalidCommands(batch); len(batch) > 0 {
			r.commitAsLeader(batch)
		}
		return
	}
	mine := batch[:0]
	for _, p := range batch {
		if p.forwarded {
			p.finish(Result{}, errNoLeader)
		} else {
			mine = append(mine, p)
		}
	}
	if len(mine) > 0 {
		r.forwardToLeader(mine)
	}
}

// dropInvalidCommands drops commands that the other nodes would refuse. After such a command, this leader could commit nothing more.
func (r *Raft) dropInvalidCommands(batch []*proposal) []*proposal {
	now := r.clusterTime().UnixMilli()
	return slices.DeleteFunc(batch, func(p *proposal) bool {
		if p.forwarded { // it was checked when it came
			return false
		}
		err := r.cfg.Machine.Check(p.command, "", now)
		if err != nil {
			p.finish(Result{}, fmt.Errorf("%w: the command is refused: %v", ErrNoEffect, err))
		}
		return err != nil
	})
}

func encodeProposals(batch []*proposal) []byte {
	commands := make([][]byte, len(batch))
	size := 8
	for i, p := range batch {
		commands[i] = p.command
		size += len(p.command) + 4
	}
	return appendBatch(make([]byte, 0, size), commands)
}

// finishProposals gives each proposal its result, or all of them the error.
func finishProposals(batch []*proposal, results []Result, err error) {
	if err == nil && len(results) != len(batch) {
		err = fmt.Errorf("%w: internal error: the state machine returned %d results for %d commands",
			ErrUnknown, len(results), len(batch))
	}
	for i, p := range batch {
		if err != nil {
			p.finish(Result{}, err)
		} else {
			p.finish(results[i], nil)
		}
	}
}

// commitAsLeader makes the batch an entry of Raft's log, on the leader.
func (r *Raft) commitAsLeader(batch []*proposal) {
	r.commitMu.RLock()
	defer r.commitMu.RUnlock()
	f := r.raft.Apply(encodeProposals(batch), r.cfg.rpcTimeout())
	if err := r.awaitFuture(f, 2*r.cfg.ProposeTimeout); err != nil {
		finishProposals(batch, nil, classifyRaftError(err))
		return
	}
	switch answer := f.Response().(type) {
	case []Result:
		finishProposals(batch, answer, nil)
	case error:
		finishProposals(batch, nil, fmt.Errorf("%w: %w", ErrUnknown, answer))
	default:
		finishProposals(batch, nil, fmt.Errorf("%w: internal error: the state machine returned no result", ErrUnknown))
	}
}

// awaitFuture waits for one of Raft's futures, which can stay pending for ever.
func (r *Raft) awaitFuture(f raft.Future, timeout time.Duration) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-time.After(timeout):
		return errors.New("Raft didn't finish the operation in time")
	case <-r.stopping:
		return errStopped
	}
}

// classifyRaftError sorts the errors of raft.Apply into the two classes. Only these three say that an entry was never appended.
// Everything else, an error of the log store too, leaves it open: the entry may be on disk.
func classifyRaftError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errNoLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return errBusy
	}
	return fmt.Errorf("%w: %v", ErrUnknown, err)
}

func (r *Raft) forwardToLeader(batch []*proposal) {
	l := r.leadership.Load()
	if l.leader == "" || r.isSelf(l.leader) {
		finishProposals(batch, nil, errNoLeader)
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, 2*r.cfg.ProposeTimeout)
	defer cancel()
	served, answered := false, l.trackBatch()
	defer func() { answered(served) }()
	body, err := r.peers.Call(ctx, l.leader, peer.KindPropose, encodeProposals(batch))
	if errors.Is(err, errDeposed) && r.awaitNextLeader() {
		err = ErrLeaderReplaced
	}
	if err != nil {
		finishProposals(batch, nil, err)
		return
	}
	outcomes, err := parseOutcomes(body, len(batch))
	if err != nil {
		finishProposals(batch, nil, fmt.Errorf("%w: reading the leader's answer: %v", ErrUnknown, err))
		return
	}
	for i, p := range batch {
		served = served || outcomes[i].err == nil || // or the command is bad
			r.cfg.Machine.Check(p.command, r.cfg.NodeID, r.clusterTime().UnixMilli()) != nil
		p.done <- outcomes[i]
	}
}

// handlePropose decides a batch that another node sent. Each command is checked first: in Raft's log, one that can't be
// decided would stop every node, and again at each start.
func (r *Raft) handlePropose(ctx context.Context, sender string, payload []byte) ([]byte, error) {
	l := r.leadership.Load()
	if !r.isSelf(l.leader) {
		return nil, errNoLeader
	}
	ctx, done := l.bindContext(ctx)
	defer done()
	commands, err := parseBatch(payload)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNoEffect, err)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*r.cfg.ProposeTimeout)
	defer cancel()
	now := r.clusterTime().UnixMilli()
	all := make([]*proposal, len(commands))
	outcomes := make([]proposalOutcome, len(commands))
	for i, c := range commands {
		all[i] = &proposal{command: c, forwarded: true, done: make(chan proposalOutcome, 1)}
		err := r.cfg.Machine.Check(c, sender, now)
		if err != nil {
			r.cfg.Logger.Warn("refused a command that another node sent", "node", sender, "error", err)
			err = fmt.Errorf("%w: the command is refused: %v", ErrNoEffect, err)
		} else {
			err = r.enqueue(all[i])
		}
		if err != nil {
			all[i].finish(Result{}, err)
		}
	}
	for i, p := range all {
		outcomes[i].result, outcomes[i].err = r.awaitOutcome(ctx, p)
	}
	return appendOutcomes(nil, outcomes), nil
}

// The outcomes of a forwarded batch: for each command its status, and then either the uint64 position and the data, or
// the message of the error; data and message are preceded by a uint32 length.
func appendOutcomes(dst []byte, outcomes []proposalOutcome) []byte {
	for _, o := range outcomes {
		dst = append(dst, peer.StatusOf(o.err))
		data := o.result.Data
		if o.err == nil {
			dst = binary.BigEndian.AppendUint64(dst, o.result.Position)
		} else {
			data = []byte(o.err.Error())
		}
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(data)))
		dst = append(dst, data...)
	}
	return dst
}

var errOutcomes = errors.New("the leader's list of results for a batch of commands is malformed")

// parseOutcomes reads the outcomes of n commands.
func parseOutcomes(b []byte, n int) ([]proposalOutcome, error) {
	all := make([]proposalOutcome, n)
	s := cryptobyte.String(b)
	for i := range all {
		var kind byte
		var position uint64
		var size uint32
		var data []byte
		if !s.ReadUint8(&kind) || kind == peer.StatusOK && !s.ReadUint64(&position) || !s.ReadUint32(&size) ||
			!s.ReadBytes(&data, int(size)) {
			return nil, errOutcomes
		}
		if err := peer.StatusError(kind, string(data)); err != nil {
			all[i].err = err
		} else {
			all[i].result = Result{Data: slices.Clip(data), Position: position}
		}
	}
	if !s.Empty() {
		return nil, errOutcomes
	}
	return all, nil
}
