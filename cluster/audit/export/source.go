package export

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"strconv"
	"strings"

	"strongroom.internal/cluster/audit"
)

// Source is where a log is read from. It is not trusted. It has to be safe for concurrent use.
type Source interface {
	// Trees lists the log's trees, the oldest first.
	Trees(ctx context.Context) ([]Tree, error)
	// Policy is the C2SP tlog-policy that the cluster proposes.
	Policy(ctx context.Context) ([]byte, error)
	// Read reads a resource of a tree, named as C2SP tlog-tiles does. An error that matches fs.ErrNotExist says that there
	// is none; any other, that it could not be read.
	Read(ctx context.Context, tree, path string) ([]byte, error)
}

// Tree is what a source says of a tree.
type Tree = audit.TreeState

// fetchTile reads a tile or bundle. A partial one that is gone is cut from the full one.
func fetchTile(ctx context.Context, s Source, f tileFile) ([]byte, error) {
	b, err := s.Read(ctx, f.name, f.resourcePath())
	if errors.Is(err, fs.ErrNotExist) && f.isPartial() {
		full := f
		full.W = tileWidth
		var all []byte
		if all, err = s.Read(ctx, f.name, full.resourcePath()); err == nil {
			b, err = f.cutFromFull(all)
		}
	}
	if err != nil {
		return nil, faultIfMissing(f.name, f.path(), err)
	}
	if len(b) > f.maxSize() {
		return nil, tooLongFault(f.name, f.path(), f.maxSize())
	}
	return b, nil
}

// exportState is what an export starts from: the manifest, the policy and the checkpoints. It doesn't change until the export
// is done.
type exportState struct {
	Manifest    *Manifest `json:"manifest"`
	Policy      []byte    `json:"policy"`
	Checkpoints [][]byte  `json:"checkpoints"` // of the manifest's trees; nil where there is none
	// Request is what the caller has asked for. The manifest differs from it where the source lacks something.
	Request *exportRequest `json:"request"`
	Caveats []string       `json:"caveats"`
}

// exportRequest is the part of a Config that must be the same when an export is continued.
type exportRequest struct {
	Asked Asked `json:"asked"`
	Since Since `json:"since"`
}

func newExportRequest(c Config) *exportRequest {
	r := &exportRequest{Asked: c.Asked}
	if c.Since != nil {
		r.Since = Since{Tree: c.Since.Tree(), Size: c.Since.Size}
	}
	return r
}

// planExport reads the policy and the checkpoints of a source, and makes the manifest.
func planExport(ctx context.Context, s Source, c Config) (*exportState, error) {
	proposed, err := s.Policy(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the proposed policy: %w", err)
	}
	trees, err := listSignedTrees(ctx, s)
	if err != nil {
		return nil, err
	}
	proposed = appendDeletion(appendSignerChanges(proposed, c.SignerChanges), LogBeginning(trees))
	if len(proposed) > maxPolicy {
		return nil, tooLongFault("", policyName, maxPolicy)
	}
	v := &exportState{Policy: proposed, Request: newExportRequest(c), Manifest: &Manifest{
		Format: manifestFormat, Asked: c.Asked, Policy: sha256Hex(proposed),
		TrustDomain: strings.TrimSuffix(trees[0].Origin, audit.Origin("", trees[0].Name)), // validate compares
	}}
	for k, t := range trees {
		mt := ManifestTree{Name: t.Name, Origin: t.Origin, First: t.First, Size: t.Size, Minimum: t.Minimum / pruneUnit * pruneUnit}
		checkpoint, size, err := fetchCheckpoint(ctx, s, t.Name)
		switch newest := k == len(trees)-1; {
		case err != nil && (newest || !errors.Is(err, fs.ErrNotExist)):
			return nil, err
		case newest: // it may have grown since it was listed
			mt.Checkpoint, mt.Size = sha256Hex(checkpoint), size
		case size < t.Size: // nobody has signed its end, but the next tree vouches for it
			checkpoint = nil
		default:
			mt.Checkpoint = sha256Hex(checkpoint)
		}
		v.Checkpoints = append(v.Checkpoints, checkpoint)
		v.Manifest.Trees = append(v.Manifest.Trees, mt)
	}
	var caveat string
	if v.Manifest.Since, caveat = planSince(c.Since, trees); caveat != "" {
		v.Caveats = append(v.Caveats, caveat)
	}
	if err := v.Manifest.checkLogReachesSince(); err != nil {
		return nil, err
	}
	if err := v.resolveRange(ctx, s, trees); err != nil {
		return nil, err
	}
	if err := v.Manifest.validate(); err != nil {
		return nil, fmt.Errorf("the log can't be exported with these settings: %w", err)
	}
	return v, nil
}

// fetchCheckpoint returns a tree's checkpoint, and the size that it claims.
func fetchCheckpoint(ctx context.Context, s Source, tree string) (checkpoint []byte, size int64, _ error) {
	path := tree + "/" + checkpointName
	checkpoint, err := s.Read(ctx, tree, checkpointName)
	if err != nil {
		return nil, 0, fmt.Errorf("reading the checkpoint of tree %s: %w", tree, err)
	}
	if len(checkpoint) > maxCheckpoint {
		return nil, 0, tooLongFault(tree, path, maxCheckpoint)
	}

	if _, size, _, err = parseUnverifiedCheckpoint(checkpoint); err != nil {
		return nil, 0, fileFault(tree, path, "%v", err)
	}
	return checkpoint, size, nil
}

// listSignedTrees returns the trees up to the newest that has a checkpoint.
func listSignedTrees(ctx context.Context, s Source) ([]Tree, error) {
	trees, err := s.Trees(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the log's trees: %w", err)
	}
	for len(trees) > 0 && trees[len(trees)-1].Signed == 0 {
		trees = trees[:len(trees)-1]
	}
	if len(trees) == 0 {
		return nil, errors.New("the log has no signed checkpoint yet")
	}
	if len(trees) > maxTrees {
		return nil, fmt.Errorf("the log's server lists %d trees, but an export can have at most %d. A log has one "+
			"for each year and each restore, so suspect this server, and ask another", len(trees), maxTrees)
	}
	for _, t := range trees {
		if !treeNames.MatchString(t.Name) || t.Minimum < 0 || t.Size < 1 || t.First < 0 || t.First > maxIndex-t.Size || t.Minimum > t.Size {
			return nil, fmt.Errorf("listing the log's trees: %q is not a tree of a log", t.Name)
		}
	}
	return trees, nil
}

// resolveRange finds where the range begins and ends that was asked for, and leaves only the trees that the export needs. What
// it reads is not verified yet: the export itself will show whether the range is right.
func (v *exportState) resolveRange(ctx context.Context, s Source, trees []Tree) error {
	m := v.Manifest
	from, to, err := parseRange(m.Asked.From, m.Asked.To)
	if err != nil {
		return err
	}
	l := timeLocator{ctx: ctx, source: s}
	for k, t := range trees {
		t.Size = m.Trees[k].Size
		l.trees = append(l.trees, t)
	}
	beginning := LogBeginning(trees)
	switch from.kind {
	case boundOpen:
		if m.From = beginning; beginning > 0 {
			m.Asked.From = strconv.FormatInt(beginning, 10)
			v.Caveats = append(v.Caveats, fmt.Sprintf("the export begins at entry %d: older entries are deleted", beginning))
		}
	case boundIndex:
		m.From = from.index
	case boundTime:
		if m.From, err = l.findFirstEntry(func(milli int64) bool { return milli >= from.milli }); err != nil {
			return err
		}
	}
	switch to.kind {
	case boundOpen:
		m.To = m.endIndex()
	case boundIndex:
		m.To = min(to.index+1, m.endIndex())
	case boundTime:
		if m.To, err = l.findFirstEntry(func(milli int64) bool { return milli > to.milli }); err != nil {
			return err
		}
	}
	if m.From >= m.endIndex() && from.kind == boundIndex {
		return fmt.Errorf("the log has no entry %d: its newest checkpoint ends with %d", m.From, m.endIndex()-1)
	}
	lo, _ := m.neededRange()
	if lo < beginning || beginning > 0 && m.To <= beginning {
		return &DeletedError{Before: beginning}
	}
	if m.To < m.From {
		return fmt.Errorf("the range from %s to %s ends before it begins", m.Asked.From, m.Asked.To)
	}
	oldest := 0
	for ; oldest < len(m.Trees)-1; oldest++ {
		if t := m.Trees[oldest]; lo < t.First+t.Size || m.Since != nil && m.Since.Tree == t.Name {
			break
		}
	}
	m.Trees, v.Checkpoints = m.Trees[oldest:], v.Checkpoints[oldest:]
	for k, t := range l.trees[oldest:] {
		m.Trees[k].From = min(max(m.From-t.First, 0), t.Size)
		m.Trees[k].To = min(max(m.To-t.First, 0), t.Size)
	}
	return nil
}

// timeLocator looks up entries by time.
type timeLocator struct {
	ctx    context.Context
	source Source
	trees  []Tree
}

// findFirstEntry returns the index of the first entry whose time is late enough, or the index after the last entry. Times never
// run backwards, so a binary search works.
func (l *timeLocator) findFirstEntry(late func(milli int64) bool) (int64, error) {
	var all int64 // bundles that are there
	for _, t := range l.trees {
		all += l.bundleCount(t)
	}
	var failed error
	at := sort.Search(int(all), func(i int) bool {
		if failed != nil {
			return true
		}
		leaves, _, err := l.readBundle(int64(i))
		if failed = err; err != nil {
			return true
		}
		return late(leaves[len(leaves)-1].entry.Time)
	})
	if failed != nil {
		return 0, failed
	}
	end := l.trees[len(l.trees)-1]
	if int64(at) == all {
		return end.First + end.Size, nil
	}
	leaves, index, err := l.readBundle(int64(at))
	if err != nil {
		return 0, err
	}
	for k := range leaves {
		if late(leaves[k].entry.Time) {
			return index + int64(k), nil
		}
	}
	return 0, errors.New("looking up a time: the log's server gives inconsistent answers")
}

func (l *timeLocator) bundleCount(t Tree) int64 {
	if t.Minimum == t.Size {
		return 0
	}
	return (t.Size-1)/tileWidth + 1 - t.Minimum/tileWidth
}

// readBundle reads the i-th bundle of those that are there.
func (l *timeLocator) readBundle(i int64) (leaves []leaf, index int64, err error) {
	for k, t := range l.trees {
		n := l.bundleCount(t)
		if i >= n {
			i -= n
			continue
		}
		i += t.Minimum / tileWidth
		f := newTileFile(k, t.Name, bundleLevel, i, widthOfTile(t.Size, bundleLevel, i))
		b, err := fetchTile(l.ctx, l.source, f)
		if err != nil {
			return nil, 0, fmt.Errorf("looking up a time: %w", err)
		}
		c := f.parse(b)
		if c.formatError != "" {
			return nil, 0, fileFault(t.Name, f.path(), "%s", c.formatError)
		}
		for k := range c.leaves {
			if err := c.leaves[k].err; err != nil {
				return nil, 0, fileFault(t.Name, f.path(), "entry %d: %v", t.First+i*tileWidth+int64(k), err)
			}
		}
		return c.leaves, t.First + i*tileWidth, nil
	}
	return nil, 0, errors.New("internal error: looking up a time needs a bundle of entries that is outside the log")
}
