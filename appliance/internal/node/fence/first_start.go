package fence

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/cluster/machine"
)

// rejectionLife is how long the former members must be silent before a restored node that they have rejected serves.
const rejectionLife = 30 * time.Second

// KeepFormerVoters records how many voters the cluster had before a restore, for the restored node's first start.
func (g *Guard) KeepFormerVoters(members []machine.Member) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.record.FormerVoters = len(listVoters(members))
	return g.storeRecord(g.record)
}

// AwaitFormerMembers offers the notice of a restored node that has never served, and returns when that node may serve,
// or ctx ends. If a majority of the former members rejects the notice, it calls onRejected once, and waits until none
// has for a while. Otherwise, a restart or a lost packet would let an abandoned restore serve its old data.
func (g *Guard) AwaitFormerMembers(ctx context.Context, notice *machine.StopNotice, onRejected func(why error)) {
	r := g.readRecord()
	majority := cmp.Or(r.FormerVoters, len(r.Standing.Former))/2 + 1 // release 1.9.0 recorded no number

	for ; ctx.Err() == nil; pause(ctx, tellInterval) {
		refusals := g.collectRefusals(ctx, notice)
		if len(refusals) < majority {
			return
		}

		maps.DeleteFunc(refusals, func(_, why string) bool { return why == errUndecided.Error() })
		if len(refusals) >= majority {
			onRejected(describeRejection(refusals))
			break
		}
	}

	for heardAt := time.Now(); ctx.Err() == nil && time.Since(heardAt) < rejectionLife; pause(ctx, tellInterval) {
		if len(g.collectRefusals(ctx, notice)) > 0 {
			heardAt = time.Now()
		}
	}
}

// collectRefusals offers a notice to the former members, and returns the reasons of those that don't stop, by node id.
func (g *Guard) collectRefusals(ctx context.Context, notice *machine.StopNotice) map[string]string {
	own, refusals := g.Standing(), map[string]string{}

	var mu sync.Mutex // guards refusals
	var asking sync.WaitGroup
	for _, peer := range g.listReplacedNodes(own) {
		asking.Go(func() {
			answer, err := sendRequest(ctx, peer.Address, request{Epoch: own.Epoch.Number, Notice: notice})
			if err == nil && answer.Cluster == own.Cluster && !answer.IsStopped {
				mu.Lock()
				defer mu.Unlock()
				refusals[peer.ID] = answer.Refusal
			}
		})
	}
	asking.Wait()
	return refusals
}

func describeRejection(refusals map[string]string) error {
	nodes := slices.Sorted(maps.Keys(refusals))
	return fmt.Errorf("the old cluster rejects this restore, so this node doesn't serve. Its nodes %s are running: "+
		"%.300q. If the restore was a test or was abandoned, switch this node off. Otherwise, switch all old nodes off. "+
		`See "Old nodes stop by themselves" in disaster-recovery.md`, strings.Join(nodes, ", "), refusals[nodes[0]])
}
