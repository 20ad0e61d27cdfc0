package deviceapp

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/base/httpserver"
)

const (
	// maxWait is for how long a call of the inbox waits for news. Proxies give up after 30 seconds or more.
	maxWait = 25 * time.Second
	// watchLife bounds how long an open app can miss a change that has no notice, such as a new policy.
	watchLife = 10 * time.Minute
	// maxWaitsOfDevice keeps one token from taking all places of the listener.
	maxWaitsOfDevice = 4
	// maxParallelReads spares the cluster when all apps wake at once, as after a gap in the notices.
	maxParallelReads = 16
	// pauseWithoutRoom is what an app waits before its next call, if the portal can't hold this one.
	pauseWithoutRoom = 5 * time.Second
)

// watch is the version of a device's inbox, which holds until the account's next notice. It outlasts the call that made it. So an app
// that keeps asking about the same version costs the cluster nothing.
type watch struct {
	version string
	changed <-chan struct{}
	until   time.Time
	end     func() // stops following the notices
}

func (w *watch) isCurrent() bool {
	select {
	case <-w.changed:
		return false
	default:
		return time.Now().Before(w.until)
	}
}

// watches are those of the apps that were open within watchLife.
type watches struct {
	reading chan struct{} // has a value for each read of an account

	mu       sync.Mutex // guards the rest
	byDevice map[deviceName]*watch
	waits    map[deviceName]int
}

func newWatches() *watches {
	return &watches{reading: make(chan struct{}, maxParallelReads), byDevice: map[deviceName]*watch{}, waits: map[deviceName]int{}}
}

// inboxCall asks for the inbox, as soon as its version is another than Seen.
type inboxCall struct {
	Token string `json:"token"`
	Seen  string `json:"seen"`
}

// inboxAnswer is the response to an inboxCall. Inbox is nil if nothing has changed.
type inboxAnswer struct {
	Inbox   *inbox `json:"inbox,omitzero"`
	PauseMS int64  `json:"pause_ms,omitzero"`
}

func (app *App) serveInbox(w http.ResponseWriter, r *http.Request) {
	answer, err := app.awaitInbox(w, r)
	app.writeAnswer(w, r, answer, err)
}

func (app *App) awaitInbox(w http.ResponseWriter, r *http.Request) (inboxAnswer, error) {
	var call inboxCall
	if err := readCall(r, &call); err != nil {
		return inboxAnswer{}, err
	}
	device, err := app.openToken(call.Token)
	if err != nil {
		return inboxAnswer{}, err
	}
	leave, hasRoom := app.watches.beginWait(device)
	defer leave()
	hasRoom = hasRoom && httpserver.Park(w, r)          // before the read: after a restart, all apps wait for theirs at once
	deadline := time.After(maxWait - rand.N(maxWait/5)) // so that apps which came at once drift apart
	for current := app.watches.find(device); ; {
		if current == nil || current.version != call.Seen || !current.isCurrent() {
			var box inbox
			if box, current, err = app.fetchInbox(r.Context(), device); err != nil {
				return inboxAnswer{}, err
			} else if box.Version != call.Seen {
				box.translateNames(app.Texts.Choose(r.Header.Get("Accept-Language")).ForCompany(app.Company, app.Help))
				return inboxAnswer{Inbox: &box}, nil
			}
		}
		if !hasRoom {
			return inboxAnswer{PauseMS: pauseWithoutRoom.Milliseconds()}, nil
		}
		select {
		case <-current.changed:
		case <-time.After(time.Until(current.until)):
		case <-deadline:
			return inboxAnswer{}, nil
		case <-r.Context().Done():
			return inboxAnswer{}, r.Context().Err()
		}
	}
}

// fetchInbox reads the account, and leaves a watch for the device.
func (app *App) fetchInbox(ctx context.Context, name deviceName) (inbox, *watch, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	select {
	case app.watches.reading <- struct{}{}:
		defer func() { <-app.watches.reading }()
	case <-ctx.Done():
		return inbox{}, nil, ctx.Err()
	}
	changed, stop := app.Watcher.Changed(name.Account) // before the read, so that no notice falls between them
	account, device, err := app.fetchDevice(ctx, name)
	if err != nil {
		stop()
		return inbox{}, nil, err
	}
	box := newInbox(account, device)
	fresh := &watch{version: box.Version, changed: changed, until: time.Now().Add(watchLife)}
	app.watches.keep(name, fresh, stop)
	return box, fresh, nil
}

// keep replaces a device's watch. It calls stop when the watch is over, or is replaced in its turn.
func (all *watches) keep(device deviceName, fresh *watch, stop func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if former := all.byDevice[device]; former != nil {
		former.end()
	}
	all.byDevice[device] = fresh
	expiry := time.AfterFunc(time.Until(fresh.until), func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if all.byDevice[device] == fresh {
			delete(all.byDevice, device)
			stop()
		}
	})
	fresh.end = func() {
		expiry.Stop()
		stop()
	}
}

func (all *watches) find(device deviceName) *watch {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byDevice[device]
}

// beginWait counts a device's calls that are under way. Call leave in any case.
func (all *watches) beginWait(device deviceName) (leave func(), hasRoom bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.waits[device]++
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if all.waits[device]--; all.waits[device] == 0 {
			delete(all.waits, device)
		}
	}, all.waits[device] <= maxWaitsOfDevice
}
