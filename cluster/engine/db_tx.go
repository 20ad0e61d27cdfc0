package engine

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"strongroom.internal/cluster/pebbles"
)

// stateReader reads the machine's keys from a source.
type stateReader struct {
	src pebble.Reader
	key []byte // of the last Get, kept for reuse
}

func (r *stateReader) Get(key []byte) ([]byte, error) {
	r.key = append(append(r.key[:0], userPrefix...), key...)
	return pebbles.Get(r.src, r.key)
}

func (r *stateReader) Scan(prefix, from []byte, fn func(key, value []byte) bool) (err error) {
	lower := append([]byte(userPrefix), prefix...)
	it, err := r.src.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: prefixUpperBound(lower)})
	if err != nil {
		return err
	}
	defer func() {
		if cerr := it.Close(); err == nil {
			err = cerr
		}
	}()
	ok := false
	if start := append([]byte(userPrefix), from...); string(start) > string(lower) {
		ok = it.SeekGE(start)
	} else {
		ok = it.First()
	}
	for ; ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		// Copies: the machine may hold what it is given until its Tx or View ends.
		k := append([]byte(nil), it.Key()[len(userPrefix):]...)
		if !fn(k, append(make([]byte, 0, len(v)), v...)) {
			break
		}
	}
	return it.Error()
}

// prefixUpperBound returns the first key beyond all keys with the prefix, which begins with a character of userPrefix and so always
// has one.
func prefixUpperBound(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// stateTx is the state as one command sees it. Its writes go to an indexed batch, which reads find before the database.
type stateTx struct {
	stateReader
	b      *pebble.Batch
	recent *recentCache
	ledger *ledger
	buf    []byte
	err    error // the first that a write met; the node stops on it
}

// LogHead implements Tx.
func (t *stateTx) LogHead() LogHead { return t.ledger.head() }

// Get finds a value among the recent ones first.
func (t *stateTx) Get(key []byte) ([]byte, error) {
	if value, known := t.recent.get(key); known {
		return value, nil
	}
	value, err := t.stateReader.Get(key)
	if err == nil {
		t.recent.put(key, value)
	}
	return value, err
}

func (t *stateTx) Set(key, value []byte) {
	value = append(make([]byte, 0, len(value)), value...) // never nil, which is a deletion
	t.recent.put(key, value)
	t.ledger.hashWrite(key, value)
	t.keepFirstError(t.b.Set(t.userKey(key), value, nil))
}

func (t *stateTx) Delete(key []byte) {
	t.recent.put(key, nil)
	t.ledger.hashWrite(key, nil)
	t.keepFirstError(t.b.Delete(t.userKey(key), nil))
}

func (t *stateTx) userKey(key []byte) []byte {
	t.buf = append(append(t.buf[:0], userPrefix...), key...)
	return t.buf
}

func (t *stateTx) keepFirstError(err error) {
	if t.err == nil {
		t.err = err
	}
}

const (
	// recentBytes bounds each half of a recentCache. Most values are accounts' records of about half a KiB.
	recentBytes = 4 << 20
	// recentOverhead is about what a map needs for an entry, in bytes.
	recentOverhead = 64
)

// recentCache remembers values that the machine read or wrote lately, so that what every command needs, such as a tenant's
// policy, is not looked for on disk each time. Only the goroutine that applies puts values in, and every write passes
// through it. So it never differs from the newest state.
//
// It is two generations of a map: when the young one is full it becomes the old one, and what is then asked for again
// moves over.
type recentCache struct {
	mu         sync.Mutex        // guards what follows
	young, old map[string][]byte // a nil value: the key is known to have none
	size       int               // of young, in bytes
}

func (r *recentCache) get(key []byte) (value []byte, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if value, known = r.young[string(key)]; known {
		return value, true
	}
	if value, known = r.old[string(key)]; known {
		r.putLocked(key, value)
	}
	return value, known
}

// put takes ownership of value.
func (r *recentCache) put(key, value []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.putLocked(key, value)
}

func (r *recentCache) putLocked(key, value []byte) {
	if r.young == nil || r.size >= recentBytes {
		r.young, r.old, r.size = map[string][]byte{}, r.young, 0
	}
	was, known := r.young[string(key)]
	if !known {
		r.size += recentOverhead + len(key)
		delete(r.old, string(key))
	}
	r.size += len(value) - len(was)
	r.young[string(key)] = value
}

// clear empties the cache after the state was replaced.
func (r *recentCache) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.young, r.old = nil, nil
}
