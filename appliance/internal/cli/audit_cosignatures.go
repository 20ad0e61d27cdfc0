package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
)

const (
	// nodeSignatureWait is how long a download waits for the nodes beyond the majority.
	nodeSignatureWait = 5 * time.Second
	// witnessSignatureWait allows for two slow answers: the leader may just have shown an earlier checkpoint.
	witnessSignatureWait = 35 * time.Second

	signaturePollInterval = 200 * time.Millisecond
)

// awaitCosignatures returns a checkpoint that is at least as new as the given one, and that all nodes and witnesses
// have signed, if they do so in time. A fresh checkpoint has only a majority of the nodes, and an auditor's policy can
// demand more. The caller still has to verify the result.
func (l clusterLog) awaitCosignatures(ctx context.Context, tree string, checkpoint []byte) ([]byte, error) {
	log, err := l.cluster.GetLog(ctx)
	if err != nil {
		return nil, err
	}
	best, isSigned := findMissingSigners(log, checkpoint)
	if !isSigned || !isNewestSignedTree(log.Trees, tree) { // the next tree vouches for an older one
		return checkpoint, nil
	}

	minSize := best.size
	if len(best.witnesses) > 0 {
		l.say("waiting up to %v for the witnesses to sign", witnessSignatureWait)
	}
	for began := time.Now(); time.Since(began) < best.longestWait(); {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(signaturePollInterval):
		}

		next, err := l.readCosignedCheckpoint(ctx, tree, minSize)
		if err != nil {
			return nil, err
		}
		missing, isSigned := findMissingSigners(log, next)
		if isSigned && missing.size >= minSize && missing.areFewerThan(best) {
			checkpoint, best = next, missing
		}
	}

	if names := slices.Concat(best.nodes, best.witnesses); len(names) > 0 {
		l.say("%s didn't sign the checkpoint in time. If your policy file demands that, "+
			"see `strongroom cluster status`, and try again later", strings.Join(names, " and "))
	}
	return checkpoint, nil
}

// readCosignedCheckpoint falls back on the newest checkpoint, for a node that lags.
func (l clusterLog) readCosignedCheckpoint(ctx context.Context, tree string, minSize int64) ([]byte, error) {
	checkpoint, err := l.cluster.GetCosignedCheckpoint(ctx, tree, wire.CosignedCheckpointQuery{MinSize: minSize})
	if err != nil {
		return l.cluster.LogResource(ctx, tree, "checkpoint")
	}
	return checkpoint, nil
}

func isNewestSignedTree(trees []wire.LogTree, name string) bool {
	for _, t := range slices.Backward(trees) {
		if t.Signed > 0 {
			return t.Name == name
		}
	}
	return false
}

// missingSigners says who hasn't signed a checkpoint.
type missingSigners struct {
	size             int64 // of the checkpoint
	nodes, witnesses []string
}

// findMissingSigners goes by the policy that the cluster proposes. isSigned is false if even that isn't satisfied.
func findMissingSigners(log *wire.Log, checkpoint []byte) (missing missingSigners, isSigned bool) {
	policy, err := audit.ParsePolicy([]byte(log.Policy))
	if err != nil {
		return missing, false
	}
	head, err := policy.Open(checkpoint)
	if err != nil {
		return missing, false
	}

	missing.size = head.Size
	for _, id := range policy.ListNodes(strings.TrimSuffix(head.Origin, audit.Origin("", head.Tree()))) {
		if !slices.Contains(head.Signed, id) {
			missing.nodes = append(missing.nodes, "node "+id)
		}
	}
	for i, w := range log.Witnesses {
		if !slices.Contains(head.Signed, audit.WitnessName(i)) {
			missing.witnesses = append(missing.witnesses, fmt.Sprintf("the witness at %q", w.URL))
		}
	}
	return missing, true
}

func (m missingSigners) longestWait() time.Duration {
	switch {
	case len(m.witnesses) > 0:
		return witnessSignatureWait
	case len(m.nodes) > 0:
		return nodeSignatureWait
	}
	return 0
}

// areFewerThan counts the witnesses first.
func (m missingSigners) areFewerThan(other missingSigners) bool {
	if len(m.witnesses) != len(other.witnesses) {
		return len(m.witnesses) < len(other.witnesses)
	}
	return len(m.nodes) < len(other.nodes)
}
