package hsm

import (
	"bytes"
	"container/list"
	"errors"
	"slices"
	"sync"
)

// seedCache has the resident seeds, which stay unsealed in the module because they are in use. It has at most limit of them,
// and evicts the least recently used one. It never calls the module under its lock.
type seedCache struct {
	limit    int
	counters *poolCounters

	mu      sync.Mutex
	entries map[residentKey]*list.Element // of *residentSeed
	recent  list.List                     // most recently used first
	// generation counts the calls of clear. Handles of an earlier generation died with their sessions.
	generation uint64
}

// residentKey is the cache key of a seed: its binding and its tag. The tag covers the whole record, but only the module
// can verify it. So a cache hit also compares the record with the one that was loaded.
type residentKey struct {
	binding Binding
	tag     [32]byte
}

type residentSeed struct {
	key        residentKey
	sealed     SealedSeed // as it was when the module checked its tag
	handle     Handle
	users      int
	evicted    bool // no longer in entries: the last user unloads it
	generation uint64
}

func newSeedCache(limit int, c *poolCounters) *seedCache {
	return &seedCache{limit: limit, counters: c, entries: make(map[residentKey]*list.Element)}
}

func (r *seedCache) len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.entries)
}

func (r *seedCache) currentGeneration() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.generation
}

// acquire returns the handle of a seed, and the function that must be called after its use. It loads a seed that isn't
// resident.
func (r *seedCache) acquire(s Session, e Evaluation) (Handle, func(), error) {
	key := residentKey{binding: e.Binding}
	if copy(key.tag[:], e.Seed.Tag) != len(key.tag) || len(e.Seed.Tag) != len(key.tag) {
		return 0, nil, ErrTag
	}

	r.mu.Lock()
	if at, ok := r.entries[key]; ok && at.Value.(*residentSeed).sealed.equal(e.Seed) {
		seed := at.Value.(*residentSeed)
		seed.users++
		r.recent.MoveToFront(at)
		r.mu.Unlock()
		r.counters.hits.Add(1)
		return seed.handle, func() { r.release(s, seed) }, nil
	}
	generation := r.generation
	r.mu.Unlock()

	r.counters.misses.Add(1)
	handle, err := r.loadEvictingIfFull(s, e)
	if err != nil {
		return 0, nil, err
	}
	seed := &residentSeed{key: key, sealed: e.Seed.clone(), handle: handle, users: 1, generation: generation}
	for _, dead := range r.insert(seed) {
		_ = s.Unload(dead)
	}
	return handle, func() { r.release(s, seed) }, nil
}

// loadEvictingIfFull loads a seed into the module. Vendors have their own error codes for a full module, so after an
// unrecognised error it unloads some seeds and tries again. It lowers the cache's limit only if that second try
// succeeds: a damaged record must not shrink the cache.
func (r *seedCache) loadEvictingIfFull(s Session, e Evaluation) (Handle, error) {
	handle, err := s.Load(e.Binding, e.Seed)
	explains := func(known error) bool { return errors.Is(err, known) }
	if err == nil || slices.ContainsFunc([]error{ErrTag, ErrNoKey, ErrHash, ErrGone, ErrSession, ErrPIN, ErrBusy, ErrFull}, explains) {
		return handle, err
	}
	r.mu.Lock()
	had := len(r.entries)
	spared := r.evictDownTo(max(1, had-DefaultSessions)) // one for each session that may take the room first
	r.mu.Unlock()
	if len(spared) == 0 {
		return 0, err
	}
	for _, dead := range spared {
		_ = s.Unload(dead)
	}
	if handle, err = s.Load(e.Binding, e.Seed); err == nil {
		r.mu.Lock()
		r.limit = min(r.limit, max(1, had*3/4))
		r.mu.Unlock()
	}
	return handle, err
}

// insert adds a loaded seed, and returns the evicted ones that have to be unloaded.
func (r *seedCache) insert(seed *residentSeed) (unload []Handle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, raced := r.entries[seed.key]; raced || seed.generation != r.generation {
		seed.evicted = true // for this use only
		return nil
	}
	r.entries[seed.key] = r.recent.PushFront(seed)
	return r.evictDownTo(r.limit)
}

// lowerLimit lowers the limit, because the module holds fewer seeds than it was thought to. It returns what has to be
// unloaded.
func (r *seedCache) lowerLimit() (unload []Handle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.limit = max(1, len(r.entries)*3/4)
	return r.evictDownTo(r.limit)
}

// evictDownTo removes the oldest seeds above a limit, and returns those that nobody uses now.
func (r *seedCache) evictDownTo(limit int) (unload []Handle) {
	for len(r.entries) > limit {
		oldest := r.recent.Back()
		r.remove(oldest)
		r.counters.evictions.Add(1)
		if old := oldest.Value.(*residentSeed); old.users == 0 {
			unload = append(unload, old.handle)
		}
	}
	return unload
}

// release ends one use of a seed. The last user of an evicted seed unloads it.
func (r *seedCache) release(s Session, seed *residentSeed) {
	r.mu.Lock()
	seed.users--
	unload := seed.evicted && seed.users == 0 && seed.generation == r.generation
	r.mu.Unlock()
	if unload {
		_ = s.Unload(seed.handle)
	}
}

// removeMatching takes out the seeds that match and returns those that nobody uses now.
func (r *seedCache) removeMatching(match func(Binding) bool) (unload []Handle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, at := range r.entries {
		if !match(key.binding) {
			continue
		}
		r.remove(at)
		if seed := at.Value.(*residentSeed); seed.users == 0 {
			unload = append(unload, seed.handle)
		}
	}
	return unload
}

// clear empties the cache after sessions have died, without unloading the seeds.
func (r *seedCache) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, at := range r.entries {
		at.Value.(*residentSeed).evicted = true
	}
	clear(r.entries)
	r.recent.Init()
	r.generation++
}

// equal reports whether two sealed seeds are the same in all fields but the tag.
func (s SealedSeed) equal(o SealedSeed) bool {
	return s.KeyVersion == o.KeyVersion && s.Hash == o.Hash && bytes.Equal(s.Blob, o.Blob)
}

func (s SealedSeed) clone() SealedSeed {
	s.Blob, s.Tag = bytes.Clone(s.Blob), bytes.Clone(s.Tag)
	return s
}

func (r *seedCache) remove(at *list.Element) {
	seed := at.Value.(*residentSeed)
	seed.evicted = true
	delete(r.entries, seed.key)
	r.recent.Remove(at)
}
