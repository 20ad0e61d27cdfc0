package engine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
)

// restartHeartbeats is how many heartbeats a member can be away before that is an error. A machine boots in this time.
const restartHeartbeats = 300

// steadyAfter is how long a member must have answered each ping, or none, before that says something about a link.
// Otherwise, a restart would look like a cut link: the others notice it at different times.
const steadyAfter = 10 * time.Second

// absence is the time in which a member doesn't answer.
type absence struct {
	since time.Time
	long  bool // it was logged as an error
}

// logAbsence logs, once each, that a member has gone, that it stays away, and that it is back. err is that of a ping.
func (r *Raft) logAbsence(id string, err error) {
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	if err != nil {
		delete(r.watch.present, id)
	} else if r.watch.present[id].IsZero() {
		r.watch.present[id] = time.Now()
	}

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

// listSteadyMembers returns the members that have answered each of this node's pings for steadyAfter.
func (w *peerWatch) listSteadyMembers() (ids []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range w.present {
		if w.isSteady(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// isSteady reports whether a member has answered each ping for steadyAfter. The caller holds mu.
func (w *peerWatch) isSteady(id string) bool {
	_, isHeard := w.findCurrentReport(id)
	return isHeard && time.Since(w.present[id]) >= steadyAfter
}

// findWitnessOfCutLink returns a member that reaches another one, which this node hasn't reached for steadyAfter. It
// returns "" if there is none. The caller holds mu.
func (w *peerWatch) findWitnessOfCutLink(id string, members []Member) string {
	if a, isAbsent := w.absent[id]; !isAbsent || time.Since(a.since) < steadyAfter {
		return ""
	}

	for _, m := range members {
		if w.isSteady(m.ID) && slices.Contains(w.reports[m.ID].reaches, id) {
			return m.ID
		}
	}
	return ""
}

// slowPingsOfSlowLink is how many pings in a row must be slow. A busy machine delays only some.
const slowPingsOfSlowLink = 8

// linkTimes describes the latest pings to a member, as far as they were all slow.
type linkTimes struct {
	slowPings int
	fastest   time.Duration
}

func (l linkTimes) add(took, slowFrom time.Duration) linkTimes {
	switch {
	case took < slowFrom:
		return linkTimes{}
	case l.slowPings == 0:
		return linkTimes{slowPings: 1, fastest: took}
	}
	return linkTimes{slowPings: l.slowPings + 1, fastest: min(l.fastest, took)}
}

// findSlowRoundTrip returns 0 unless the link is slow.
func (l linkTimes) findSlowRoundTrip() time.Duration {
	if l.slowPings < slowPingsOfSlowLink {
		return 0
	}
	return l.fastest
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
