package peer

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"
)

// Client sends requests to other nodes. It keeps one connection to each of them.
type Client struct {
	link    *Link
	life    context.Context // of the node
	timeout time.Duration

	mu   sync.Mutex // guards what follows
	open map[raft.ServerAddress]*connSlot
}

// NewClient returns a Client that connects through a Link. It gives up connecting when life ends.
func NewClient(life context.Context, l *Link) *Client {
	return &Client{link: l, life: life, timeout: l.cfg.Timeout, open: map[raft.ServerAddress]*connSlot{}}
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

// Call sends a request to the node at an address, over the open connection or a new one, and returns the answer.
func (c *Client) Call(ctx context.Context, a raft.ServerAddress, kind byte, payload []byte) ([]byte, error) {
	c.mu.Lock()
	slot := c.open[a]
	if slot == nil {
		slot = &connSlot{}
		c.open[a] = slot
	}
	c.mu.Unlock()
	p, err := c.getOrDial(ctx, a, slot)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNoLeader, err)
	}
	return p.call(ctx, kind, payload)
}

func (c *Client) getOrDial(ctx context.Context, a raft.ServerAddress, slot *connSlot) (*requestConn, error) {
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
			ctx, cancel := context.WithTimeout(c.life, c.timeout)
			defer cancel()
			var p *requestConn
			conn, err := c.link.dial(ctx, a, ALPNForward)
			if err == nil {
				p, err = c.greet(ctx, conn)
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
func (c *Client) greet(ctx context.Context, conn net.Conn) (*requestConn, error) {
	own, err := cbor.Marshal(c.link.advertise)
	if err != nil {
		return nil, err
	}
	p := newRequestConn(conn, c.timeout)
	if _, err := p.call(ctx, KindPing, own); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// GreetAt connects to a node at a host:port that may not be its own, tells it where this node is, and hangs up.
func (c *Client) GreetAt(ctx context.Context, id, hostPort string) error {
	conn, err := c.link.dialAt(ctx, id, hostPort, ALPNForward, false)
	if err != nil {
		return err
	}
	p, err := c.greet(ctx, conn)
	if err != nil {
		return err
	}
	p.close()
	return nil
}

// CloseConnections closes the open connections, as a broken network would. The next Call opens a new one.
func (c *Client) CloseConnections() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, slot := range c.open {
		slot.mu.Lock()
		if slot.p != nil {
			slot.p.close()
		}
		slot.mu.Unlock()
	}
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
// error is ErrNoLeader: the other node can't have seen the request. From then on it is ErrUnknown, unless the other node
// said otherwise.
func (p *requestConn) call(ctx context.Context, kind byte, payload []byte) ([]byte, error) {
	ch := make(chan []byte, 1)
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil, ErrNoLeader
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
		return answer[1:], StatusError(answer[0], string(answer[1:]))
	case <-ctx.Done():
		p.mu.Lock()
		delete(p.waiting, id)
		p.mu.Unlock()
		return nil, fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
	}
}
