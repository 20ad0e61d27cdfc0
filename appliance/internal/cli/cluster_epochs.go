package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"strongroom.internal/api/wire"
)

// findEpoch returns the epoch of a node's log. A restore begins a tree such as 2026-e2, in all releases.
func findEpoch(log *wire.Log) int {
	epoch := 1
	for _, tree := range log.Trees {
		_, suffix, _ := strings.Cut(tree.Name, "-e")
		if number, err := strconv.Atoi(suffix); err == nil {
			epoch = max(epoch, number)
		}
	}
	return epoch
}

// queryOutsiders asks the configured addresses that no member has. Nodes of another epoch may answer there.
func (in *inspector) queryOutsiders(ctx context.Context, members []nodeStatus) (outsiders []nodeStatus) {
	for _, address := range in.nodes {
		if !slices.ContainsFunc(members, func(n nodeStatus) bool { return n.APIAddress == address }) {
			outsiders = append(outsiders, nodeStatus{APIAddress: address})
		}
	}

	var asking sync.WaitGroup
	for i := range outsiders {
		asking.Go(func() {
			if log := new(wire.Log); in.getJSON(ctx, outsiders[i].APIAddress, "/v1/log", log) == nil {
				outsiders[i].epoch = findEpoch(log)
			}
		})
	}
	asking.Wait()
	return outsiders
}

// epochTroubles reports nodes from before a restore that serve beside restored ones.
func (s *clusterStatus) epochTroubles() []wire.Trouble {
	addresses := map[int][]string{}
	for _, n := range slices.Concat(s.Nodes, s.outsiders) {
		if n.epoch > 0 {
			addresses[n.epoch] = append(addresses[n.epoch], n.APIAddress)
		}
	}
	if len(addresses) < 2 {
		return nil
	}

	var groups []string
	for _, epoch := range slices.Sorted(maps.Keys(addresses)) {
		groups = append(groups, fmt.Sprintf("epoch %d at %s", epoch, strings.Join(addresses[epoch], ", ")))
	}
	return []wire.Trouble{{
		Cause: "epochs-differ", Severity: wire.SeverityCritical,
		Text: "nodes of different epochs serve, so a code may work twice: " + strings.Join(groups, "; "),
		Fix:  `Switch off the nodes that you have given up. See "Old nodes stop by themselves" in disaster-recovery.md.`,
	}}
}
