package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// RawRequest is a request of another program, which a Client passes on unchanged.
type RawRequest struct {
	Method string
	URL    *url.URL // only the path and the query count
	Header http.Header
	Body   []byte
}

// RawAnswer is a node's answer as it was sent: a success or a problem.
type RawAnswer struct {
	Status int
	Header http.Header
	Body   []byte
}

// maxPollSeconds is the longest wait that a node grants.
const maxPollSeconds = 30

// Forward sends a request to one node after the other, until one decides. A change is repeated only if it is about an account and has
// an Idempotency-Key. An error means that no node has decided. Unless it is ErrUnavailable, the request may have been done.
// If the nodes' TPMs are busy, it asks each node once, so that the other program learns it quickly.
func (c *Client) Forward(ctx context.Context, r RawRequest) (*RawAnswer, error) {
	k := call{
		method: r.Method, path: r.URL.RequestURI(), header: r.Header, lastAnswer: &RawAnswer{},
		endsIfBusy: true, isForwarded: true,
	}
	if !strings.HasPrefix(k.path, "/") {
		return nil, fmt.Errorf("%w: the path must begin with a slash", ErrUnavailable)
	}
	k.unsafeToRepeat = r.Method != http.MethodGet && (r.Header.Get("Idempotency-Key") == "" || !strings.HasPrefix(k.path, "/v1/accounts/"))
	if len(r.Body) > 0 {
		k.body = r.Body
	}
	if wait := r.URL.Query().Get("wait"); wait != "" {
		seconds, _ := strconv.Atoi(wait) // the node refuses anything else
		k.extraWait = time.Duration(min(max(seconds, 0), maxPollSeconds)) * time.Second
	} else if strings.Contains(k.path, "/receipts/") || bytes.Contains(r.Body, []byte(`"receipt"`)) {
		k.extraWait = receiptWait
	}
	if _, err := c.sendWithFailover(ctx, k); errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUnknownOutcome) || k.lastAnswer.Status == 0 {
		return nil, err
	}
	return k.lastAnswer, nil
}

// ForwardNotices is Notices for another program. It writes whole server-sent events, and comments while a node has no news. If no node
// begins the stream within Config.Timeout, it writes nothing and returns ErrUnavailable.
func (c *Client) ForwardNotices(ctx context.Context, after string, to io.Writer) error {
	const commentInterval = 10 * time.Second
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	beginning := time.AfterFunc(c.timeout, func() { cancel(ErrUnavailable) })
	defer beginning.Stop()
	var commentedAt time.Time
	s := stream{client: c, path: func() string { return "/v1/notices" }, resume: true, lastEventID: after, withPositions: true}
	s.onLine = func() {
		if time.Since(commentedAt) < commentInterval {
			return
		}
		beginning.Stop()
		commentedAt = time.Now()
		if _, err := io.WriteString(to, ":\n\n"); err != nil {
			cancel(err)
		}
	}
	err := s.followWithFailover(ctx, func(e serverEvent) error {
		_, err := to.Write(e.encode())
		return s.recordCallbackError(err)
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (e serverEvent) encode() (text []byte) {
	if e.name != "" {
		text = fmt.Appendf(text, "event: %s\n", e.name)
	}
	if e.id != "" {
		text = fmt.Appendf(text, "id: %s\n", e.id)
	}
	if e.data != nil {
		text = fmt.Appendf(text, "data: %s\n", bytes.ReplaceAll(e.data, []byte("\n"), []byte("\ndata: ")))
	}
	return append(text, '\n')
}
