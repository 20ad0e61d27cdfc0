package server

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/node/nodetest"
)

var errEnough = errors.New("enough")

func TestTheLogIsFollowedInOrderWithItsCheckpoints(t *testing.T) {
	r := newRig(t)
	_, _, entry := r.logged(t, "")
	next, covered := entry-2, false
	err := r.client(t, "auditor/ada").FollowLog(t.Context(), next, func(e client.LogEvent) error {
		if e.Checkpoint != nil {
			size, err := strconv.ParseInt(strings.Split(string(e.Checkpoint), "\n")[1], 10, 64)
			if err != nil || size > next {
				t.Errorf("a checkpoint of %d entries came before entry %d, %v", size, next, err)
			}
			if covered = size > entry; covered {
				_, _, _ = r.logged(t, "") // so something comes after it
			}
			return nil
		}
		parsed, err := audit.ParseEntry(e.Entry)
		if err != nil || parsed.Index != next || e.Index != next {
			t.Errorf("got entry %d, %v; want %d", e.Index, err, next)
		}
		next++
		if covered {
			return errEnough
		}
		return nil
	})
	if err != errEnough {
		t.Error(err)
	}
}

func TestAStreamOfTheLogBeginsWhereItIsAskedTo(t *testing.T) {
	r := newRig(t)
	_, _, entry := r.logged(t, "")
	c := r.raw(t, "auditor/ada")
	url := "https://" + r.addr + "/v1/log/stream"
	for path, x := range map[string]struct {
		last  string
		first int64
	}{"?from=1": {"", 1}, "?from=0": {strconv.FormatInt(entry-1, 10), entry}} {
		q, err := http.NewRequestWithContext(t.Context(), "GET", url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if x.last != "" {
			q.Header.Set("Last-Event-ID", x.last)
		}
		answer, err := c.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		head := make([]byte, 64)
		_, err = io.ReadFull(answer.Body, head)
		_ = answer.Body.Close()
		if want := fmt.Sprintf("retry: 1000\n\nevent: entry\nid: %d\ndata: {", x.first); err != nil ||
			!strings.HasPrefix(string(head), want) {
			t.Errorf("%s after %q: %q, %v", path, x.last, head, err)
		}
	}
	for path, headers := range map[string][]string{
		"?from=-1": nil, "?from=x": nil, "?from=": nil, "?from=1&from=2": nil, "?form=1": nil,
		"?from=1": {"Last-Event-ID", "x"}, "": {"Last-Event-ID", "1", "Last-Event-ID", "2"},
	} {
		if got := send(t, c, "GET "+url+path, "", headers...); got.problem() != "invalid" {
			t.Errorf("%q %v: %d %s", path, headers, got.status, got.body)
		}
	}
	r = r.over(t)
	for _, name := range []string{"mallory", "ada"} { // one client doesn't keep the others from the log
		caller := "spiffe://" + nodetest.TrustDomain + "/auditor/" + name
		for ok := true; ok; {
			_, ok = r.api.logStreamQuota.Enter(caller)
		}
		if r.api.logStreamQuota.Taken() == maxLogStreams {
			t.Errorf("%s has the last slot", name)
		}
	}
	if got := send(t, r.raw(t, "auditor/ada"), "GET https://"+r.addr+"/v1/log/stream", ""); got.problem() != "overloaded" {
		t.Errorf("one stream too many: %d %s", got.status, got.body)
	}
}

func TestNoticesComeOnceAndInOrder(t *testing.T) {
	r := newRig(t)
	c, _, _ := r.logged(t, "")
	begin := func() string {
		t.Helper()
		x, err := c.BeginSignIn(t.Context(), "alice", wire.NewSignIn{Device: &wire.Device{Name: "Mac", Kind: "computer"}})
		if err != nil {
			t.Fatal(err)
		}
		return x.ID
	}
	first := begin()
	if err := c.CancelSignIn(t.Context(), "alice", first); err != nil {
		t.Fatal(err)
	}
	after, want := "0", []string{wire.NoticeSignInBegun, wire.NoticeSignInCancelled, wire.NoticeSignInBegun}
	for i, kind := range want { // each in a stream of its own, which continues after the last
		err := c.Notices(t.Context(), after, func(e client.NoticeEvent) error {
			n := e.Notice
			if e.Missed || n.Type != kind || n.Data.Account != "alice" || (n.Data.SignIn == bareID(first)) != (i < 2) ||
				n.Data.Device == nil || n.Data.Device.Kind != "computer" || n.Data.Purpose != wire.PurposeDevice ||
				len(n.Data.Nonce) == 0 {
				t.Errorf("notice %d is %+v, want %s", i, e, kind)
			}
			after = e.ID
			return errEnough
		})
		if err != errEnough {
			t.Fatal(err)
		}
		if i == 1 {
			time.AfterFunc(100*time.Millisecond, func() { begin() }) // the next stream waits for it
		}
	}
	for _, bad := range []string{"x", "-1", "99999999999999999999999"} {
		got := send(t, r.raw(t, "tenant/acme/frontend/web"), "GET https://"+r.addr+"/v1/notices", "", "Last-Event-ID", bad)
		if got.problem() != "invalid" {
			t.Errorf("Last-Event-ID %q: %d %s", bad, got.status, got.body)
		}
	}
}

func TestAReaderIsToldThatItMissedNotices(t *testing.T) {
	r := newRig(t)
	var b bytes.Buffer
	f := &noticeFeed{node: r.Node.Node, tenant: "nobody", next: 1, missed: true}
	for range 2 {
		if more, err := f.writeNextEvents(t.Context(), &b); more || err != nil {
			t.Fatal(more, err)
		}
	}
	if b.String() != "id: 0\n\nevent: missed\ndata: \n\n" { // the place first, and both once
		t.Errorf("it is told %q", b.String())
	}
}

// scriptedFeed has one event for each value of a channel.
type scriptedFeed struct {
	events chan string
	next   string
}

func (f *scriptedFeed) writeNextEvents(_ context.Context, b *bytes.Buffer) (bool, error) {
	if f.next != "" {
		writeEvent(b, "x", "", []byte(f.next))
	}
	f.next = ""
	return false, nil
}

func (f *scriptedFeed) waitForEvents(ctx context.Context) error {
	select {
	case f.next = <-f.events:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// streaming serves a feed from a server whose deadlines are short. ended is closed when the stream has ended.
func streaming(t *testing.T, http2 bool, f eventFeed) (*API, *bufio.Reader, chan struct{}) {
	t.Helper()
	a, err := New(Config{Node: newRig(t).Node.Node, TrustDomain: "test"}, Specifications{})
	if err != nil {
		t.Fatal(err)
	}
	a.heartbeat, a.writeTimeout = 600*time.Millisecond, 400*time.Millisecond
	ended := make(chan struct{})
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(ended)
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Time{}) // as guard does it
		_ = control.SetWriteDeadline(time.Time{})
		a.serveEventStream(w, r.WithContext(context.WithValue(r.Context(), exchangeKey{}, &exchange{})), f)
	}))
	web.EnableHTTP2 = http2
	web.Config.ReadTimeout, web.Config.WriteTimeout = 400*time.Millisecond, 400*time.Millisecond
	web.StartTLS()
	t.Cleanup(web.Close)
	answer, err := web.Client().Get(web.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = answer.Body.Close() })
	if (answer.ProtoMajor == 2) != http2 || answer.Header.Get("Content-Type") != "text/event-stream" {
		t.Fatalf("the answer is %+v", answer)
	}
	return a, bufio.NewReader(answer.Body), ended
}

func TestASilentStreamLivesAndEndsWithTheServer(t *testing.T) {
	for _, http2 := range []bool{true, false} {
		f := &scriptedFeed{events: make(chan string)}
		a, body, ended := streaming(t, http2, f)
		for beats := 0; beats < 3; { // each later than a deadline of the server
			line, err := body.ReadString('\n')
			if err != nil {
				t.Fatalf("HTTP/2 %v: after %d heartbeats: %v", http2, beats, err)
			}
			if line == ":\n" {
				beats++
			}
		}
		f.events <- "news"
		for line := ""; line != "data: news\n"; {
			var err error
			if line, err = body.ReadString('\n'); err != nil {
				t.Fatalf("HTTP/2 %v: the event didn't come: %v", http2, err)
			}
		}
		a.Close()
		if _, err := io.ReadAll(body); err != nil {
			t.Errorf("HTTP/2 %v: it ended with %v", http2, err)
		}
		<-ended
	}
}

// flood has more than a client takes that doesn't read. It begins when the client has the header of the answer.
type flood chan struct{}

func (f flood) waitForEvents(context.Context) error {
	<-f
	return nil
}

func (f flood) writeNextEvents(_ context.Context, b *bytes.Buffer) (bool, error) {
	select {
	case <-f:
		writeEvent(b, "x", "", bytes.Repeat([]byte("x"), 1<<20))
		return true, nil
	default:
		return false, nil
	}
}

func TestAClientThatDoesNotReadIsGivenUp(t *testing.T) {
	for _, http2 := range []bool{true, false} {
		f := make(flood)
		_, body, ended := streaming(t, http2, f)
		close(f)
		<-ended
		if n, err := io.Copy(io.Discard, body); err == nil {
			t.Errorf("HTTP/2 %v: the stream ended well after %d bytes", http2, n)
		}
	}
}
