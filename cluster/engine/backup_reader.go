package engine

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"filippo.io/torchwood"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/fxamacker/cbor/v2"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/pebbles"
)

// backupReader reads the files of a backup, and checks that its state and its log fit together.
type backupReader struct {
	cfg    *Config
	logs   string // directory for the files of the log; empty: none
	stores map[string]*tiles.Store
	trees  map[string]*audit.Tree
	pruned map[string]int64             // by tree: the position before which the files have no entries
	skip   func(key, value []byte) bool // records that aren't wanted
	into   *pebble.DB                   // nil while the state of a file isn't wanted
	end    ledger

	signers []string
}

func (b *backupReader) readIntoMemory(cfg Config, files []BackupFile, check func(Reader) error) error {
	cfg = cfg.withDefaults()
	db, err := pebble.Open("", &pebble.Options{
		FS: vfs.NewMem(), DisableWAL: true, Logger: pebbles.Logger{Logger: cfg.Logger, Name: "backup", Fatal: cfg.OnFatal},
	})
	if err != nil {
		return err
	}

	b.cfg = &cfg
	if err = b.readAll(files, db); err == nil {
		err = check(&stateReader{src: db})
	}
	return errors.Join(err, db.Close())
}

// checkNoEntriesMissing refuses a backup that has only the hashes of entries which the state hasn't pruned. Restore takes it: the
// accounts are right, and there may be no other one.
func (b *backupReader) checkNoEntriesMissing(r Reader) error {
	allowed, err := newMarkedStates(b.cfg).signers.Pruned(r)
	for tree, position := range b.pruned {
		if err == nil && position > allowed[tree] {
			err = fmt.Errorf("it lacks the entries of the log's tree %s before position %d, "+
				"but its state records pruning only up to position %d. "+
				"Name the earlier backups too, or make a backup on another node", tree, position, allowed[tree])
		}
	}
	return err
}

// checkCreationTime refuses a backup that says it is much newer than its state. Members sign only the state.
func (b *backupReader) checkCreationTime(made time.Time) error {
	if last := time.UnixMilli(b.end.time).UTC(); b.end.time > 0 && made.Sub(last) > maxLogPause {
		return fmt.Errorf("it says that it was made at %s, but its last log entry is much older, from %s. "+
			"Make a backup on another node",
			made.Format(time.RFC3339), last.Format(time.RFC3339))
	}
	return nil
}

func (b *backupReader) readAll(files []BackupFile, into *pebble.DB) error {
	b.trees, b.pruned = map[string]*audit.Tree{}, map[string]int64{}
	for i, f := range files {
		if i == len(files)-1 {
			b.into = into
		}
		if err := b.readFile(f, i == 0); err != nil {
			return fmt.Errorf("reading the backup of %s: %w", f.Made.Format(time.RFC3339), err)
		}
	}
	return b.checkLogMatchesState()
}

// readFile reads one backup. Of the first one, it also takes the hashes that stand in for earlier backups.
func (b *backupReader) readFile(f BackupFile, isFirst bool) error {
	archive := tar.NewReader(f)
	for {
		m, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, f) // to the end, which shows that nothing was cut off
			return err
		}
		if err != nil {
			return err
		}
		name, isEarlier := strings.CutPrefix(m.Name, earlierFolder)
		kind, where, _ := strings.Cut(name, "/")
		switch {
		case isEarlier && !isFirst:
		case isEarlier:
			err = b.readLog(kind, where, archive)
			// Operators sign the loss that the description names.
			if tree, _, _ := strings.Cut(where, "/"); err == nil && b.pruned[tree] != f.Hashed[tree] {
				err = fmt.Errorf("%w: it lacks other log entries than its first lines say", errBackup)
			}
		case kind != stateMember:
			err = b.readLog(kind, where, archive)
		case b.into != nil && f.IsAuthenticated:
			err = b.readState(f.About, authenticatedStream{archive})
		case b.into != nil:
			err = b.readState(f.About, archive)
		}
		if err != nil {
			return err
		}
	}
}

// readState takes a state only if most of the members that it names have signed it.
func (b *backupReader) readState(a backup.About, r io.Reader) error {
	h, err := readSnapshotStream(r, b.into, b.cfg.TrustDomain, b.cfg.SnapshotMAC, b.skip)
	if err != nil {
		return err
	}
	var all signatures
	if err := cbor.Unmarshal(h.signatures, &all); err != nil {
		return fmt.Errorf("reading its signatures: %w", err)
	}
	text := stateTextToSign(b.cfg.TrustDomain, h.at, h.sum)
	good, members, err := newMarkedStates(b.cfg).verifySignatures(b.into, text, all)
	if err != nil {
		return err
	}
	if 2*len(good) <= len(members) {
		return fmt.Errorf("%w: of the members %v, only %d have signed it", errBackup, members, len(good))
	}
	b.signers = slices.Sorted(maps.Keys(good))
	if b.end, err = readLedger(b.into); err != nil {
		return err
	}
	sum, head := sha256.Sum256(text), b.end.head()
	if !bytes.Equal(sum[:], a.State) || h.at.index != a.Entry || head.Tree != a.Tree || head.Size != a.Size || !bytes.Equal(head.Root[:], a.Root) {
		return fmt.Errorf("%w: its state is not the one that its first lines describe", errBackup)
	}
	return nil
}

func (b *backupReader) readLog(kind, where string, r io.Reader) error {
	tree, position, _ := strings.Cut(where, "/")
	at, err := strconv.ParseInt(position, 10, 64)
	if err != nil || !isValidTreeName(tree) || at%tiles.BundleSize != 0 {
		return fmt.Errorf("%w: it has a file %s/%s", errBackup, kind, where)
	}
	t := b.trees[tree]
	if t == nil {
		t = &audit.Tree{}
		b.trees[tree] = t
	}
	if t.Size() != at {
		return fmt.Errorf("%w: of the log's tree %s, entries are missing before position %d. Name the earlier backups too", errBackup, tree, at)
	}
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if len(content) < tlog.HashSize {
		return fmt.Errorf("%w: its file %s/%s is cut short", errBackup, kind, where)
	}
	if kind == prunedMember {
		roots := make([]tlog.Hash, len(content)/tlog.HashSize)
		for i := range roots {
			roots[i] = tlog.Hash(content[i*tlog.HashSize:])
			t.AppendPerfect(roots[i], tiles.BundleSize)
		}
		b.pruned[tree] = t.Size()
		return b.updateTreeFiles(tree, func(s *tiles.Store) error { return s.Skip(roots) })
	}
	var entries [][]byte
	for len(content) > 0 {
		var e []byte
		if e, content, err = torchwood.ReadTileEntry(content); err != nil {
			return err
		}
		entries = append(entries, e)
	}
	if len(entries) > tiles.MaxAppend {
		return fmt.Errorf("%w: its file %s/%s has %d entries", errBackup, kind, where, len(entries))
	}

	err = b.updateTreeFiles(tree, func(s *tiles.Store) error {
		full := len(entries) &^ (tiles.BundleSize - 1)
		if err := appendBundles(s, t, entries[:full]); err != nil {
			return err
		}
		if entries = entries[full:]; len(entries) == 0 {
			return nil
		}
		return s.Finish(entries)
	})
	for _, e := range entries { // that appendBundles hasn't taken
		t.Append(e)
	}
	return err
}

// appendBundles adds whole bundles to a tree's files and to the tree. It hashes each entry only once.
func appendBundles(s *tiles.Store, t *audit.Tree, entries [][]byte) error {
	if len(entries) == 0 {
		return nil
	}
	from := s.Complete()
	if err := s.Append(entries); err != nil {
		return err
	}

	noTail := func(int64, int) ([][]byte, error) { return nil, nil }
	roots, err := readBundleRoots(tiles.NewReader(s, s.Complete(), noTail), from, s.Complete())
	for _, root := range roots {
		t.AppendPerfect(root, tiles.BundleSize)
	}
	return err
}

// updateTreeFiles changes the files of a tree, if they are wanted.
func (b *backupReader) updateTreeFiles(tree string, change func(*tiles.Store) error) (err error) {
	if b.logs == "" {
		return nil
	}
	s := b.stores[tree]
	if s == nil {
		if s, err = tiles.Open(filepath.Join(b.logs, tree)); err != nil {
			return err
		}
		b.stores[tree] = s
	}
	return change(s)
}

// checkLogMatchesState checks that the entries of the log lead to the trees in the state.
func (b *backupReader) checkLogMatchesState() error {
	floor := b.end.tree.Floor(tiles.BundleSize)
	grows := b.end.head().Head
	grows.Size, grows.Root = floor.Size(), floor.Root()
	heads := append(b.end.closed, grows)
	for tree := range b.trees {
		if !slices.ContainsFunc(heads, func(h audit.Head) bool { return h.Tree == tree && h.Size > 0 }) {
			return fmt.Errorf("%w: it has files of the log's tree %s, which the state doesn't have", errBackup, tree)
		}
	}
	for _, h := range heads {
		if h.Size == 0 {
			continue
		}
		t := b.trees[h.Tree]
		if t == nil {
			return fmt.Errorf("%w: the log's tree %s is missing. Name the earlier backups too", errBackup, h.Tree)
		}
		if t.Size() != h.Size || t.Root() != h.Root {
			return fmt.Errorf("%w: the entries of the log's tree %s are not those of the state", errBackup, h.Tree)
		}
	}
	return nil
}
