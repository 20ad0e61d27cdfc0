package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"strongroom.internal/api/wire"
)

// NoticeEvent is an event of the stream of notices.
type NoticeEvent struct {
	ID     string // continue after it
	Missed bool   // some notices are no longer kept: read the accounts again; Notice is empty
	Notice wire.Notice
}

// Notices calls fn for each notice of the tenant, after the event with the given id, or from now on if the id is empty.
// If a node fails, it continues on another one. It returns an error when ctx ends, fn fails, or a node refuses it.
func (c *Client) Notices(ctx context.Context, after string, fn func(NoticeEvent) error) error {
	s := stream{client: c, path: func() string { return "/v1/notices" }, resume: true, lastEventID: after}
	return s.followWithFailover(ctx, func(e serverEvent) error {
		n := NoticeEvent{ID: e.id, Missed: e.name == "missed"}
		if !n.Missed && wire.Unmarshal(e.data, &n.Notice) != nil { // without the cause, which can quote the notice
			return fmt.Errorf("%w: a notice is not valid JSON", errEvent)
		}
		return s.recordCallbackError(fn(n))
	})
}

// LogEvent is an entry of the key-usage log, or a checkpoint.
type LogEvent struct {
	Index      int64  // of the entry
	Entry      []byte // its exact bytes; nil for a checkpoint
	Checkpoint []byte // the signed note, not verified; nil for an entry
}

// FollowLog calls fn once for each entry from an index on, in order, and for each new checkpoint after the entries that
// it covers. A negative index is the next entry that is logged. If a node fails, it continues on another one. It
// returns an error when ctx ends, fn fails, or a node refuses it, for example because the entries are pruned.
func (c *Client) FollowLog(ctx context.Context, from int64, fn func(LogEvent) error) error {
	if from < 0 {
		l, err := c.GetLog(ctx)
		if err != nil {
			return err
		}
		from = 0
		for _, t := range l.Trees {
			from = t.First + t.Size
		}
	}
	var origin []byte
	var size int64 // of the last checkpoint, under that origin
	s := stream{client: c, path: func() string { return "/v1/log/stream?from=" + strconv.FormatInt(from, 10) }}
	return s.followWithFailover(ctx, func(e serverEvent) error {
		switch e.name {
		case "entry":
			if e.id != strconv.FormatInt(from, 10) {
				return fmt.Errorf("%w: entry %.32q came where entry %d was next", errEvent, e.id, from)
			}
			if err := s.recordCallbackError(fn(LogEvent{Index: from, Entry: e.data})); err != nil {
				return err
			}
			from++
		case "checkpoint":
			name, rest, _ := bytes.Cut(e.data, []byte("\n"))
			number, _, _ := bytes.Cut(rest, []byte("\n"))
			n, err := strconv.ParseInt(string(number), 10, 64)
			if err != nil {
				return fmt.Errorf("%w: a checkpoint has no size", errEvent)
			}
			if bytes.Equal(name, origin) && n <= size {
				return nil // from a node that is behind the one before
			}
			origin, size = bytes.Clone(name), n
			return s.recordCallbackError(fn(LogEvent{Checkpoint: e.data}))
		}
		return nil
	})
}

// streamIdleTimeout is how long a stream may be silent before the next node is asked. Nodes send something every 15 s.
const streamIdleTimeout = 45 * time.Second

// stream is a stream of events. If a node fails, it continues on another one.
type stream struct {
	client        *Client
	path          func() string // with its query
	resume        bool          // continue with Last-Event-ID; otherwise the path says where
	lastEventID   string        // id of the last event
	callbackErr   error         // of the caller's function
	onLine        func()        // is told of each line, also of comments; may be nil
	withPositions bool          // the caller also gets the events that have only an id
}

// recordCallbackError keeps an error of the caller's function, which ends the stream.
func (s *stream) recordCallbackError(err error) error {
	s.callbackErr = err
	return err
}

func (s *stream) followWithFailover(ctx context.Context, fn func(serverEvent) error) error {
	nodes, keyRetry := &s.client.nodes, s.client.newKeyRefusalRetry()
	for r := nodes.newFailover(); ; {
		at, addr := r.nextNode()
		heard, err := s.readFromNode(ctx, addr, fn)
		if heard {
			keyRetry = s.client.newKeyRefusalRetry()
		}
		failure, again := err.(*attemptError)
		switch {
		case s.callbackErr != nil:
			return s.callbackErr
		case ctx.Err() != nil:
			return ctx.Err()
		case !again:
			if again, err = keyRetry.renewIfRefused(ctx, err); !again {
				return err
			}
			r = nodes.newFailover()
			continue
		case heard:
			nodes.markAnswered(at)
			r.pause = minPause
		}
		nodes.markFailed(at, failure.retryAfter, time.Now())
		if !r.waitForRetry(ctx, failure.permanent) && ctx.Err() == nil {
			return exhaustedError(nil, failure.err, nil)
		}
	}
}

// readFromNode reads the events of one node. Its error is never nil; it is an *attemptError if the next node may be asked.
// heard reports whether an event arrived.
func (s *stream) readFromNode(ctx context.Context, addr string, fn func(serverEvent) error) (heard bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(s.client.attemptTimeout, cancel)
	defer silence.Stop()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+s.path(), nil)
	if err != nil {
		return false, fmt.Errorf("following a stream: %w", err)
	}
	if s.lastEventID != "" {
		r.Header.Set("Last-Event-ID", s.lastEventID)
	}
	answer, err := s.client.sendWithPresentRoots(addr, r)
	if err != nil {
		return false, transportError(addr, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(answer.Body, maxEventData))
		problem := parseProblem(addr, answer, body)
		s.client.noteProblem(addr, time.Now(), problem)
		return false, problem
	}
	alive := func() {
		silence.Reset(streamIdleTimeout)
		if s.onLine != nil {
			s.onLine()
		}
	}
	err = readEvents(answer.Body, alive, func(e serverEvent) error {
		if e.data != nil || s.withPositions {
			if err := fn(e); err != nil {
				return err
			}
			heard = heard || e.data != nil
		}
		if s.resume && e.id != "" {
			s.lastEventID = e.id
		}
		return nil
	})
	return heard, &attemptError{err: fmt.Errorf("following a stream of %s: %w", addr, err)}
}

// serverEvent is a server-sent event (HTML Living Standard, Section 9.2).
type serverEvent struct {
	name string
	id   string
	data []byte
}

const (
	// maxEventLine is the length of the longest line in bytes. An entry of the log has 64 KiB at most.
	maxEventLine = 128 << 10
	// maxEventData is the size of the largest event in bytes.
	maxEventData = 256 << 10
)

var errEvent = errors.New("the node's event stream is malformed")

// readEvents calls fn for each event, until fn fails or the stream ends, with io.EOF. An event without data only has
// the place in the stream, as its id. readEvents calls alive for each line, also for comments. fn may keep the data.
func readEvents(r io.Reader, alive func(), fn func(serverEvent) error) error {
	lines := bufio.NewReaderSize(r, maxEventLine)
	var e serverEvent
	for {
		line, err := lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return fmt.Errorf("%w: a line has more than %d bytes", errEvent, maxEventLine)
		}
		if err != nil {
			return err // without an empty line at its end, an event isn't complete
		}
		alive()
		line = bytes.TrimSuffix(line[:len(line)-1], []byte("\r"))
		if bytes.ContainsRune(line, '\r') { // no node sends one, and an id with it would be no valid header for the next call
			return fmt.Errorf("%w: a line contains a carriage return", errEvent)
		}
		if len(line) == 0 {
			if e.data != nil || e.id != "" {
				if err := fn(e); err != nil {
					return err
				}
			}
			e = serverEvent{}
			continue
		}
		field, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(field) {
		case "event":
			e.name = string(value)
		case "id":
			e.id = string(value)
		case "data":
			if e.data == nil {
				e.data = []byte{}
			} else {
				e.data = append(e.data, '\n')
			}
			if e.data = append(e.data, value...); len(e.data) > maxEventData {
				return fmt.Errorf("%w: an event has more than %d bytes", errEvent, maxEventData)
			}
		}
	}
}
