package engine

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// fsm applies Raft's entries to the state. Raft calls its methods from one goroutine, except for Persist.
type fsm struct {
	cfg    *Config
	root   string // of the states
	fatal  func(error)
	eraser *eraser
	states *markedStates

	// Of Raft's goroutine alone.
	ledger  ledger
	group   entryGroup
	applied position
	recent  recentCache
	erased  [][]byte // prefixes, by the batch that is being applied
	changed uint64   // lastChange, with the batch that is being applied

	installed atomic.Bool // a snapshot has just replaced the state, and Raft's log is still the old one

	progress progressCounter // the index up to which views contain everything that has effects
	logged   progressCounter // the number of entries of the key-usage log
	time     atomic.Int64    // of its last entry, in Unix milliseconds

	// lastChange is progress without the quiet commands at its end: see Applied.IsQuiet.
	lastChange atomic.Uint64

	mu          sync.Mutex // guards what follows
	st          *stateDB
	configIndex uint64
	config      raft.Configuration // the newest that is committed
	incoming    map[string]string  // verified snapshots that wait to be installed: id to directory
	halted      error
	closed      bool
}

// openFSM opens the current state, or makes an empty one when there is none.
func openFSM(cfg *Config, root string, fatal func(error)) (*fsm, error) {
	dir, err := currentStateDir(root)
	if err != nil {
		return nil, err
	}
	create := dir == ""
	if create {
		if dir, err = nextStateDir(root); err != nil {
			return nil, err
		}
	}
	if err := removeOrphanStateDirs(root, dir); err != nil {
		return nil, err
	}
	f := &fsm{cfg: cfg, root: root, fatal: fatal, eraser: &eraser{}, states: newMarkedStates(cfg), incoming: map[string]string{}}
	if f.st, err = openState(cfg, dir, create, fatal); err != nil {
		return nil, err
	}
	if create {
		if err := setCurrentStateDir(root, dir); err != nil {
			return nil, errors.Join(err, f.st.release())
		}
	}
	if err := f.loadMeta(f.st); err != nil {
		return nil, errors.Join(err, f.st.release())
	}
	return f, nil
}

func (f *fsm) loadMeta(st *stateDB) error {
	m, err := readMeta(st.db)
	if err != nil {
		return fmt.Errorf("reading the state in %s: %w", st.dir, err)
	}
	if who := f.states.signers; who != nil {
		if err := who.Fits(&stateReader{src: st.db}); err != nil {
			return err
		}
	}
	f.ledger, f.applied, f.changed = m.ledger, m.at, m.at.index
	f.recent.clear()
	if m.erase > m.erased {
		f.eraser.resumeErasure(m.erase)
	}
	f.mu.Lock()
	f.configIndex, f.config = m.configIndex, m.config
	f.mu.Unlock()
	f.progress.advance(m.at.index)
	f.lastChange.Store(f.changed)
	f.logged.advance(uint64(m.ledger.nextIndex()))
	f.time.Store(m.ledger.time)
	return nil
}

// acquireState returns the state, held for the caller, who releases it, or errStopped.
func (f *fsm) acquireState() (*stateDB, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.st.acquire() {
		return nil, errStopped
	}
	return f.st, nil
}

// appliedConfiguration returns the newest committed configuration that was applied, and its index.
func (f *fsm) appliedConfiguration() (uint64, raft.Configuration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.configIndex, f.config
}

// halt stops the state for good. Whatever waits for an outcome learns that it is unknown.
func (f *fsm) halt(err error) error {
	f.mu.Lock()
	if f.halted == nil {
		f.halted = err
	}
	f.mu.Unlock()
	f.fatal(err)
	return err
}

func (f *fsm) haltError() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.halted
}

// ApplyBatch applies entries and keeps their writes, their log entries and the new position in one atomic step. It
// answers []Result for a batch of commands, or an error, after which nothing more is applied.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	answers := make([]any, len(logs))
	err := f.haltError()
	for from := 0; from < len(logs) && err == nil; {
		to := len(logs)
		if i := slices.IndexFunc(logs[from:], isMark); i >= 0 {
			to = from + i + 1
		}
		err = f.applyAndCommit(logs[from:to], answers[from:to])
		if last := logs[to-1]; err == nil && isMark(last) && last.Index == f.applied.index {
			f.states.captureState(f.st)
		}
		from = to
	}
	if err != nil {
		for i := range answers {
			answers[i] = err
		}
	}
	return answers
}

func (f *fsm) applyAndCommit(logs []*raft.Log, answers []any) error {
	db := f.st.db // replaced by this goroutine only
	b := db.NewIndexedBatch()
	defer b.Close()
	at := f.applied
	var config *raft.Configuration
	var configIndex uint64
	for i, l := range logs {
		if l.Index <= f.applied.index {
			answers[i] = fmt.Errorf("Raft entry %d was applied before, so it is skipped", l.Index)
			continue
		}
		switch l.Type {
		case raft.LogCommand:
			results, err := f.applyEntry(b, l)
			if err != nil {
				return f.halt(fmt.Errorf("applying entry %d: %w", l.Index, err))
			}
			answers[i] = results
		case raft.LogConfiguration:
			c := raft.DecodeConfiguration(l.Data)
			config, configIndex, f.changed = &c, l.Index, l.Index
			if err := b.Set(keyConfig, append(binary.BigEndian.AppendUint64(nil, l.Index), l.Data...), nil); err != nil {
				return f.halt(err)
			}
		default:
			return f.halt(fmt.Errorf("entry %d has a type that isn't known: %v", l.Index, l.Type))
		}
		at = position{l.Index, l.Term}
	}
	if at == f.applied {
		return nil
	}
	edge, record := f.ledger.encode()
	err := errors.Join(f.group.flush(b), b.Set(keyPosition, at.encode(), nil), b.Set(keyTree, edge, nil), b.Set(keyLog, record, nil))
	if len(f.erased) > 0 {
		err = errors.Join(err, b.Set(keyErase, at.encode(), nil))
	}
	if err == nil {
		// It waits for the disk only when several flushes are behind: a disk that hangs ends the node here too.
		done := make(chan error, 1)
		hung := time.AfterFunc(f.cfg.StoreDeadline, func() {
			if err := awaitDiskWrite(done, 3*f.cfg.StoreDeadline); errors.Is(err, errDiskHangs) {
				f.fatal(fmt.Errorf("writing the state to the disk: %w", err))
			}
		})
		// NoSync is safe: Raft's log is the durable copy. After a crash, these entries are applied again.
		err = b.Commit(pebble.NoSync)
		done <- err
		hung.Stop()
	}
	if err != nil {
		return f.halt(fmt.Errorf("writing Raft entry %d to the state on disk: %w", at.index, err))
	}
	f.applied = at
	f.installed.Store(false)
	if len(f.erased) > 0 {
		f.eraser.scheduleErasure(at.index, f.erased)
		f.erased = nil
	}
	if config != nil {
		f.mu.Lock()
		f.configIndex, f.config = configIndex, *config
		f.mu.Unlock()
	}
	f.progress.advance(at.index)
	f.lastChange.Store(f.changed)
	f.logged.advance(uint64(f.ledger.nextIndex()))
	f.time.Store(f.ledger.time)
	if listener, is := f.cfg.Machine.(commitListener); is {
		listener.AfterCommit()
	}
	return nil
}

// commitListener is a Machine that wants to know when views contain all that it has applied. The call comes from the goroutine that
// calls Apply, and must not block.
type commitListener interface {
	AfterCommit()
}

func (f *fsm) applyEntry(b *pebble.Batch, l *raft.Log) ([]Result, error) {
	if isPadding(l.Data) || isMark(l) {
		f.changed = l.Index
		return nil, nil
	}
	// Raft's log cache shares l.Data: the machine gets a copy.
	commands, err := parseBatch(bytes.Clone(l.Data))
	if err != nil {
		return nil, err
	}
	t := &stateTx{stateReader: stateReader{src: b}, b: b, recent: &f.recent, ledger: &f.ledger}
	keep := func(index int64, entry []byte) error { return f.group.add(b, index, entry) }
	results := make([]Result, len(commands))
	for i, c := range commands {
		f.ledger.beginCommand()
		a, err := f.cfg.Machine.Apply(t, c)
		if err != nil {
			return nil, fmt.Errorf("applying command %d: %w", i, err)
		}
		first, err := f.ledger.appendEntries(&a, keep)
		if err != nil {
			return nil, fmt.Errorf("applying command %d: %w", i, err)
		}
		results[i].Position = l.Index
		if a.Finish != nil {
			results[i].Data = a.Finish(first)
		}
		if t.err != nil {
			return nil, t.err
		}
		if !a.IsQuiet {
			f.changed = l.Index
		}
		f.erased = append(f.erased, a.Erases...)
		f.ledger.endCommand()
	}
	return results, nil
}

// Apply is there for raft.FSM; Raft calls ApplyBatch.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// Restore installs the verified snapshot whose id the reader gives.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	id, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	f.mu.Lock()
	dir, ok := f.incoming[string(id)]
	delete(f.incoming, string(id))
	f.mu.Unlock()
	if !ok {
		return fmt.Errorf("installing snapshot %q: this node hasn't received it", id)
	}
	return f.installSnapshot(dir)
}

func (f *fsm) installSnapshot(dir string) error {
	st, err := openState(f.cfg, dir, false, f.fatal)
	if err != nil {
		return err
	}
	m, err := readMeta(st.db)
	if err == nil && m.at.index < f.applied.index {
		err = fmt.Errorf("can't install a snapshot that ends at entry %d: this node has already applied entry %d",
			m.at.index, f.applied.index)
	}
	if err != nil {
		st.removeWhenUnused()
		return errors.Join(err, st.release())
	}
	if err := setCurrentStateDir(f.root, dir); err != nil {
		// Which of the two a restart finds isn't known: go no further on either.
		return f.halt(fmt.Errorf("making an installed snapshot the current state: %w", err))
	}
	f.mu.Lock()
	old := f.st
	f.st = st
	f.mu.Unlock()
	f.installed.Store(true)
	if err := f.loadMeta(st); err != nil {
		return f.halt(err)
	}
	f.states.releaseBefore(^uint64(0))
	old.removeWhenUnused()
	return old.release()
}

// checkTruncation refuses to truncate Raft's log if that would remove an applied entry. Applied entries are committed, and no
// honest leader replaces them. After a snapshot was installed, Raft empties the whole log, once.
func (f *fsm) checkTruncation(from uint64) error {
	applied := f.progress.load()
	if from > applied || f.installed.Swap(false) {
		return nil
	}
	return fmt.Errorf("another node replaces entries from %d on, and this node has applied all up to %d. "+
		`If the other nodes were rolled back, keep this disk, and see "After a snapshot rollback" in backup.md. `+
		"Otherwise, that node breaks the rules of Raft. The logs of the nodes say which node was the last leader; "+
		"remove that node before you start this node again", from, applied)
}

// close flushes the state, so that the next start has nothing to replay, and closes it.
func (f *fsm) close(flush bool) error {
	f.mu.Lock()
	st, halted, closed := f.st, f.halted, f.closed
	f.closed = true
	f.mu.Unlock()
	if closed {
		return nil
	}
	f.states.close()
	var err error
	if flush && halted == nil {
		err = st.db.Flush()
	}
	return errors.Join(err, st.release())
}

// progressCounter is a number that grows and can be waited for.
type progressCounter struct {
	mu     sync.Mutex // guards what follows
	at     uint64
	wakeAt uint64        // the lowest number that is waited for
	grown  chan struct{} // closed when at reaches wakeAt; nil while nobody waits
}

func (p *progressCounter) advance(to uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to <= p.at {
		return
	}
	p.at = to
	if p.grown != nil && to >= p.wakeAt {
		close(p.grown)
		p.grown = nil
	}
}

func (p *progressCounter) load() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at
}

// waitFor returns nil when the number is at least to; stop ends the wait too, with errStopped.
func (p *progressCounter) waitFor(ctx context.Context, stop <-chan struct{}, to uint64) error {
	for {
		p.mu.Lock()
		if p.at >= to {
			p.mu.Unlock()
			return nil
		}
		if p.grown == nil {
			p.grown, p.wakeAt = make(chan struct{}), to
		}
		p.wakeAt = min(p.wakeAt, to)
		grown := p.grown
		p.mu.Unlock()
		select {
		case <-grown:
		case <-ctx.Done():
			return ctx.Err()
		case <-stop:
			return errStopped
		}
	}
}
