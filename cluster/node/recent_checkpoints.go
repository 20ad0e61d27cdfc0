package node

import (
	"cmp"
	"slices"
	"sync"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
)

// maxRecentCheckpoints is enough for the time that a witness has to answer, at ten checkpoints a second. It also bounds
// the cosignatures that are kept.
const maxRecentCheckpoints = 256

// recentCheckpoints keeps the last checkpoints and cosignatures in memory. The state has only the newest checkpoint,
// which a busy log replaces before a witness has answered.
type recentCheckpoints struct {
	mu           sync.Mutex
	checkpoints  []machine.Checkpoint
	cosignatures []machine.Cosign // not verified
}

func (r *recentCheckpoints) addCheckpoint(c machine.Checkpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()

	isSame := func(old machine.Checkpoint) bool { return old.Tree == c.Tree && old.Size == c.Size }
	r.checkpoints = appendRecent(slices.DeleteFunc(r.checkpoints, isSame), c)
}

func (r *recentCheckpoints) addCosignature(c machine.Cosign) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.cosignatures = appendRecent(r.cosignatures, c)
}

func appendRecent[T any](list []T, value T) []T {
	return append(list[max(0, len(list)+1-maxRecentCheckpoints):], value)
}

func (r *recentCheckpoints) copyAll() ([]machine.Checkpoint, []machine.Cosign) {
	r.mu.Lock()
	defer r.mu.Unlock()

	return slices.Clone(r.checkpoints), slices.Clone(r.cosignatures)
}

// LogCosignedCheckpoint returns the recent checkpoint of a tree that the most witnesses have signed, and among those
// the most nodes. It has at least minSize entries; if this node has none, the error is ErrNotFound.
func (n *Node) LogCosignedCheckpoint(tree string, minSize int64) ([]byte, error) {
	info, errCluster := n.Cluster()
	newest, errNewest := n.latestCheckpoint(tree)
	witnesses, errWitnesses := View(n, machine.State.Witnesses)
	if err := cmp.Or(errCluster, errNewest, errWitnesses); err != nil {
		return nil, err
	}

	recent, cosignatures := n.Hooks.recentCheckpoints.copyAll()
	var candidates []machine.Checkpoint
	for _, c := range append(recent, newest) {
		if c.Tree == tree && c.Size >= minSize && c.Size <= newest.Size {
			candidates = append(candidates, withCosignatures(c, info.TrustDomain, witnesses, cosignatures))
		}
	}
	if len(candidates) == 0 {
		return nil, ErrNotFound
	}

	best := slices.MaxFunc(candidates, func(a, b machine.Checkpoint) int {
		return cmp.Or(len(a.Witnesses)-len(b.Witnesses), len(a.Lines)-len(b.Lines), cmp.Compare(a.Size, b.Size))
	})
	return best.Note(info.TrustDomain), nil
}

// withCosignatures returns the checkpoint with a valid cosignature of each witness that has made one.
func withCosignatures(
	c machine.Checkpoint, trustDomain string, witnesses []audit.Witness, cosignatures []machine.Cosign,
) machine.Checkpoint {
	c.Witnesses = slices.Clone(c.Witnesses)
	for _, s := range cosignatures {
		isListed := slices.ContainsFunc(witnesses, func(w audit.Witness) bool { return w.VKey == s.VKey })
		hasSigned := slices.ContainsFunc(c.Witnesses, func(w machine.Cosignature) bool { return w.VKey == s.VKey })
		if s.Size == c.Size && isListed && !hasSigned && audit.CheckLine(c.Text(trustDomain), s.Line, s.VKey) == nil {
			c.Witnesses = append(c.Witnesses, machine.Cosignature{VKey: s.VKey, Line: s.Line})
		}
	}
	return c
}
