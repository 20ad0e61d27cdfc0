package archive

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync"

	"filippo.io/torchwood"
	"github.com/jackc/pgx/v5"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// SourceOptions are for NewExportSource.
type SourceOptions struct {
	// Policy is the text of the policy that exports propose. The database has none.
	Policy []byte
	// LastTree leaves out all later trees, and so brings back what a later restore has lost; empty: none is left out.
	LastTree string
	// Progress is told how many rows of a tree are hashed; it can be nil.
	Progress func(Progress)
}

// exportSource serves the rows of an archive as the files of a log. It verifies nothing, because export.Run does.
type exportSource struct {
	options SourceOptions
	trees   []*servedTree // the oldest first

	mu sync.Mutex // guards db, and the trees' hashes
	db *pgx.Conn
}

type servedTree struct {
	*archivedTree
	// hashes has each level from 1 on, from the tile in which the rows begin: 32 bytes for 256 rows. It is nil until a
	// tile above level 0 is needed.
	hashes [][]byte
}

// NewExportSource lets export.Run read an archive, up to its newest checkpoint that has all its rows. It only reads, and
// nothing else may use db meanwhile.
func NewExportSource(ctx context.Context, db *pgx.Conn, o SourceOptions) (export.Source, error) {
	if err := checkSchemaVersion(ctx, db); err != nil {
		return nil, err
	}
	trees, err := loadArchivedTrees(ctx, db)
	if err != nil {
		return nil, err
	}

	if o.LastTree != "" {
		if !slices.ContainsFunc(trees, func(t *archivedTree) bool { return t.name == o.LastTree }) {
			return nil, fmt.Errorf("the archive has no tree %q: `strongroom audit archive check` lists its trees", o.LastTree)
		}
		trees = slices.DeleteFunc(trees, func(t *archivedTree) bool { return export.CompareTreeNames(t.name, o.LastTree) > 0 })
		traceHistory(trees)
	}

	s := &exportSource{options: o, db: db}
	for _, t := range trees {
		if err := t.loadServedCheckpoint(ctx, db); err != nil {
			return nil, err
		}
		if t.size > t.start.position {
			s.trees = append(s.trees, &servedTree{archivedTree: t})
		}
	}
	return s, nil
}

// loadServedCheckpoint sets the size up to which a tree is served, and its note if a signed one is stored for that size.
func (t *archivedTree) loadServedCheckpoint(ctx context.Context, db *pgx.Conn) error {
	row, err := scanCheckpoint(db.QueryRow(ctx, `SELECT origin, size, root, note FROM log_checkpoints
		WHERE origin = $1 AND size <= $2 AND size <= (SELECT max(position) + 1 FROM log_entries WHERE origin = $1)
		ORDER BY size DESC LIMIT 1`, t.origin, t.kept))
	isNewest := t.kept == math.MaxInt64
	switch {
	case err != nil:
		return err
	case !isNewest:
		t.size = t.kept
	case row == nil:
		return fmt.Errorf("the archive has only a part of tree %s: run `strongroom audit archive` again", t.name)
	default:
		t.size = row.size
	}

	if row != nil && row.size == t.size && strings.Contains(row.note, "\n\n— ") {
		t.note = []byte(row.note)
	}
	return nil
}

// maxNamedCorrections is how many clock corrections an export's policy names, as with an export from the cluster.
const maxNamedCorrections = 100

// Policy adds the newest clock corrections to the given policy, because their entries can be outside the export.
func (s *exportSource) Policy(ctx context.Context) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// The second condition lets the database use the index log_entries_act. CollectRows reports an error of the query.
	rows, _ := s.db.Query(ctx, `SELECT detail FROM log_entries WHERE operation = $1 AND operation <> 'verify'
		ORDER BY time DESC LIMIT $2`, audit.OpCorrectClock, maxNamedCorrections)
	details, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil || len(details) == 0 {
		return s.options.Policy, err
	}

	var corrections []audit.ClockCorrection
	for _, detail := range slices.Backward(details) {
		if correction, err := audit.ParseClockCorrection(detail); err == nil {
			corrections = append(corrections, correction)
		}
	}
	return audit.AppendClockCorrections(append(slices.Clip(s.options.Policy), '\n'), corrections), nil
}

func (s *exportSource) Trees(context.Context) (trees []Tree, _ error) {
	for k, t := range s.trees {
		trees = append(trees, Tree{
			Name: t.name, Origin: t.origin, First: t.first, Size: t.size, Signed: t.size, Minimum: t.start.position,
			Closed: k < len(s.trees)-1,
		})
	}
	return trees, nil
}

func (s *exportSource) Read(ctx context.Context, tree, path string) ([]byte, error) {
	k := slices.IndexFunc(s.trees, func(t *servedTree) bool { return t.name == tree })
	if k >= 0 && path == "checkpoint" && s.trees[k].note != nil {
		return s.trees[k].note, nil
	}
	tile, err := torchwood.ParseTilePath(path)
	if k < 0 || err != nil || tile.L > topLevel {
		return nil, fs.ErrNotExist
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if tile.L > 0 {
		return s.readUpperTile(ctx, s.trees[k], tile)
	}

	var content []byte
	from := tile.N * torchwood.TileWidth
	err = s.scanAllRows(ctx, s.trees[k], from, from+int64(tile.W), func(raw []byte) (err error) {
		if tile.L < 0 {
			content, err = torchwood.AppendTileEntry(content, raw)
			return err
		}
		hash := audit.LeafHash(raw)
		content = append(content, hash[:]...)
		return nil
	})
	return content, err
}

func (s *exportSource) readUpperTile(ctx context.Context, t *servedTree, tile tlog.Tile) (_ []byte, err error) {
	if t.hashes == nil {
		if t.hashes, err = s.hashTree(ctx, t); err != nil {
			return nil, err
		}
	}

	firstTile := countHashes(t.start.position, tile.L+1)
	from := (tile.N - firstTile) * fullTileBytes
	to := from + int64(tile.W)*audit.HashSize
	if from < 0 || to > int64(len(t.hashes[tile.L])) {
		return nil, fs.ErrNotExist
	}
	return t.hashes[tile.L][from:to:to], nil
}

const fullTileBytes = torchwood.TileWidth * audit.HashSize

// hashTree computes servedTree.hashes from all rows of a tree.
func (s *exportSource) hashTree(ctx context.Context, t *servedTree) ([][]byte, error) {
	hashes := make([][]byte, topLevel+1)
	add := func(level int, hash [audit.HashSize]byte) { hashes[level] = append(hashes[level], hash[:]...) }
	t.start.forEachHash(add)

	addRow := func(raw []byte) error {
		add(0, audit.LeafHash(raw))
		for level := 0; level < topLevel && len(hashes[level])%fullTileBytes == 0; level++ {
			add(level+1, audit.PerfectRoot(hashes[level][len(hashes[level])-fullTileBytes:]))
			hashes[0] = hashes[0][:0]
		}
		return nil
	}
	for from := t.start.position; from < t.size; from += pageSize {
		if err := s.scanAllRows(ctx, t, from, min(from+pageSize, t.size), addRow); err != nil {
			return nil, err
		}
		if s.options.Progress != nil {
			s.options.Progress(Progress{t.name, from, t.size})
		}
	}
	return hashes, nil
}

// scanAllRows is scanBytes, but a missing row is a *Fault.
func (s *exportSource) scanAllRows(ctx context.Context, t *servedTree, from, to int64, fn func(raw []byte) error) error {
	next := from
	err := scanBytes(ctx, s.db, t.origin, from, to, func(position int64, raw []byte) error {
		if position != next {
			return nil
		}
		next++
		return fn(raw)
	})
	if err == nil && next < to {
		return entryFault(t.origin, next, "position", "the row is missing")
	}
	return err
}
