package engine

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/internal/peer"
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
	// IsAuthenticated says that Reader is from backup.Open, which fails on any byte that was changed.
	IsAuthenticated bool
}

var errBackup = errors.New("this backup can't be restored")

// Restore makes the disk of a new node from a backup, which is the last file, and from the earlier ones that it follows. It checks
// that most members have signed the state, and that the entries of the log hash up to the tree in the state. The configuration needs
// the directory, the ids, the machine and the MAC. revise can return records that replace those of the state, by their keys.
//
// If the first file follows a backup that isn't given, the log is restored as if its About.Hashed entries were pruned.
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

// LastDisk reads what a node's disk has, with all of Raft's log: what is in it may have been committed. It reads a copy, so that the
// node can still take part if the others come back.
func LastDisk(cfg Config) (d *Disk, err error) {
	cfg = cfg.withDefaults()
	if _, err := readExistingIdentity(&cfg); err != nil {
		return nil, err
	}
	if err := checkStateAndLog(&cfg); err != nil {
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
	if err := checkStateAndLog(&cfg); err != nil {
		return err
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
