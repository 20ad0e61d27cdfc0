package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
)

// restartHeartbeats is how many heartbeats a member can be away before that is an error. A machine boots in this time.
const restartHeartbeats = 300

// absence is the time in which a member doesn't answer.
type absence struct {
	since time.Time
	long  bool // it was logged as an error
}

// logAbsence logs, once each, that a member has gone, that it stays away, and that it is back. err is that of a ping.
func (r *Raft) logAbsence(id string, err error) {
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	a, away := r.watch.absent[id]
	why := strings.TrimPrefix(fmt.Sprint(err), errNoLeader.Error()+": ")
	switch {
	case r.life.Err() != nil:
	case err == nil && away:
		delete(r.watch.absent, id)
		r.cfg.Logger.Info("a node is back", "node", id, "after", time.Since(a.since).Round(time.Second))
	case err != nil && !away:
		r.watch.absent[id] = absence{since: time.Now()}
		r.cfg.Logger.Info("a node is away", "node", id, "why", why)
	case err != nil && !a.long && time.Since(a.since) > restartHeartbeats*r.cfg.Heartbeat:
		r.watch.absent[id] = absence{a.since, true}
		r.cfg.Logger.Error("a node stays away for longer than a restart takes", "node", id, "why", why)
	}
}

// quietLogger is the logger for the Raft library, which complains several times a second about a node that is away. It lowers
// these lines to the debug level: logAbsence says it once.
type quietLogger struct{ hclog.Logger }

var absenceMessages = []string{
	"failed to appendEntries to", "failed to heartbeat to", "failed to make requestVote RPC", "failed to decode incoming command",
	"failed to flush response", "failed to contact", "appendEntries rejected", "peer has newer term",
}

func (c quietLogger) Error(message string, args ...any) { c.log(hclog.Error, message, args) }
func (c quietLogger) Warn(message string, args ...any)  { c.log(hclog.Warn, message, args) }

func (c quietLogger) log(level hclog.Level, message string, args []any) {
	if start, _, _ := strings.Cut(message, ","); slices.Contains(absenceMessages, start) {
		level = hclog.Debug
	}
	c.Log(level, message, args...)
}
