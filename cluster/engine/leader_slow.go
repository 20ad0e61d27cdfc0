package engine

import (
	"maps"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// slowGracePeriod is how long another voter must be clearly better before the leader hands over. Within it, a fault
	// that they share shows in that voter's reports too.
	slowGracePeriod = 2 * time.Second
	// slowHandoverInterval is the least time between two of a node's handovers for slowness, unless a member has stopped
	// or come back meanwhile. The lead has then returned for another reason than a fault that follows it.
	slowHandoverInterval = 5 * time.Minute
	// firstHandoverRetry is the pause after a handover that has failed. It doubles each time, because the leader commits
	// nothing during a try.
	firstHandoverRetry = 2 * time.Second
)

// handOverWhenSlow hands leadership over while another voter is clearly fitter, until the node stops.
func (r *Raft) handOverWhenSlow() {
	var slowSince, nextTry, handedOverAt time.Time
	var presentAtHandover map[string]time.Time
	retryPause := firstHandoverRetry

	for tick := time.Tick(slowGracePeriod / 8); ; {
		select {
		case <-tick:
		case <-r.stopping:
			return
		}

		why := r.findReasonToHandOver()
		if why == "" {
			slowSince = time.Time{}
			continue
		}
		if slowSince.IsZero() {
			slowSince = time.Now()
		}
		isFlapping := time.Since(handedOverAt) < slowHandoverInterval && maps.Equal(presentAtHandover, r.watch.copyPresence())
		if time.Since(slowSince) < slowGracePeriod || time.Now().Before(nextTry) || isFlapping {
			continue
		}

		if err := r.transferToFitterVoter(); err != nil {
			r.cfg.Logger.Warn("this node leads until another one can take over", "why", why, "error", err)
			nextTry, retryPause = time.Now().Add(retryPause), min(2*retryPause, slowHandoverInterval)
			continue
		}
		r.cfg.Logger.Warn("handed leadership over", "why", why)
		handedOverAt, presentAtHandover, retryPause = time.Now(), r.watch.copyPresence(), firstHandoverRetry
	}
}

// copyPresence returns since when each member has answered every ping.
func (w *peerWatch) copyPresence() map[string]time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.present)
}

// findReasonToHandOver compares this node with the last reports of the ready voters. It returns "" unless this node leads.
func (r *Raft) findReasonToHandOver() string {
	if r.raft.State() != raft.Leader {
		return ""
	}
	own, members := r.measureFitness(), r.knownMembers()

	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	for _, m := range members {
		report, isHeard := r.watch.findCurrentReport(m.ID)
		if why := own.findReasonToPrefer(report.fitness); why != "" && m.Voter && isHeard && report.isReady {
			return why
		}
	}
	return ""
}

func (r *Raft) transferToFitterVoter() error {
	own := r.measureFitness()
	err := r.transferToBestVoter(r.life, func(other *Fitness) bool { return own.findReasonToPrefer(other) != "" })
	if r.raft.State() != raft.Leader { // Raft reports a timeout while this node's disk still writes the new term
		return nil
	}
	return err
}
