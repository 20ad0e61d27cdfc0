package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/machine"
)

const (
	// tellInterval is how often a node with a notice tries each former member.
	tellInterval = 250 * time.Millisecond
	// startWait is how long a starting node waits for the members' answers, and then listens for a notice.
	startWait = time.Second
	// warningInterval is how often the log names an address at which a node of another epoch runs.
	warningInterval = time.Minute
)

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// AskMembers asks the other members whether a restore has replaced this node, and stops it if one proves that. It
// reports whether they say that a majority serves without this node.
func (g *Guard) AskMembers(ctx context.Context) (isMajorityServing bool) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	own := g.Standing()

	var serving atomic.Int64
	var asking sync.WaitGroup
	for _, peer := range g.addConfiguredPeers(own.Members) {
		asking.Go(func() {
			answer := g.exchangeNotices(ctx, peer.Address)
			if answer.IsServing && answer.Node == peer.ID && slices.Contains(own.Members, peer) {
				serving.Add(1)
			}
		})
	}
	asking.Wait()
	return 2*int(serving.Load()) > len(own.Members)
}

// AwaitNotice gives a restored cluster the time to reach this node, whose port must be open.
func (g *Guard) AwaitNotice(ctx context.Context) { pause(ctx, startWait) }

// MarkServing lets other starting nodes know that this one has waited, and has heard of no restore. If the node is
// judging a notice, it waits for the verdict.
func (g *Guard) MarkServing() {
	g.judging.Lock()
	defer g.judging.Unlock()

	g.mu.Lock()
	defer g.mu.Unlock()
	g.isServing, g.record.FormerVoters = g.record.Stop == nil, 0
}

// KeepTelling repeats TellFormerMembers until ctx ends. The rounds overlap, so a silent machine delays none.
func (g *Guard) KeepTelling(ctx context.Context) {
	var rounds sync.WaitGroup
	defer rounds.Wait()

	for ctx.Err() == nil {
		rounds.Go(func() { g.TellFormerMembers(ctx) })
		pause(ctx, tellInterval)
	}
}

// TellFormerMembers offers this node's notice, if it has one, to each node that it should stop.
func (g *Guard) TellFormerMembers(ctx context.Context) {
	var telling sync.WaitGroup
	for _, peer := range g.listFormerMembers() {
		telling.Go(func() { g.exchangeNotices(ctx, peer.Address) })
	}
	telling.Wait()
}

func (g *Guard) listFormerMembers() []machine.Peer {
	r := g.readRecord()
	own := r.Standing
	if _, notice := r.findNewestEpoch(); notice == nil {
		return nil
	}
	if r.Stop != nil {
		return g.addConfiguredPeers(slices.Concat(own.Members, own.Former))
	}
	return g.listReplacedNodes(own)
}

// listReplacedNodes returns the former members and the configured peers whose addresses no member has.
func (g *Guard) listReplacedNodes(own machine.Standing) []machine.Peer {
	return slices.DeleteFunc(g.addConfiguredPeers(own.Former), func(former machine.Peer) bool {
		return slices.ContainsFunc(own.Members, func(m machine.Peer) bool { return m.Address == former.Address })
	})
}

// addConfiguredPeers returns some nodes and those of cluster.peers, without this one, and each address once.
func (g *Guard) addConfiguredPeers(known []machine.Peer) []machine.Peer {
	peers := slices.Clone(known)
	for id, address := range g.cfg.Peers() {
		peers = append(peers, machine.Peer{ID: id, Address: address})
	}

	seen := map[string]bool{g.cfg.ClusterAddress(): true}
	return slices.DeleteFunc(peers, func(p machine.Peer) bool {
		isSeen := seen[p.Address]
		seen[p.Address] = true
		return isSeen
	})
}

// exchangeNotices compares epochs with the node at an address. The one with the earlier epoch gets the other's notice.
// The reply is zero unless a node of this cluster has answered.
func (g *Guard) exchangeNotices(ctx context.Context, address string) reply {
	r := g.readRecord()
	epoch, notice := r.findNewestEpoch()
	answer, err := sendRequest(ctx, address, request{Epoch: epoch})
	if err != nil || answer.Cluster != r.Standing.Cluster {
		return reply{}
	}

	switch {
	case answer.Notice != nil:
		if err := g.takeNotice(answer.Notice); err != nil && !errors.Is(err, errUndecided) {
			g.warnAbout(address, "another node tells of a restore, which doesn't stop this one", err.Error())
		}
	case notice != nil && answer.Epoch < epoch && !answer.IsStopped:
		told, err := sendRequest(ctx, address, request{Epoch: epoch, Notice: notice})
		if err == nil && !told.IsStopped && told.Refusal != errUndecided.Error() {
			g.reportConflict(address, fmt.Sprintf("the old node %.64q at %s runs, and doesn't stop for the restore: %.300q",
				told.Node, address, told.Refusal))
		}
	}
	return answer
}

func (g *Guard) warnAbout(address, what, why string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if time.Since(g.warnedAt[address]) >= warningInterval {
		g.warnedAt[address] = time.Now()
		g.log.Warn(what, "address", address, "why", fmt.Sprintf("%.600s", why))
	}
}
