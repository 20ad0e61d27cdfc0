package radius

import (
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// dropLog counts the requests that got no answer, by sender and reason. It logs the counts once a minute at most, so that nobody
// can fill the log by sending packets.
type dropLog struct {
	log        hclog.Logger
	mu         sync.Mutex
	counts     map[string]int
	cause      error // the last one
	loggedAt   time.Time
	flushTimer *time.Timer // runs while there are counts
}

const (
	dropLogInterval = time.Minute
	// maxSenders is the number of counts that name their sender, in one line of the log.
	maxSenders = 16
)

func (d *dropLog) add(sender netip.Addr, why string, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.counts == nil {
		d.counts = make(map[string]int)
		d.flushTimer = time.AfterFunc(dropLogInterval-min(time.Since(d.loggedAt), dropLogInterval), d.flush)
	}
	key := fmt.Sprintf("from %v, %s", sender.Unmap(), why)
	if d.counts[key] == 0 && len(d.counts) >= maxSenders {
		key = "from others, " + why
	}
	d.counts[key]++
	if cause != nil {
		d.cause = cause
	}
}

// flush logs the counts that were not logged yet.
func (d *dropLog) flush() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.counts == nil {
		return
	}
	d.flushTimer.Stop()
	args := []any{"requests", d.counts}
	if d.cause != nil {
		args = append(args, "cause", d.cause)
	}
	d.log.Warn("some requests got no answer", args...)
	d.counts, d.cause, d.loggedAt = nil, nil, time.Now()
}
