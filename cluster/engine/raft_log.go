package engine

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
)

// logStore is Raft's log and its vote, on one disk.
type logStore interface {
	raft.LogStore
	raft.StableStore
	raft.MonotonicLogStore
	Close() error
}

// walSegment is the size of the files of Raft's log, in bytes. A file is removed when all of it has been cut off: smaller
// ones go sooner, larger ones are begun less often.
const walSegment = 4 << 20

// openRaftLog opens raft-wal's log. Before you take another version of it, read DESIGN.md, Disks.
func openRaftLog(cfg *Config) (logStore, error) { return openRaftLogAfter(cfg, 0) }

// openRaftLogAfter is openRaftLog for a node whose state has the entries up to applied, so that damage to them is harmless.
func openRaftLogAfter(cfg *Config, applied uint64) (logStore, error) {
	dir := filepath.Join(cfg.DataDir, logDir)
	if err := (&raftLogCheck{cfg: cfg, dir: dir, applied: applied}).run(); err != nil {
		return nil, err
	}

	w, err := wal.Open(dir, wal.WithLogger(cfg.Logger.Named("log")), wal.WithSegmentSize(walSegment),
		wal.WithSegmentFiler(segment.NewFiler(dir, newRaftLogFS())))
	if err != nil {
		return nil, fmt.Errorf("opening the Raft log: %w", err)
	}
	return trackLog(w, cfg.DataDir)
}

// errPoisoned: an earlier write failed or hung.
var errPoisoned = errors.New("the disk failed earlier, so this node writes nothing more until it is restarted")

// guardedStore gives each write a deadline. The first write that fails or hangs poisons the store: a leader whose disk
// hangs would otherwise keep its leadership for ever, because its heartbeats go on (hashicorp/raft issue 503), and after
// a failed fsync a second one can succeed without having written (the kernel forgets the pages that failed).
//
// A poisoned store takes nothing more. Writes of entries return an error; whether an entry that met the first failure is
// on disk isn't known. Writes of the term and the vote never return: Raft panics on their errors, and the process is
// being ended anyway.
type guardedStore struct {
	logStore
	checkTruncation func(from uint64) error // asked before the end of the log is cut off
	keepFrom        func() uint64           // the oldest entry to keep when the log is compacted; 0: none
	writing         *progressCounter        // if set, it is told of the last index of each write before it begins
	deadline        time.Duration
	fatal           func(error)
	poisoned        atomic.Bool
	times           writeTimes
	never           chan struct{} // nil; tests close it to let go of what never returns
}

func (g *guardedStore) writeWithDeadline(what string, deadline time.Duration, write func() error) error {
	if g.poisoned.Load() {
		return fmt.Errorf("%s: %w", what, errPoisoned)
	}
	done := make(chan error, 1) // the write may end after everyone has gone
	go func() { done <- write() }()
	if err := awaitDiskWrite(done, deadline); err != nil {
		err = fmt.Errorf("%s: %w", what, err)
		g.poisoned.Store(true)
		g.fatal(err)
		return err
	}
	return nil
}

var errDiskHangs = errors.New("the disk did not answer")

// awaitDiskWrite waits for the end of a write, for so long at most. It counts in steps: if the process or its machine was
// paused, that is one step, however long it was.
func awaitDiskWrite(done <-chan error, most time.Duration) error {
	const steps = 10
	for range steps {
		select {
		case err := <-done:
			return err
		case <-time.After(most / steps):
		}
	}
	return fmt.Errorf("%w in %v", errDiskHangs, most)
}

func (g *guardedStore) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

func (g *guardedStore) StoreLogs(l []*raft.Log) error {
	if g.writing != nil && len(l) > 0 {
		g.writing.advance(l[len(l)-1].Index)
	}

	began := time.Now()
	err := g.writeWithDeadline("writing the Raft log", g.deadline, func() error { return g.logStore.StoreLogs(l) })
	g.times.record(began, time.Now())
	return err
}

func (g *guardedStore) DeleteRange(low, high uint64) error {
	return g.writeWithDeadline("truncating the Raft log", g.deadline, func() error {
		last, err := g.LastIndex()
		if err != nil {
			return err
		}
		if high >= last {
			err = g.checkTruncation(low)
		} else if keep := g.keepFrom(); keep > 0 {
			high = min(high, keep-1)
		}
		if err != nil || high < low {
			return err
		}
		return g.logStore.DeleteRange(low, high)
	})
}

func (g *guardedStore) Set(key, value []byte) error {
	return g.writeOrBlock("writing the vote", func() error { return g.logStore.Set(key, value) })
}

func (g *guardedStore) SetUint64(key []byte, value uint64) error {
	return g.writeOrBlock("writing the term", func() error { return g.logStore.SetUint64(key, value) })
}

// writeOrBlock writes the term or the vote, and never returns an error. It allows twice the deadline, because these take
// two syncs. Otherwise a leader with a slow disk would end as soon as it has handed over.
func (g *guardedStore) writeOrBlock(what string, write func() error) error {
	began := time.Now()
	err := g.writeWithDeadline(what, 2*g.deadline, write)
	if err != nil {
		<-g.never
	}

	ended := time.Now()
	g.times.record(began.Add(ended.Sub(began)/2), ended) // without a leader, nothing else measures the disk
	return err
}
