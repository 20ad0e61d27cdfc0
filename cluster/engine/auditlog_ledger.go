package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"

	"filippo.io/torchwood"
	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
)

// firstTree is the name of the tree of a log that was never given one.
const firstTree = "0"

// ledger is what the state keeps of the log: the right edge of the current Merkle tree, and the heads of the closed trees. The
// entries themselves go to files (see logWriter). Only the goroutine that applies commands uses it.
type ledger struct {
	name    string
	first   int64 // index of the tree's first entry
	time    int64 // the last entry's time; no later entry gets an earlier one
	effects [32]byte
	closed  []audit.Head // oldest first
	tree    audit.Tree

	commandHash hash.Hash // hashes the writes of the command that is being applied
	wrote       bool
	scratch     [2 * sha256.Size]byte // used within one method; a local array would escape through commandHash
	entry       []byte                // JSON of the last entry, kept for reuse
}

// ledgerRecord is the value of m/log, in CBOR. The tree's edge has a key of its own.
type ledgerRecord struct {
	Name    string       `cbor:"1,keyasint"`
	First   int64        `cbor:"2,keyasint"`
	Time    int64        `cbor:"3,keyasint"`
	Effects [32]byte     `cbor:"4,keyasint"`
	Closed  []closedTree `cbor:"5,keyasint"`
}

type closedTree struct {
	Name  string   `cbor:"1,keyasint"`
	First int64    `cbor:"2,keyasint"`
	Size  int64    `cbor:"3,keyasint"`
	Root  [32]byte `cbor:"4,keyasint"`
}

func (l *ledger) nextIndex() int64 { return l.first + l.tree.Size() }

func (l *ledger) head() LogHead {
	return LogHead{
		Head:    audit.Head{Tree: l.name, First: l.first, Size: l.tree.Size(), Root: l.tree.Root()},
		Effects: l.effects, Time: l.time,
	}
}

func (l *ledger) encode() (edge, record []byte) {
	edge, _ = l.tree.MarshalBinary()
	r := ledgerRecord{Name: l.name, First: l.first, Time: l.time, Effects: l.effects}
	for _, h := range l.closed {
		r.Closed = append(r.Closed, closedTree{h.Tree, h.First, h.Size, h.Root})
	}
	record, err := cbor.Marshal(r)
	if err != nil {
		panic(err) // can't happen: the record has only strings, numbers and bytes
	}
	return edge, record
}

// decode reads what encode made. If edge and record are empty, the result is the ledger of a new state.
func (l *ledger) decode(edge, record []byte) error {
	*l = ledger{name: firstTree}
	if len(edge) > 0 {
		if err := l.tree.UnmarshalBinary(edge); err != nil {
			return err
		}
	}
	if len(record) == 0 {
		return nil
	}
	var r ledgerRecord
	if err := cbor.Unmarshal(record, &r); err != nil {
		return fmt.Errorf("reading the stored summary of the log: %w", err)
	}
	l.name, l.first, l.time, l.effects = r.Name, r.First, r.Time, r.Effects
	next := int64(0)
	for _, c := range r.Closed {
		if c.First != next || c.Size < 1 {
			return errors.New("reading the stored summary of the log: its trees don't follow one another")
		}
		next += c.Size
		l.closed = append(l.closed, audit.Head{Tree: c.Name, First: c.First, Size: c.Size, Root: c.Root})
	}
	if l.first != next || !isValidTreeName(l.name) {
		return errors.New("reading the stored summary of the log: its trees don't follow one another")
	}
	return nil
}

// isValidTreeName is the rule for names of trees: they are parts of paths, and of origins.
func isValidTreeName(name string) bool { return treeNamePattern.MatchString(name) }

var treeNamePattern = text.NewPattern(`^[a-zA-Z0-9-][a-zA-Z0-9.-]{0,63}$`)

// appendEntries puts a command's entries into the log. It passes each entry to keep, which must copy it. It returns the first
// index, or -1 if there are no entries.
func (l *ledger) appendEntries(a *Applied, keep func(index int64, entry []byte) error) (first int64, err error) {
	if a.NewTree != nil && (a.NewTree.At < 0 || a.NewTree.At >= len(a.Entries)) {
		return 0, errors.New("internal error: a new tree of the log needs an entry to begin with")
	}
	first = -1
	for i, e := range a.Entries {
		if n := a.NewTree; n != nil && n.At == i {
			if err := l.beginNewTree(n); err != nil {
				return 0, err
			}
		}
		index := l.nextIndex()
		if first < 0 {
			first = index
		}
		l.time = max(l.time, e.Time)
		e.Index, e.Time = index, l.time
		l.entry = e.AppendJSON(l.entry[:0])
		if err := keep(index, l.entry); err != nil {
			return 0, err
		}
		l.tree.Append(l.entry)
	}
	return first, nil
}

func (l *ledger) beginNewTree(n *NewTree) error {
	if !isValidTreeName(n.Name) {
		return fmt.Errorf("%q is not a valid name for a tree of the log", n.Name)
	}
	head := l.head().Head
	if head.Size > 0 {
		if n.Name == head.Tree {
			return fmt.Errorf("the log already has a tree named %q", n.Name)
		}
		for _, c := range l.closed {
			if c.Tree == n.Name {
				return fmt.Errorf("the log already has a tree named %q", n.Name)
			}
		}
		l.closed = append(l.closed[:len(l.closed):len(l.closed)], head)
		if n.Closed != nil {
			n.Closed(head)
		}
	}
	l.name, l.first, l.tree = n.Name, head.First+head.Size, audit.Tree{}
	return nil
}

// beginCommand starts the hash of a command's writes. hashWrite is called for each write (a nil value is a deletion), and
// endCommand adds the result to the hash of all effects.
func (l *ledger) beginCommand() {
	if l.commandHash == nil {
		l.commandHash = sha256.New()
	}
	l.commandHash.Reset()
	l.wrote = false
}

func (l *ledger) hashWrite(key, value []byte) {
	var hasValue byte
	if value != nil {
		hasValue = 1
	}
	head := binary.BigEndian.AppendUint32(l.scratch[:0], uint32(len(key)))
	head = binary.BigEndian.AppendUint32(head, uint32(len(value)))

	l.commandHash.Write(append(head, hasValue))
	l.commandHash.Write(key)
	l.commandHash.Write(value)
	l.wrote = true
}

func (l *ledger) endCommand() {
	if !l.wrote {
		return
	}
	earlier := append(l.scratch[:0], l.effects[:]...)
	l.effects = sha256.Sum256(l.commandHash.Sum(earlier))
}

// The state keeps log entries until the log's files have them. Those of one Raft batch form one record, a group, keyed by the
// first index. A group has the form of a tlog-tiles entry bundle: each entry follows its length in two bytes. One record per
// entry would double the cost of a command's writes.

// maxGroupBytes is the size at which a group ends and the next one begins.
const maxGroupBytes = 1 << 20

func entryKey(dst []byte, index int64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, entryPrefix...), uint64(index))
}

func parseEntryKey(key []byte) (index int64, err error) {
	if len(key) != len(entryPrefix)+8 || string(key[:len(entryPrefix)]) != entryPrefix {
		return 0, errors.New("the database key of a stored log entry is malformed")
	}
	return int64(binary.BigEndian.Uint64(key[len(entryPrefix):])), nil
}

type entryGroup struct {
	first int64
	bytes []byte
	key   []byte
}

// add puts an entry into the group, and the group into the batch when it is full.
func (g *entryGroup) add(b *pebble.Batch, index int64, entry []byte) (err error) {
	if len(g.bytes) == 0 {
		g.first = index
	}
	if g.bytes, err = torchwood.AppendTileEntry(g.bytes, entry); err != nil {
		return fmt.Errorf("entry %d: %w", index, err)
	}
	if len(g.bytes) < maxGroupBytes {
		return nil
	}
	return g.flush(b)
}

func (g *entryGroup) flush(b *pebble.Batch) error {
	if len(g.bytes) == 0 {
		return nil
	}
	g.key = entryKey(g.key[:0], g.first)
	err := b.Set(g.key, g.bytes, nil)
	g.bytes = g.bytes[:0]
	return err
}

// forEachEntry calls fn with each entry of a group, and its index, until fn returns false.
func forEachEntry(first int64, group []byte, fn func(index int64, entry []byte) bool) error {
	for index := first; len(group) > 0; index++ {
		entry, rest, err := torchwood.ReadTileEntry(group)
		if err != nil {
			return fmt.Errorf("reading log entry %d: %w", index, err)
		}
		if !fn(index, entry) {
			return nil
		}
		group = rest
	}
	return nil
}

// readEntriesFromState reads up to n entries from an index on out of the state, without a gap.
func readEntriesFromState(st *stateDB, from int64, n int) (all [][]byte, err error) {
	it, err := st.db.NewIter(&pebble.IterOptions{LowerBound: []byte(entryPrefix), UpperBound: prefixUpperBound([]byte(entryPrefix))})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Error(), it.Close()) }()
	next := from
	for ok := it.SeekLT(entryKey(nil, from+1)) || it.First(); ok && len(all) < n; ok = it.Next() {
		first, err := parseEntryKey(it.Key())
		if err != nil {
			return nil, err
		}
		if first > next {
			break // what is asked for is not here, or not any more
		}
		group, err := it.ValueAndErr()
		if err != nil {
			return nil, err
		}

		copied := len(all)
		err = forEachEntry(first, group, func(index int64, entry []byte) bool {
			if index == next {
				all = append(all, entry)
				next++
			}
			return len(all) < n
		})
		if err != nil {
			return nil, err
		}
		replaceWithCopies(all[copied:]) // the group is valid only until the iterator moves
	}
	return all, nil
}

// replaceWithCopies replaces each entry with a copy. All copies share one allocation.
func replaceWithCopies(entries [][]byte) {
	rest := slices.Concat(entries...)
	for i, entry := range entries {
		entries[i], rest = slices.Clip(rest[:len(entry)]), rest[len(entry):]
	}
}

// deleteEntriesBelow removes the groups all of whose entries are below an index. After a crash, Raft applies again what the
// state lost, and may add groups that begin below the index while this runs. They may have entries that the files lack, so
// they are kept.
func deleteEntriesBelow(st *stateDB, below int64) error {
	it, err := st.db.NewIter(&pebble.IterOptions{LowerBound: []byte(entryPrefix), UpperBound: prefixUpperBound([]byte(entryPrefix))})
	if err != nil {
		return err
	}
	end := int64(0)
	if it.SeekLT(entryKey(nil, below)) {
		// The last group that begins below it may reach beyond it.
		first, kerr := parseEntryKey(it.Key())
		group, verr := it.ValueAndErr()
		if err = errors.Join(kerr, verr); err == nil {
			end = first + 1
			err = forEachEntry(first, group, func(index int64, _ []byte) bool {
				if index >= below {
					end = first
				}
				return end > first
			})
		}
	}
	if err = errors.Join(err, it.Error(), it.Close()); err != nil || end == 0 {
		return err
	}
	return st.db.DeleteRange(entryKey(nil, 0), entryKey(nil, end), pebble.NoSync)
}
