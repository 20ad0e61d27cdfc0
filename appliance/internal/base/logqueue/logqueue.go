// Package logqueue keeps a blocked journal from blocking a service.
//
// While the journal keeps up, each line is written before Write returns, so a crash loses none. Otherwise lines wait in
// memory, and the oldest are dropped if there are too many. So a program's last words are never dropped.
package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// maxQueued is how many bytes may wait.
	maxQueued = 1 << 20
	// maxRecent is how many bytes Recent has at least, once that many were written. It has at most twice as many.
	maxRecent = 256 << 10
	// patience is how long a Write waits for its line. After that, none waits until the queue is empty again.
	patience = 5 * time.Millisecond
	// flushTimeout is how long a program that ends waits for its journal.
	flushTimeout = 3 * time.Second
	// stallLimit is how long a line may wait before Check fails.
	stallLimit = 2 * time.Second
)

// Writer passes lines on to a journal. Each Write is one or more whole lines. It is safe for concurrent use.
type Writer struct {
	journal io.Writer

	mu         sync.Mutex // guards what follows
	lines      [][]byte
	size       int           // of lines, in bytes
	drained    chan struct{} // closed when all lines are written; nil: they are
	busySince  time.Time     // when drained was made
	isBehind   bool
	dropped    uint64
	unreported uint64 // dropped lines that the journal doesn't know of
	recent     []byte // the end of all that was written
}

// New returns a Writer for a journal, such as standard error.
func New(journal io.Writer) *Writer { return &Writer{journal: journal} }

// Write never fails, and never waits for long.
func (w *Writer) Write(line []byte) (int, error) {
	drained, mayWait := w.enqueue(bytes.Clone(line))
	if !mayWait {
		return len(line), nil
	}

	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	select {
	case <-drained:
	case <-timeout.C:
		w.mu.Lock()
		defer w.mu.Unlock()
		w.isBehind = w.drained != nil
	}
	return len(line), nil
}

func (w *Writer) enqueue(line []byte) (drained <-chan struct{}, mayWait bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.recent = append(w.recent, line...)
	if len(w.recent) > 2*maxRecent {
		_, whole, _ := bytes.Cut(w.recent[len(w.recent)-maxRecent:], []byte("\n"))
		w.recent = bytes.Clone(whole)
	}

	w.lines = append(w.lines, line)
	w.size += len(line)
	for w.size > maxQueued && len(w.lines) > 1 {
		w.removeOldest()
		w.dropped++
		w.unreported++
	}

	if w.drained == nil {
		w.drained, w.busySince = make(chan struct{}), time.Now()
		go w.drain()
	}
	return w.drained, !w.isBehind
}

// Recent returns the last lines that were written. A nil Writer has none.
func (w *Writer) Recent() string {
	if w == nil {
		return ""
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	return string(w.recent)
}

// removeOldest returns the line that has waited longest. The caller holds mu.
func (w *Writer) removeOldest() []byte {
	line := w.lines[0]
	w.lines[0], w.lines = nil, w.lines[1:]
	w.size -= len(line)
	return line
}

func (w *Writer) drain() {
	for {
		line, hasMore := w.takeNext()
		if !hasMore {
			return
		}
		if _, err := w.journal.Write(line); err != nil {
			w.mu.Lock()
			w.dropped++
			w.mu.Unlock()
		}
	}
}

// takeNext returns the next line for the journal. If there is none, it wakes those who wait.
func (w *Writer) takeNext() (line []byte, hasMore bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(w.lines) == 0 {
		close(w.drained)
		w.drained, w.isBehind = nil, false
		return nil, false
	}

	line = w.removeOldest()
	if w.unreported > 0 {
		line = append(formatLoss(w.unreported, line), line...)
		w.unreported = 0
	}
	return line, true
}

// formatLoss returns a line that says how many were dropped. It is JSON if the next line is.
func formatLoss(dropped uint64, next []byte) []byte {
	message := fmt.Sprintf("%d lines were dropped here, because the log was blocked", dropped)
	if bytes.HasPrefix(next, []byte("{")) {
		return fmt.Appendf(nil, `{"@level":"warn","@message":%q}`+"\n", message)
	}
	return []byte("strongroom: " + message + "\n")
}

// Flush waits until all lines are written, for a few seconds at most. Call it before the program ends.
func (w *Writer) Flush() {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}

	select {
	case <-drained:
	case <-time.After(flushTimeout):
	}
}

// Check returns an error while the journal is blocked, or can't keep up.
func (w *Writer) Check() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.drained == nil || time.Since(w.busySince) < stallLimit {
		return nil
	}
	return fmt.Errorf("the journal has been blocked for %v. Dropped lines since the start: %d",
		time.Since(w.busySince).Round(time.Second), w.dropped)
}

// Dropped returns how many lines were dropped.
func (w *Writer) Dropped() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dropped
}

var ofProcess atomic.Pointer[Writer]

// Install returns a Writer for a service's standard error, and makes it that of the process. The standard library's own
// logger, which net/http uses, then writes to it too.
func Install(stderr io.Writer) *Writer {
	// Go ends a program whose standard error has lost its reader, unless it asks for this signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	w := New(stderr)
	ofProcess.Store(w)
	log.SetOutput(w)
	return w
}

// OfProcess returns the Writer that was installed, or else a new one for standard error.
func OfProcess() *Writer {
	if w := ofProcess.Load(); w != nil {
		return w
	}
	return New(os.Stderr)
}
