package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
)

// The forward protocol carries requests of one node to another over a connection that stays open. Either side sends
// frames:
//
//	uint32 length of what follows, uint64 id, 1 byte kind, payload
//
// Numbers are big-endian. The side that connected asks, and picks the ids; the other answers each with a frame of the
// same id and kind, in any order. The first byte of an answer is its status, and what follows a status other than
// statusOK is a message. Nothing is forwarded twice: who isn't the leader says so.
//
// Kind 4 was that of an earlier release.
const (
	kindPropose   = 1 // a batch of commands; answered by appendOutcomes
	kindReadIndex = 2 // nothing; answered by a uint64 index that must be applied before a read
	kindPing      = 3 // nothing, ids, or an address: see handlePing; answered by a pong
	kindLog       = 5 // a logRequest; answered by the bytes of a file of the key-usage log
	kindState     = 6 // a position; answered by the signatures of the state there
	kindAlone     = 7 // nothing; answered by the last position in Raft's log, if the node misses its leader
	kindWant      = 8 // a uint64 index; the leader then has a state signed that has this entry

	statusOK       = 0
	statusNoEffect = 1
	statusUnknown  = 2
	statusNoLeader = 3 // had no effect, and another node is the one to ask

	frameHead   = 4 + 8 + 1
	maxRequest  = 1 << 20  // bytes of a frame; a batch has a quarter of that
	maxAnswer   = 64 << 20 // likewise
	maxAtOnce   = 256      // requests of one connection that are served at once
	forwardRead = 64 << 10
)

// status is the byte for an error.
func status(err error) byte {
	switch {
	case err == nil:
		return statusOK
	case errors.Is(err, errNoLeader):
		return statusNoLeader
	case errors.Is(err, ErrNoEffect):
		return statusNoEffect
	}
	return statusUnknown
}

// statusError is the error for a byte and a message.
func statusError(s byte, message string) error {
	switch s {
	case statusOK:
		return nil
	case statusNoLeader:
		return errNoLeader
	case statusNoEffect:
		return fmt.Errorf("%w: the leader says: %s", ErrNoEffect, message)
	}
	return fmt.Errorf("%w: the leader says: %s", ErrUnknown, message)
}

func appendFrame(dst []byte, id uint64, kind byte, payload ...[]byte) []byte {
	n := 8 + 1
	for _, part := range payload {
		n += len(part)
	}
	dst = binary.BigEndian.AppendUint32(slices.Grow(dst, 4+n), uint32(n))
	dst = binary.BigEndian.AppendUint64(dst, id)
	dst = append(dst, kind)
	for _, part := range payload {
		dst = append(dst, part...)
	}
	return dst
}

func readFrame(r io.Reader, most uint32) (id uint64, kind byte, payload []byte, err error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, 0, nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n < 9 || n > most {
		return 0, 0, nil, fmt.Errorf("reading a frame: its length is %d", n)
	}
	payload = make([]byte, n-9)
	_, err = io.ReadFull(r, payload)
	return binary.BigEndian.Uint64(head[4:]), head[12], payload, err
}

// requestConn is this node's open connection to another, on which it asks.
type requestConn struct {
	conn    net.Conn
	timeout time.Duration

	wmu sync.Mutex // held while a frame is written
	buf []byte

	mu      sync.Mutex // guards what follows
	next    uint64
	waiting map[uint64]chan []byte // closed without a value when the connection ends
	closed  bool
}

func newRequestConn(c net.Conn, timeout time.Duration) *requestConn {
	p := &requestConn{conn: c, timeout: timeout, waiting: map[uint64]chan []byte{}}
	go p.readAnswers()
	return p
}

func (p *requestConn) readAnswers() {
	r := bufio.NewReaderSize(p.conn, forwardRead)
	for {
		id, _, payload, err := readFrame(r, maxAnswer)
		if err != nil {
			break
		}
		p.mu.Lock()
		ch := p.waiting[id]
		delete(p.waiting, id)
		p.mu.Unlock()
		if ch != nil {
			ch <- payload
		}
	}
	p.close()
}

// close closes the connection; everyone who waits learns that no answer will come.
func (p *requestConn) close() {
	p.conn.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for id, ch := range p.waiting {
		close(ch)
		delete(p.waiting, id)
	}
}

func (p *requestConn) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// call asks and waits for the answer, of which it returns what follows the status. Until the first byte is written, an
// error is errNoLeader: the other node can't have seen the request. From then on it is ErrUnknown, unless the other node
// said otherwise.
func (p *requestConn) call(ctx context.Context, kind byte, payload []byte) ([]byte, error) {
	ch := make(chan []byte, 1)
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil, errNoLeader
	}
	p.next++
	id := p.next
	p.waiting[id] = ch
	p.mu.Unlock()

	p.wmu.Lock()
	p.buf = appendFrame(p.buf[:0], id, kind, payload)
	p.conn.SetWriteDeadline(time.Now().Add(p.timeout))
	_, err := p.conn.Write(p.buf)
	if cap(p.buf) > 1<<20 {
		p.buf = nil
	}
	p.wmu.Unlock()
	if err != nil {
		p.close() // part of a frame may have gone: the stream is of no more use
	}
	select {
	case answer, ok := <-ch:
		if !ok {
			return nil, fmt.Errorf("%w: the connection to the leader was lost", ErrUnknown)
		}
		if len(answer) == 0 {
			return nil, fmt.Errorf("%w: the leader's answer is empty", ErrUnknown)
		}
		return answer[1:], statusError(answer[0], string(answer[1:]))
	case <-ctx.Done():
		p.mu.Lock()
		delete(p.waiting, id)
		p.mu.Unlock()
		return nil, fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
	}
}

// peers keeps one connection to each node that is talked with.
type peers struct {
	link    *link
	life    context.Context // of the node
	timeout time.Duration

	mu   sync.Mutex // guards what follows
	open map[raft.ServerAddress]*connSlot
}

type connSlot struct {
	mu      sync.Mutex // guards what follows
	p       *requestConn
	attempt *dialAttempt // to connect that is under way; nil: none is
}

// dialAttempt is shared by all who want to ask the same node. Each of them leaves when its own context ends.
type dialAttempt struct {
	done chan struct{}
	p    *requestConn // once done is closed, as is err
	err  error
}

// call asks the node at an address, over the connection that is open or a new one.
func (ps *peers) call(ctx context.Context, a raft.ServerAddress, kind byte, payload []byte) ([]byte, error) {
	ps.mu.Lock()
	slot := ps.open[a]
	if slot == nil {
		slot = &connSlot{}
		ps.open[a] = slot
	}
	ps.mu.Unlock()
	p, err := ps.getOrDial(ctx, a, slot)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", errNoLeader, err)
	}
	return p.call(ctx, kind, payload)
}

func (ps *peers) getOrDial(ctx context.Context, a raft.ServerAddress, slot *connSlot) (*requestConn, error) {
	slot.mu.Lock()
	if slot.p != nil && !slot.p.isClosed() {
		defer slot.mu.Unlock()
		return slot.p, nil
	}
	now := slot.attempt
	if now == nil {
		now = &dialAttempt{done: make(chan struct{})}
		slot.attempt = now
		go func() {
			ctx, cancel := context.WithTimeout(ps.life, ps.timeout)
			defer cancel()
			var p *requestConn
			c, err := ps.link.dial(ctx, a, alpnForward)
			if err == nil {
				p, err = ps.greet(ctx, c)
			}
			slot.mu.Lock()
			defer slot.mu.Unlock()
			if now.p, now.err = p, err; err == nil {
				slot.p = p
			}
			slot.attempt = nil
			close(now.done)
		}()
	}
	slot.mu.Unlock()
	select {
	case <-now.done:
		return now.p, now.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// greet waits for a first answer. In TLS 1.3 the other side may refuse this node's certificate after the
// handshake has ended here, because this node was removed. Then a command would be lost, and its outcome unknown.
//
// The other node learns where this one is now.
func (ps *peers) greet(ctx context.Context, c net.Conn) (*requestConn, error) {
	own, err := cbor.Marshal(ps.link.advertise)
	if err != nil {
		return nil, err
	}
	p := newRequestConn(c, ps.timeout)
	if _, err := p.call(ctx, kindPing, own); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

const (
	// maxBundle bounds the files of the key-usage log, in bytes.
	maxBundle = tiles.BundleSize * (2 + audit.MaxEntry)
	// maxBudget bounds the requests of one node that are under way, with their answers, in bytes: it may not read these.
	maxBudget = 2 * maxBundle
	// otherAnswer is how much an answer counts that is no file.
	otherAnswer = 16 << 10
)

// serveForward answers another node's requests until the connection ends. All connections of that node have one budget, of
// maxBudget. handle answers one request: with what follows the status, or an error.
func serveForward(
	c net.Conn, timeout time.Duration, budget *semaphore.Weighted,
	handle func(ctx context.Context, kind byte, payload []byte) ([]byte, error),
) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	slots := make(chan struct{}, maxAtOnce)
	var wmu sync.Mutex // held while an answer is written
	r := bufio.NewReaderSize(c, forwardRead)
	for {
		id, kind, payload, err := readFrame(r, maxRequest)
		if err != nil {
			return
		}
		slots <- struct{}{}
		takes := int64(len(payload) + otherAnswer)
		if kind == kindLog {
			takes = maxBundle
		}
		if budget.Acquire(ctx, takes) != nil {
			return
		}
		running.Go(func() {
			defer func() { <-slots }()
			defer func() { budget.Release(takes) }()
			body, err := handle(ctx, kind, payload)
			if err != nil {
				body = []byte(err.Error())
			}
			if rest := takes - int64(len(body)); kind == kindLog && rest > 0 {
				budget.Release(rest)
				takes -= rest
			}
			wmu.Lock()
			defer wmu.Unlock()
			c.SetWriteDeadline(time.Now().Add(timeout))
			if _, err := c.Write(appendFrame(nil, id, kind, []byte{status(err)}, body)); err != nil {
				c.Close()
			}
		})
	}
}
