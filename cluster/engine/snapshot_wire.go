package engine

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
)

// A snapshot on the wire is the state at one position, as a stream:
//
//	"strongroom state 3\n"
//	uint16 length, the trust domain
//	uint64 index, uint64 term      of the position
//	uint64 index                   of the configuration in it
//	uint32 length, signatures      of members, in CBOR by their ids: see markedStates
//	records, by ascending key:     uint32 length, key, uint32 length, value
//	uint32 0, uint64               the end, and the number of records
//	32 bytes                       SHA-256 of all bytes before
//	1 byte, MAC                    its length (0 or 32) and SnapshotMAC(macDomain || that SHA-256)
//
// Numbers are big-endian. The receiver writes the records to a database of its own while they arrive, and takes the
// database only if everything agrees. Of the log it has the edge of the tree and the entries that the sender's files may
// not have; these must be the log's last ones, reach back to the last full bundle, and hash to the end of the edge. All
// earlier ones are fetched from peers as files, each against the edge (see auditlog_backfill.go).
const (
	streamMagic = "strongroom state 3\n"
	macDomain   = "strongroom snapshot mac v1\x00"
	macSize     = 32

	maxKey   = 2 * MaxCommand // a command makes keys of its own bytes
	maxValue = 16 << 20
)

var errSnapshot = errors.New("snapshot refused")

type streamHeader struct {
	trustDomain string
	at          position
	configIndex uint64
	signatures  []byte

	sum []byte // what the signatures are of: computed by readSnapshotStream, not sent
}

func (h *streamHeader) encode() []byte {
	b := append([]byte(nil), streamMagic...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(h.trustDomain)))
	b = append(b, h.trustDomain...)
	b = append(b, h.at.encode()...)
	b = binary.BigEndian.AppendUint64(b, h.configIndex)
	b = binary.BigEndian.AppendUint32(b, uint32(len(h.signatures)))
	return append(b, h.signatures...)
}

// isNodeLocalKey reports whether a record has what one node knows of the others. Such records aren't sent: see
// copyNodeLocalRecords.
func isNodeLocalKey(key []byte) bool {
	return bytes.HasPrefix(key, []byte(agreedPrefix)) || bytes.HasPrefix(key, []byte(reachedPrefix))
}

// copyNodeLocalRecords copies what this node knows of the others into a state that it has received.
func copyNodeLocalRecords(own pebble.Reader, came *pebble.DB) error {
	it, err := own.NewIter(&pebble.IterOptions{LowerBound: []byte(agreedPrefix)})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		if isNodeLocalKey(it.Key()) {
			err = came.Set(it.Key(), it.Value(), pebble.NoSync)
		}
	}
	return errors.Join(err, it.Error(), it.Close(), came.Flush())
}

// snapshotStreamSize computes the length of the stream that writeSnapshotStream makes of the same snapshot.
func snapshotStreamSize(snap *pebble.Snapshot, h streamHeader, mac bool) (int64, error) {
	it, err := snap.NewIter(nil)
	if err != nil {
		return 0, err
	}
	size := int64(len(h.encode()))
	for ok := it.First(); ok; ok = it.Next() {
		if isNodeLocalKey(it.Key()) {
			continue
		}
		v := it.LazyValue()
		size += int64(4 + len(it.Key()) + 4 + v.Len())
	}
	size += 4 + 8 + sha256.Size + 1
	if mac {
		size += macSize
	}
	return size, errors.Join(it.Error(), it.Close())
}

func writeSnapshotStream(w io.Writer, snap *pebble.Snapshot, h streamHeader, mac func([]byte) ([]byte, error)) (err error) {
	sum := sha256.New()
	buf := bufio.NewWriterSize(io.MultiWriter(w, sum), 256<<10)
	buf.Write(h.encode()) // an error stays in buf until Flush
	it, err := snap.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	var n uint64
	var length [4]byte
	for ok := it.First(); ok; ok = it.Next() {
		if isNodeLocalKey(it.Key()) {
			continue
		}
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		binary.BigEndian.PutUint32(length[:], uint32(len(it.Key())))
		buf.Write(length[:])
		buf.Write(it.Key())
		binary.BigEndian.PutUint32(length[:], uint32(len(v)))
		buf.Write(length[:])
		if _, err := buf.Write(v); err != nil {
			return err
		}
		n++
	}
	if err := it.Error(); err != nil {
		return err
	}
	buf.Write(make([]byte, 4))
	buf.Write(binary.BigEndian.AppendUint64(nil, n))
	if err := buf.Flush(); err != nil {
		return err
	}
	tail, err := snapshotTrailer(sum.Sum(nil), mac)
	if err != nil {
		return err
	}
	_, err = w.Write(tail)
	return err
}

// snapshotTrailer returns the hash and the MAC that end a stream whose other bytes were hashed.
func snapshotTrailer(digest []byte, mac func([]byte) ([]byte, error)) ([]byte, error) {
	if mac == nil {
		return append(digest, 0), nil
	}
	tag, err := mac(append([]byte(macDomain), digest...))
	if err != nil {
		return nil, fmt.Errorf("computing the MAC of a snapshot: %w", err)
	}
	if len(tag) != macSize {
		return nil, fmt.Errorf("computing the MAC of a snapshot: the result has the wrong length, %d bytes", len(tag))
	}
	return append(append(digest, macSize), tag...), nil
}

// authenticatedStream is a stream from a backup, whose encryption already proves that a module of the cluster has
// written each byte. The stream's own hash would prove only the same, so it isn't computed. The hash that the members
// have signed still is.
type authenticatedStream struct{ io.Reader }

// readSnapshotStream checks a stream and puts its records into db, an empty database of which nothing may be used when there is
// an error. It returns the header, and the errors of reading r or of db, or errSnapshot. skip says which of the machine's records are
// only checked; nil: none.
func readSnapshotStream(
	r io.Reader, db *pebble.DB, trustDomain string, mac func([]byte) ([]byte, error), skip func(key, value []byte) bool,
) (streamHeader, error) {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", errSnapshot, fmt.Sprintf(format, args...))
	}
	var h streamHeader
	sum := sha256.New()
	src := bufio.NewReaderSize(r, 256<<10)
	in := io.TeeReader(src, sum)
	_, isAuthenticated := r.(authenticatedStream)
	if isAuthenticated {
		in = src
	}
	var fixed [28]byte
	read := func(b []byte) error {
		_, err := io.ReadFull(in, b)
		return err
	}

	magic := make([]byte, len(streamMagic)+2)
	if err := read(magic); err != nil {
		return h, err
	}
	if string(magic[:len(streamMagic)]) != streamMagic {
		return h, refuse("its format is not known")
	}
	domain := make([]byte, binary.BigEndian.Uint16(magic[len(streamMagic):]))
	if err := errors.Join(read(domain), read(fixed[:])); err != nil {
		return h, err
	}
	h = streamHeader{
		trustDomain: string(domain),
		at:          position{binary.BigEndian.Uint64(fixed[:]), binary.BigEndian.Uint64(fixed[8:])},
		configIndex: binary.BigEndian.Uint64(fixed[16:]),
	}
	if size := binary.BigEndian.Uint32(fixed[24:]); size > maxSignatureBytes {
		return h, refuse("signatures of %d bytes", size)
	} else if h.signatures = make([]byte, size); size > 0 {
		if err := read(h.signatures); err != nil {
			return h, err
		}
	}
	if h.trustDomain != trustDomain {
		return h, refuse("it is of the cluster %q", h.trustDomain)
	}

	b := db.NewBatch()
	defer func() { b.Close() }()
	var tail logTail
	common := newStateHash()
	var n uint64
	var last, key, value []byte
	for ; ; n++ {
		if err := read(fixed[:4]); err != nil {
			return h, err
		}
		size := binary.BigEndian.Uint32(fixed[:])
		if size == 0 {
			break
		}
		if size > maxKey {
			return h, refuse("a key of %d bytes", size)
		}
		key = resize(key, int(size))
		if err := errors.Join(read(key), read(fixed[:4])); err != nil {
			return h, err
		}
		if size = binary.BigEndian.Uint32(fixed[:]); size > maxValue {
			return h, refuse("a value of %d bytes", size)
		}
		value = resize(value, int(size))
		if err := read(value); err != nil {
			return h, err
		}
		if n > 0 && bytes.Compare(key, last) <= 0 {
			return h, refuse("its keys are out of order")
		}
		last = append(last[:0], key...)
		if bytes.HasPrefix(key, []byte(entryPrefix)) {
			if err := tail.add(key, value); err != nil {
				return h, refuse("%v", err)
			}
		}
		common.add(key, value)
		if isNodeLocalKey(key) { // of a node of an earlier release
			continue
		}
		if user, is := bytes.CutPrefix(key, []byte(userPrefix)); is && skip != nil && skip(user, value) {
			continue
		}
		if err := b.Set(key, value, nil); err != nil {
			return h, err
		}
		if b.Len() > 4<<20 {
			if err := b.Commit(pebble.NoSync); err != nil {
				return h, err
			}
			b.Close()
			b = db.NewBatch()
		}
	}
	if err := read(fixed[:8]); err != nil {
		return h, err
	}
	if binary.BigEndian.Uint64(fixed[:]) != n {
		return h, refuse("%d records came of %d", n, binary.BigEndian.Uint64(fixed[:]))
	}
	digest := sum.Sum(nil)
	if isAuthenticated {
		stated, _ := src.Peek(sha256.Size) // if it is cut short, the trailer can't be read either
		copy(digest, stated)
	}
	want, err := snapshotTrailer(digest, mac)
	if err != nil {
		return h, err
	}
	end := make([]byte, len(want))
	if _, err := io.ReadFull(src, end); err != nil {
		return h, err
	}
	if subtle.ConstantTimeCompare(end, want) != 1 {
		return h, refuse("its hash or its MAC is wrong")
	}
	if _, err := src.ReadByte(); err != io.EOF {
		return h, refuse("more follows it")
	}
	if err := errors.Join(b.Commit(pebble.NoSync), db.Flush()); err != nil {
		return h, err
	}
	m, err := readMeta(db)
	if err != nil {
		return h, refuse("%v", err)
	}
	if m.at != h.at || m.configIndex != h.configIndex {
		return h, refuse("its records are not of the position that it names")
	}
	if err := tail.checkAgainstLedger(&m.ledger); err != nil {
		return h, refuse("%v", err)
	}
	h.sum = common.Sum(nil)
	return h, dropUnprovenEntries(db, &m.ledger)
}

// dropUnprovenEntries drops the log entries before the last bundle that isn't full. Nobody has signed them, and the edge of the tree
// doesn't prove them. They are fetched like all earlier ones.
func dropUnprovenEntries(db *pebble.DB, l *ledger) error {
	from := l.first + l.tree.Size()&^(tiles.BundleSize-1)
	entries, err := readEntriesFromState(&stateDB{db: db}, from, tiles.BundleSize)
	if err != nil {
		return err
	}
	b := db.NewBatch()
	defer b.Close()
	err = b.DeleteRange([]byte(entryPrefix), prefixUpperBound([]byte(entryPrefix)), nil)
	var group entryGroup
	for i, e := range entries {
		err = errors.Join(err, group.add(b, from+int64(i), e))
	}
	return errors.Join(err, group.flush(b), b.Commit(pebble.NoSync), db.Flush())
}

// maxTailEntries bounds the entries of a snapshot. A node that can't write its log's files is not ready long before.
const maxTailEntries = 1 << 20

// logTail gathers the log entries of a snapshot, which come by ascending index and before the tree.
type logTail struct {
	first  int64
	leaves [][audit.HashSize]byte
}

func (t *logTail) add(key, group []byte) error {
	first, err := parseEntryKey(key)
	if err != nil {
		return err
	}
	if len(t.leaves) == 0 {
		t.first = first
	}
	if first != t.first+int64(len(t.leaves)) {
		return fmt.Errorf("log entry %d is missing", t.first+int64(len(t.leaves)))
	}
	err = forEachEntry(first, group, func(_ int64, entry []byte) bool {
		t.leaves = append(t.leaves, audit.LeafHash(entry))
		return len(t.leaves) <= maxTailEntries
	})
	if len(t.leaves) > maxTailEntries {
		return fmt.Errorf("the snapshot has more than the limit of %d log entries", maxTailEntries)
	}
	return err
}

// checkAgainstLedger compares the entries with what the state says of the log.
func (t *logTail) checkAgainstLedger(l *ledger) error {
	need := l.first + l.tree.Size()&^(tiles.BundleSize-1) // of the last bundle that isn't full
	end := l.nextIndex()
	if need == end && len(t.leaves) == 0 {
		return nil
	}
	if t.first > need || t.first+int64(len(t.leaves)) != end {
		return fmt.Errorf("the snapshot's log entries are %d to %d, and %d to %d are needed",
			t.first, t.first+int64(len(t.leaves)), need, end)
	}
	var rest audit.Tree
	for _, leaf := range t.leaves[need-t.first:] {
		rest.AppendLeaf(leaf)
	}
	if !l.tree.EndsWith(&rest, tiles.BundleSize) {
		return errors.New("the snapshot's log entries don't match its Merkle tree")
	}
	return nil
}

// resize returns a slice of n bytes, b's own memory where it suffices.
func resize(b []byte, n int) []byte {
	if cap(b) < n {
		return make([]byte, n)
	}
	return b[:n]
}
