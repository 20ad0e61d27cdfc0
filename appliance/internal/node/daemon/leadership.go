package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

const (
	// unfitGracePeriod is how long a leader may have a fault before it hands over. A shorter one isn't worth an election.
	unfitGracePeriod = 2 * time.Second

	// A fault can come and go on all nodes, as when their disks hover at the limit. So each node hands over only a few
	// times within handoverWindow. A missing module gets more, because such a leader can't sign a handshake. A leader
	// with a low disk still serves the other nodes.
	handoverWindow        = 10 * time.Minute
	maxHandoversForDisk   = 1
	maxHandoversForModule = 5
)

// leaderFitness decides when a node should give up leadership.
type leaderFitness struct {
	logFailsSince time.Time   // zero: the log's files can be written
	handovers     []time.Time // within handoverWindow
}

// findReasonToHandOver takes the state of the module and the health of the log. It returns "" if the node should stay.
func (f *leaderFitness) findReasonToHandOver(now time.Time, module hsm.State, logError error) string {
	f.handovers = slices.DeleteFunc(f.handovers, func(at time.Time) bool { return now.Sub(at) > handoverWindow })
	if logError == nil {
		f.logFailsSince = time.Time{}
	} else if f.logFailsSince.IsZero() {
		f.logFailsSince = now
	}

	isModuleGone := module.Status != hsm.Ready && now.Sub(module.Since) >= unfitGracePeriod
	isLogFailing := logError != nil && now.Sub(f.logFailsSince) >= unfitGracePeriod
	switch {
	case isModuleGone && len(f.handovers) < maxHandoversForModule:
		return "the module is gone: " + module.Reason
	case isLogFailing && len(f.handovers) < maxHandoversForDisk:
		return "the key-usage log: " + logError.Error()
	}
	return ""
}

func (f *leaderFitness) recordHandover(now time.Time) { f.handovers = append(f.handovers, now) }

// transferLeadershipWhenUnfit hands leadership to a ready node while this node's module is gone, its log's files
// can't be written, or it waits for the floor, until ctx ends. It also keeps n.ready up to date.
func (n *Node) transferLeadershipWhenUnfit(ctx context.Context) {
	var fitness leaderFitness
	lastWarning := ""
	for tick := time.Tick(unfitGracePeriod / 4); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}

		module, logError := n.pool.State(), n.Engine.Log().Health()
		n.ready.Store(module.Status == hsm.Ready && logError == nil && n.node.Usable() == nil)
		why := fitness.findReasonToHandOver(time.Now(), module, logError)
		if errors.As(n.node.CheckFloor(), new(node.FloorError)) {
			// Only a leader delivers notices, and this one doesn't. A ready node runs an older release, so it keeps the lead.
			why = "the feature level is too low for this release"
		}
		if why == "" || !n.isLeader() {
			lastWarning = ""
			continue
		}

		switch err := n.Engine.TransferLeadershipToReadyVoter(ctx); {
		case err == nil || !n.isLeader():
			fitness.recordHandover(time.Now())
			n.log.Warn("handed leadership over", "why", why)
		case err.Error() != lastWarning:
			lastWarning = err.Error()
			n.log.Warn("this node leads until another one can take over", "why", why, "error", err)
		}
	}
}

func (n *Node) isLeader() bool { return n.Engine.Status().State == "leader" }
