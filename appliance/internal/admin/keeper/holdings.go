package keeper

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/machine"
)

// Holdings say which entries of the cluster's log a folder or an SQL archive has.
type Holdings struct {
	// Copies are unsigned. Each begins with the first entry that the nodes have of its tree, and ends at the first gap.
	Copies []machine.LogCopy
	// Faults name the files that don't verify.
	Faults []error
	// Gaps name the entries that are missing between the other exports.
	Gaps []error

	spans     []span        // in order; none touches another
	beginning int64         // the index from which the cluster can export its log
	starts    []export.Mark // of each export's part in each tree
	unbroken  export.Mark   // the entry from which none is missing
	storage   machine.StorageID
	keepers   []wire.LogKeeper // as the cluster lists them
}

// span is the entries from one index or position up to before another.
type span struct{ from, to int64 }

func mergeSpans(spans []span) (merged []span) {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for _, s := range spans {
		switch last := len(merged) - 1; {
		case s.from >= s.to:
		case last >= 0 && s.from <= merged[last].to:
			merged[last].to = max(merged[last].to, s.to)
		default:
			merged = append(merged, s)
		}
	}
	return merged
}

// Range returns the index of the folder's first entry, and the index after its last.
func (h *Holdings) Range() (from, to int64) {
	if len(h.spans) == 0 {
		return 0, 0
	}
	return h.spans[0].from, h.spans[len(h.spans)-1].to
}

// findFirstMissing returns the first entry, from a given one on, that merged spans lack.
func findFirstMissing(spans []span, from int64) int64 {
	for _, s := range spans {
		if s.from <= from && from < s.to {
			return s.to
		}
	}
	return from
}

// findNextExportStart lets the next export share one entry with the one before. That links them across a tree's end too.
func (h *Holdings) findNextExportStart() int64 {
	return max(findFirstMissing(h.spans, h.beginning)-1, h.beginning)
}

// compareWithCluster finds out which entries of the cluster's present log the exports have.
func (k *Keeper) compareWithCluster(ctx context.Context, exports []verifiedExport) (*Holdings, error) {
	log, err := k.Cluster.GetLog(ctx)
	if err != nil {
		return nil, err
	}

	h := &Holdings{keepers: log.Keepers}
	for _, tree := range log.Trees {
		if err := h.addTree(newRemoteTree(ctx, k.Log, tree), exports); err != nil {
			return nil, err
		}
	}

	for _, e := range exports {
		if e.fault != nil {
			h.Faults = append(h.Faults, e.fault)
		}
	}
	for i := 1; i < len(h.spans); i++ {
		h.Gaps = append(h.Gaps, fmt.Errorf("%s lacks the entries %d to %d", k.Dir, h.spans[i-1].to, h.spans[i].from-1))
	}
	return h, h.findUnbrokenStart()
}

// findUnbrokenStart sets unbroken to the first entry of the last span.
func (h *Holdings) findUnbrokenStart() error {
	if len(h.spans) == 0 {
		return nil
	}

	i := slices.IndexFunc(h.starts, func(m export.Mark) bool { return m.Index == h.spans[len(h.spans)-1].from })
	if i < 0 {
		return errors.New("the node numbers the log's entries differently from the exports: " +
			"move any exports of another cluster away, or ask another node with --nodes")
	}
	h.unbroken = h.starts[i]
	return nil
}

// addTree adds what the exports have of a tree. Its copy goes by positions in that tree alone, because the tree's
// first index is only one node's word.
func (h *Holdings) addTree(tree *remoteTree, exports []verifiedExport) error {
	var positions []span
	for _, e := range exports {
		s, err := e.findSpanIn(tree)
		if err != nil {
			return err
		}
		positions = append(positions, s)
		h.spans = append(h.spans, span{tree.First + s.from, tree.First + s.to})
		if s.from < s.to {
			h.starts = append(h.starts, e.starts[tree.Origin])
		}
	}
	h.spans = mergeSpans(h.spans)
	if tree.Minimum > 0 {
		h.beginning = tree.First + tree.Minimum
	}

	size := min(findFirstMissing(mergeSpans(positions), tree.Minimum), ProvableSize(tree.LogTree))
	if size <= tree.Minimum {
		return nil
	}
	root, err := tree.readRootAt(size)
	h.Copies = append(h.Copies, machine.LogCopy{Tree: tree.Name, From: tree.Minimum, Size: size, Root: root})
	return err
}

// findSpanIn returns the positions of a tree that an export has. Those that the nodes still have count only if the
// export's root is one of that tree.
func (e verifiedExport) findSpanIn(tree *remoteTree) (span, error) {
	for _, part := range e.trees {
		if part.Origin != tree.Origin {
			continue
		}

		isCutByRestore := tree.Closed && part.Size > tree.Size
		if part.To <= tree.Minimum || isCutByRestore {
			return span{part.From, min(part.To, tree.Minimum)}, nil
		}

		root, err := tree.readRootAt(min(part.Size, tree.Size))
		if err == nil && hex.EncodeToString(root[:]) != part.Root {
			err = fmt.Errorf("the cluster's tree %s doesn't continue %s. If that export is of another cluster, move it away. "+
				"Otherwise the log was rewritten: keep the export as evidence, and tell the operators", tree.Name, e.path)
		}
		return span{part.From, part.To}, err
	}
	return span{}, nil
}

// ProvableSize returns how much of a tree the cluster can match with a copy, and delete. It needs a checkpoint for
// both, and the end of a closed tree never gets one if a restore came before the nodes had signed it.
func ProvableSize(tree wire.LogTree) int64 {
	if tree.Closed {
		return tree.Signed
	}
	return tree.Size
}

// needsCopy reports whether a tree has entries that can be deleted, now or later.
func needsCopy(tree wire.LogTree) bool {
	return !tree.Closed || tree.Signed-tree.Minimum >= tiles.BundleSize
}
