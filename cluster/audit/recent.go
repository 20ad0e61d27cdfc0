package audit

// Recent is a map that forgets its oldest keys. With it, a reader of the log remembers earlier entries in bounded
// memory. The zero value is empty.
type Recent[V any] struct{ newer, older map[string]V }

// maxRecent is how many keys a Recent remembers at least.
const maxRecent = 25_000

// Get returns the value of a key, or the zero value if the key isn't remembered.
func (r *Recent[V]) Get(key string) V {
	if v, found := r.newer[key]; found {
		return v
	}
	return r.older[key]
}

// Put remembers the value of a key.
func (r *Recent[V]) Put(key string, v V) {
	if r.newer == nil || len(r.newer) == maxRecent {
		r.newer, r.older = map[string]V{}, r.newer
	}
	r.newer[key] = v
}

// retire frees the place of a key that is no longer needed.
func (r *Recent[V]) retire(key string) { delete(r.newer, key) }
