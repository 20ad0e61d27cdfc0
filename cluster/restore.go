package cluster

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"filippo.io/torchwood"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/internal/peer"
	"strongroom.internal/cluster/pebbles"
)

// After a disaster, a cluster begins again with one node. Its disk comes from backups (Restore), or it is the last one that is left
// (LastDisk). GoOnAlone makes the node the only member. All of this is for nodes that don't run.

// Disk is the state of a node that doesn't run.
type Disk struct {
	fsm  *fsm
	copy string // a temporary directory that Close removes; empty: none
}

func openDisk(cfg *Config, root string) (*Disk, error) {
	f, err := openFSM(cfg, root, cfg.OnFatal)
	return &Disk{fsm: f}, err
}

// View reads the state.
func (d *Disk) View(fn func(Reader) error) error { return fn(&stateReader{src: d.fsm.st.db}) }

// End returns the last entry of Raft's log that is in the state, and the head of the key-usage log's current tree.
func (d *Disk) End() (entry uint64, head audit.Head) {
	return d.fsm.applied.index, d.fsm.ledger.head().Head
}

// Close closes the state.
func (d *Disk) Close() error {
	err := d.fsm.close(true)
	if d.copy != "" {
		err = errors.Join(err, os.RemoveAll(d.copy))
	}
	return err
}

// BackupFile is a backup that was decrypted.
type BackupFile struct {
	backup.About
	io.Reader
}

var errBackup = errors.New("this backup can't be restored")

// Restore makes the disk of a new node from a backup, which is the last file, and from the earlier ones that it follows. It checks
// that most members have signed the state, and that the entries of the log hash up to the tree in the state. The configuration needs
// the directory, the ids, the machine and the MAC. revise can return records that replace those of the state, by their keys.
func Restore(cfg Config, files []BackupFile, revise func(Reader) (map[string][]byte, error)) (*Disk, error) {
	cfg = cfg.withDefaults()
	if _, err := prepareDataDir(&cfg, phaseCreating); err != nil {
		return nil, err
	}
	root := filepath.Join(cfg.DataDir, stateDir)
	b := &backupReader{cfg: &cfg, logs: filepath.Join(cfg.DataDir, logFilesDir), stores: map[string]*tiles.Store{}}
	dir, err := nextStateDir(root)
	if err != nil {
		return nil, err
	}
	st, err := openState(&cfg, dir, true, cfg.OnFatal)
	if err != nil {
		return nil, err
	}
	err = b.readAll(files, st.db)
	// These records are only about the node that has made the backup.
	for _, prefix := range []string{agreedPrefix, reachedPrefix} {
		err = errors.Join(err, st.db.DeleteRange([]byte(prefix), prefixUpperBound([]byte(prefix)), pebble.NoSync))
	}
	if err == nil && revise != nil {
		var records map[string][]byte
		records, err = revise(&stateReader{src: st.db})
		for key, value := range records {
			err = errors.Join(err, st.db.Set([]byte(userPrefix+key), value, pebble.NoSync))
		}
	}
	if err = errors.Join(err, st.db.Flush(), st.release()); err != nil {
		return nil, err
	}
	if err := setCurrentStateDir(root, dir); err != nil {
		return nil, err
	}
	return openDisk(&cfg, root)
}

// Verify checks backups as Restore does, and writes nothing to the disk. check gets the state without the records that skip drops, and
// the members that have signed it, by the keys that it has itself.
func Verify(cfg Config, files []BackupFile, skip func(key []byte) bool, check func(r Reader, signers []string) error) error {
	b := &backupReader{skip: func(key, _ []byte) bool { return skip != nil && skip(key) }}
	return b.readIntoMemory(cfg, files, func(r Reader) error {
		if err := errors.Join(b.checkNoEntriesMissing(r), b.checkCreationTime(files[len(files)-1].Made)); err != nil {
			return err
		}
		return check(r, b.signers)
	})
}

// RehearseRestore takes exactly the backups that Restore takes, and writes nothing to the disk. skip sees each record, and
// must not keep its arguments. check gets the state without the records that skip drops.
func RehearseRestore(cfg Config, files []BackupFile, skip func(key, value []byte) bool, check func(Reader) error) error {
	return (&backupReader{skip: skip}).readIntoMemory(cfg, files, check)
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
			err = fmt.Errorf("it lacks the entries of the log's tree %s before position %d, and its state has pruned only %d. Make a "+
				"backup on another node", tree, position, allowed[tree])
		}
	}
	return err
}

// checkCreationTime refuses a backup that says it is much newer than its state. Members sign only the state.
func (b *backupReader) checkCreationTime(made time.Time) error {
	if last := time.UnixMilli(b.end.time).UTC(); b.end.time > 0 && made.Sub(last) > maxLogPause {
		return fmt.Errorf("it says that it was made at %s, and its last log entry is of %s. Make a backup on another node",
			made.Format(time.RFC3339), last.Format(time.RFC3339))
	}
	return nil
}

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

func (b *backupReader) readAll(files []BackupFile, into *pebble.DB) error {
	b.trees, b.pruned = map[string]*audit.Tree{}, map[string]int64{}
	for i, f := range files {
		if i == len(files)-1 {
			b.into = into
		}
		if err := b.readFile(f); err != nil {
			return fmt.Errorf("reading the backup of %s: %w", f.Made.Format(time.RFC3339), err)
		}
	}
	return b.checkLogMatchesState()
}

func (b *backupReader) readFile(f BackupFile) error {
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
		kind, where, _ := strings.Cut(m.Name, "/")
		switch {
		case kind != stateMember:
			err = b.readLog(kind, where, archive)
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
		t.Append(e)
		entries = append(entries, e)
	}
	if len(entries) > tiles.MaxAppend {
		return fmt.Errorf("%w: its file %s/%s has %d entries", errBackup, kind, where, len(entries))
	}
	return b.updateTreeFiles(tree, func(s *tiles.Store) error {
		full := len(entries) &^ (tiles.BundleSize - 1)
		if full > 0 {
			if err := s.Append(entries[:full]); err != nil {
				return err
			}
		}
		if full == len(entries) {
			return nil
		}
		return s.Finish(entries[full:])
	})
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

// LastDisk reads what a node's disk has, with all of Raft's log: what is in it may have been committed. It reads a copy, so that the
// node can still take part if the others come back.
func LastDisk(cfg Config) (d *Disk, err error) {
	cfg = cfg.withDefaults()
	if _, err := readExistingIdentity(&cfg); err != nil {
		return nil, err
	}
	dir, err := currentStateDir(filepath.Join(cfg.DataDir, stateDir))
	if err != nil || dir == "" {
		return nil, errors.Join(err, ErrNoNode)
	}
	root := filepath.Join(cfg.DataDir, "last-disk")
	if err := errors.Join(os.RemoveAll(root), os.MkdirAll(root, 0o700)); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(root))
		}
	}()
	st, err := openState(&cfg, dir, false, cfg.OnFatal)
	if err != nil {
		return nil, err
	}
	own := filepath.Join(root, filepath.Base(dir))
	if err := errors.Join(st.db.Checkpoint(own), st.release(), setCurrentStateDir(root, own)); err != nil {
		return nil, fmt.Errorf("copying the state: %w", err)
	}
	if d, err = openDisk(&cfg, root); err != nil {
		return nil, err
	}
	d.copy = root
	if err := d.replayRaftLog(&cfg); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// replayRaftLog applies all that Raft's log has beyond the state.
func (d *Disk) replayRaftLog(cfg *Config) error {
	w, err := openRaftLog(cfg)
	if err != nil {
		return err
	}
	defer w.Close()
	last, err := w.LastIndex()
	if err != nil {
		return err
	}
	for i := d.fsm.applied.index + 1; i <= last; i++ {
		l := &raft.Log{}
		if err := w.GetLog(i, l); err != nil {
			return fmt.Errorf("reading entry %d of the Raft log: %w", i, err)
		}
		if l.Type != raft.LogCommand && l.Type != raft.LogConfiguration {
			continue
		}
		if failed, is := d.fsm.Apply(l).(error); is {
			return failed
		}
	}
	return nil
}

// GoOnAlone makes a node the only member, from its next start on. All entries of its Raft log count as committed. They go into the
// state and leave the log: a new node would refuse a log in which all other members disappear at once. Repeating it is harmless.
func GoOnAlone(cfg Config) (err error) {
	cfg = cfg.withDefaults()
	id, err := readIdentity(cfg.DataDir)
	if err != nil || id == nil {
		return errors.Join(err, ErrNoNode)
	}
	d, err := openDisk(&cfg, filepath.Join(cfg.DataDir, stateDir))
	if err != nil {
		return err
	}
	if err := errors.Join(d.replayRaftLog(&cfg), d.Close()); err != nil {
		return err
	}
	w, err := openRaftLog(&cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	term, err := w.GetUint64([]byte(keyTerm))
	if err != nil {
		return err
	}
	end := d.fsm.applied
	term = max(term, end.term)
	first, ferr := w.FirstIndex()
	last, lerr := w.LastIndex()
	if err = errors.Join(ferr, lerr); err == nil && last > 0 {
		err = w.DeleteRange(first, last)
	}
	alone := raft.Configuration{Servers: []raft.Server{{
		ID: raft.ServerID(cfg.NodeID), Address: peer.Address(cfg.NodeID, cfg.Advertise), Suffrage: raft.Voter,
	}}}
	if err == nil {
		err = errors.Join(w.SetUint64([]byte(keyTerm), term), w.StoreLogs([]*raft.Log{{
			Index: end.index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone), AppendedAt: cfg.Clock(),
		}}))
	}
	if err != nil {
		return fmt.Errorf("writing the new members: %w", err)
	}
	id.Phase = phaseMember
	return id.write(cfg.DataDir)
}

// keyTerm is where hashicorp/raft keeps the term.
const keyTerm = "CurrentTerm"
