package demo

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/api/demo/app"
	"strongroom.internal/api/wire"
)

// pane is a part of the page that is told when it has to reload.
type pane string

const (
	paneMac      pane = "mac"
	paneBrowser  pane = "browser"
	panePhone    pane = "phone"
	paneMessages pane = "messages"
	paneAccount  pane = "account"
	paneStage    pane = "stage"
)

// home is one visitor's simulated user, devices and messages.
type home struct {
	id     string // hash of the visitor's cookie
	person person // its password is guarded by mu
	number string // the phone's number, E.164

	flashes sync.Map // by pane

	mu       sync.Mutex // guards what follows
	state               // read it with snapshot, change it with update
	watchers map[chan pane]bool
}

// state is the part of a home that changes. Nobody changes an element of a list: snapshot shares the lists.
type state struct {
	phone, mac      *app.Device
	macAt           string // IP address that the Mac has
	messages        []message
	notices         []wire.Notice
	calls           []apiCall
	mails           []mail
	setup           phoneSetup
	protectionSetup protectionProgress
}

func (h *home) snapshot() state {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.state
}

func (h *home) update(change func(*state)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(&h.state)
}

// Bounds of what a home remembers.
const (
	maxMessages = 20
	maxNotices  = 20
	maxCalls    = 12
	maxMails    = 8
	maxWatchers = 32
)

// appendCapped appends to a list, and drops the oldest elements beyond the limit.
func appendCapped[T any](list []T, x T, most int) []T {
	list = append(list, x)
	return list[max(0, len(list)-most):]
}

type message struct {
	wire.MessageData
	id       int
	at       time.Time
	answered bool // the message is a voice call, and was answered
}

// apiCall is a request to Strongroom's API, for the stage to show.
type apiCall struct {
	At           time.Time
	Method, Path string
}

// withCallTrace returns a context whose API requests are recorded in the home. Make them one after the other.
func (h *home) withCallTrace(ctx context.Context) context.Context {
	var method atomic.Value // an attempt that took too long may still be writing
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaderField: func(name string, value []string) {
		switch name {
		case ":method":
			method.Store(value[0])
		case ":path":
			h.recordAPICall(method.Load().(string), value[0])
		}
	}})
}

func (h *home) recordAPICall(method, path string) {
	path = strings.Replace(path, "/v1/accounts/"+url.PathEscape(h.person.Account), "…", 1)
	h.update(func(x *state) { x.calls = appendCapped(x.calls, apiCall{time.Now(), method, path}, maxCalls) })
	h.notifyChanged(paneStage)
}

// flash is a message about the last action in a pane. Every window with the pane shows it for a while, or until the next action
// there.
type flash struct {
	Text string
	Bad  bool
	at   time.Time
}

const flashLifetime = time.Minute

func infoFlash(text string) flash { return flash{Text: text, at: time.Now()} }

func errorFlash(text string) flash { return flash{Text: text, Bad: true, at: time.Now()} }

// setFlash sets a pane's message. The zero flash clears it.
func (h *home) setFlash(p pane, s flash) { h.flashes.Store(p, s) }

func (h *home) currentFlash(p pane) flash {
	if s, ok := h.flashes.Load(p); ok && time.Since(s.(flash).at) < flashLifetime {
		return s.(flash)
	}
	return flash{}
}

// watchPanes sends the panes that change from now on, until end is called. ok is false when there are too many watchers.
func (h *home) watchPanes() (changes <-chan pane, end func(), ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.watchers) >= maxWatchers {
		return nil, nil, false
	}
	c := make(chan pane, 16)
	if h.watchers == nil {
		h.watchers = make(map[chan pane]bool)
	}
	h.watchers[c] = true
	return c, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.watchers, c)
	}, true
}

// notifyChanged tells the watchers which panes have changed. If a watcher's queue is full, it misses the change.
func (h *home) notifyChanged(panes ...pane) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for c := range h.watchers {
		for _, p := range panes {
			select {
			case c <- p:
			default:
			}
		}
	}
}

const heartbeatInterval = 15 * time.Second

// streamPaneChanges tells a page which of the home's panes have changed (server-sent events, WHATWG HTML, Section 9.2). What
// changed is not in it: the page is loaded again, and a stream that was interrupted has lost nothing.
func (s *Site) streamPaneChanges(w http.ResponseWriter, r *http.Request, h *home) {
	changes, end, ok := h.watchPanes()
	if !ok {
		http.Error(w, "There are too many pages open.", http.StatusServiceUnavailable)
		return
	}
	defer end()
	control := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	write := func(text string) bool {
		_ = control.SetWriteDeadline(time.Now().Add(heartbeatInterval))
		_, err := w.Write([]byte(text))
		return err == nil && control.Flush() == nil
	}
	if !write("retry: 1000\nevent: begun\ndata: \n\n") {
		return
	}
	beat := time.NewTicker(heartbeatInterval)
	defer beat.Stop()
	for {
		select {
		case p := <-changes:
			if !write(fmt.Sprintf("event: changed\ndata: %s\n\n", p)) {
				return
			}
		case <-beat.C:
			if !write(": still here\n\n") {
				return
			}
		case <-r.Context().Done():
			return
		case <-s.closing.Done():
			return
		}
	}
}
