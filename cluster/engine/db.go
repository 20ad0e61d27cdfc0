package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/pebbles"
)

// The state is one Pebble database. Its keys:
//
//	l/<index>    log entries that the log's files may not have yet, see auditlog_ledger.go; the index of the first in eight
//	             bytes, big-endian
//	m/config     the index (8 bytes) and raft encoding of the newest committed configuration
//	m/floor      index and term (8 bytes each) up to which Raft's log may be truncated
//	m/log        names, heads and time of the log's trees, and the hash of all effects
//	m/position   index and term of the last entry whose effects are here
//	m/tree       the edge of the tree that grows
//	s/<key>      what the machine keeps
//	z/agreed/<id> nothing: see markedStates.recordAgreeingMembers
//	z/erase      index and term up to which there are deletions, and
//	z/erased     up to which these are gone from the disk, and
//	z/renewed    nothing: see eraser
//	z/reached/<id> how far another node has signed that it is: see signedPosition
//
// Pebble's own write-ahead log is off: DESIGN.md, The state, says why nothing is lost.
var (
	keyConfig   = []byte("m/config")
	keyFloor    = []byte("m/floor")
	keyPosition = []byte("m/position")
	keyLog      = []byte("m/log")
	keyTree     = []byte("m/tree")
)

const (
	userPrefix  = "s/"
	entryPrefix = "l/"
)

// position is a place in Raft's log.
type position struct{ index, term uint64 }

func (p position) encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, p.index), p.term)
}

// stateDB is an open database. It is closed when the last user lets it go, so that a state that a snapshot replaced lives
// on for the views that still read it.
type stateDB struct {
	db  *pebble.DB
	dir string

	mu            sync.Mutex // guards what follows
	users         int
	removeOnClose bool // remove the directory once closed

	streams atomic.Int32 // that send this state to other nodes
}

// maxManifest is the size, in bytes, from which Pebble can begin a new list of tables. With its default, 128 MiB, the
// name of an erased account would stay in the list for ever.
const maxManifest = 1

// memTableBytes is the size of Pebble's buffer for writes, in bytes. Pebble keeps two of them, and takes their memory from the cache.
// A larger one is faster for a small state, but a node with a million accounts has to stay under 300 MB.
const memTableBytes = 16 << 20

// openState opens the database in dir; create says whether it must be new or must be there.
func openState(cfg *Config, dir string, create bool, fatal func(error)) (*stateDB, error) {
	cache := pebble.NewCache(cfg.CacheBytes + 2*memTableBytes)
	defer cache.Unref()
	o := &pebble.Options{
		FS:                          vfs.Default, // awaitDiskWrite watches the disk, and Pebble does not
		Cache:                       cache,
		DisableWAL:                  true,
		ErrorIfExists:               create,
		ErrorIfNotExists:            !create,
		FormatMajorVersion:          pebble.FormatColumnarBlocks,
		Logger:                      pebbles.Logger{Logger: cfg.Logger, Name: "state", Fatal: fatal},
		MemTableSize:                memTableBytes,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       2,
		MaxManifestFileSize:         maxManifest,
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { fatal(fmt.Errorf("writing the state: %w", err)) },
			DataCorruption: func(info pebble.DataCorruptionInfo) {
				fatal(&durable.DamagedError{Path: info.Path, Err: info.Details})
				select {} // the reader must not go on without the record
			},
		},
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10) // most reads of request ids find nothing
	}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, fmt.Errorf("opening the state in %s: %w", dir, err)
	}
	return &stateDB{db: db, dir: dir, users: 1}, nil
}

// acquire keeps the state open until release; it is false when the state is closed already.
func (s *stateDB) acquire() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users == 0 {
		return false
	}
	s.users++
	return true
}

func (s *stateDB) release() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
	if s.users > 0 {
		return nil
	}
	err := s.db.Close()
	if s.removeOnClose {
		err = errors.Join(err, os.RemoveAll(s.dir))
	}
	return err
}

// removeWhenUnused has the directory removed when the last user is gone.
func (s *stateDB) removeWhenUnused() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeOnClose = true
}

type stateMeta struct {
	at          position // the last position whose effects are in the state, entries without effects counted
	applied     position // the last entry that had effects
	configIndex uint64
	config      raft.Configuration
	ledger      ledger

	erase, erased uint64
}

// readMeta reads the m/ keys. The state of a new node has none: everything is zero.
func readMeta(g pebble.Reader) (m stateMeta, err error) {
	var floor, erase, erased position
	for _, place := range []struct {
		key []byte
		to  *position
	}{{keyPosition, &m.applied}, {keyFloor, &floor}, {keyErase, &erase}, {keyErased, &erased}} {
		b, err := pebbles.Get(g, place.key)
		if err != nil {
			return m, err
		}
		if len(b) == 16 {
			*place.to = position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
		} else if b != nil {
			return m, fmt.Errorf("the stored record %s is damaged: it has the wrong length, %d bytes", place.key, len(b))
		}
	}
	m.erase, m.erased = erase.index, erased.index
	m.at = m.applied
	if floor.index > m.at.index {
		// Raft took its snapshot at an entry that has no effects, such as a barrier: nothing came between.
		m.at = floor
	}
	b, err := pebbles.Get(g, keyConfig)
	if err != nil {
		return m, err
	}
	if b != nil {
		if m.configIndex, m.config, err = parseRaftConfiguration(b); err != nil {
			return m, err
		}
	}
	m.ledger, err = readLedger(g)
	return m, err
}

func readLedger(g pebble.Reader) (l ledger, err error) {
	edge, err := pebbles.Get(g, keyTree)
	if err != nil {
		return l, err
	}
	record, err := pebbles.Get(g, keyLog)
	if err != nil {
		return l, err
	}
	return l, l.decode(edge, record)
}

// parseRaftConfiguration reads the value of m/config. Raft's decoder panics on bytes that aren't its own.
func parseRaftConfiguration(b []byte) (index uint64, c raft.Configuration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("reading Raft's stored list of members: %v", p)
		}
	}()
	if len(b) < 8 {
		return 0, c, errors.New("reading Raft's stored list of members: it is cut short")
	}
	return binary.BigEndian.Uint64(b), raft.DecodeConfiguration(b[8:]), nil
}

// The database lies in a numbered directory that the file CURRENT names, so that an installed snapshot replaces it in
// one durable rename. Crash points: before the rename, the old state is current and the new directory is an orphan;
// after it, the new one is current and the old an orphan. Orphans are removed at the next start.
const currentFile = "CURRENT"

// currentStateDir returns the directory that is current, or "" when there is none.
func currentStateDir(root string) (string, error) {
	b, err := os.ReadFile(filepath.Join(root, currentFile))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	name := strings.TrimSuffix(string(b), "\n")
	if !stateDirName.MatchString(name) {
		return repairCurrentFile(root)
	}
	if _, err := os.Stat(filepath.Join(root, name)); errors.Is(err, os.ErrNotExist) { // or the real one would be an orphan
		return "", &durable.DamagedError{Path: filepath.Join(root, currentFile), Err: err}
	}
	return filepath.Join(root, name), nil
}

func setCurrentStateDir(root, dir string) error {
	return durable.WriteFile(filepath.Join(root, currentFile), []byte(filepath.Base(dir)+"\n"), 0o600)
}

func nextStateDir(root string) (string, error) {
	all, err := os.ReadDir(root)
	if err != nil {
		return "", err
	}
	var last uint64
	for _, e := range all {
		if n, err := strconv.ParseUint(e.Name(), 10, 64); err == nil {
			last = max(last, n)
		}
	}
	return filepath.Join(root, fmt.Sprintf("%06d", last+1)), nil
}

func removeOrphanStateDirs(root, current string) error {
	all, err := os.ReadDir(root)
	if err != nil {
		return err
	}
	for _, e := range all {
		if e.Name() == currentFile || e.Name() == filepath.Base(current) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(root, e.Name())); err != nil {
			return err
		}
	}
	return nil
}
