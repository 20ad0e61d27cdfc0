// Package memo caches values that are slow to compute.
//
// This package is a part of the server, and isn't meant to be imported by other programs.
package memo

import "sync"

// Limit bounds the total length of a Memo's keys, in bytes.
const Limit = 1 << 20

// Memo is a cache. A value's key is the bytes that it was computed from. When the keys would exceed Limit, the Memo forgets
// everything. The zero value is empty.
type Memo[V any] struct {
	mu     sync.Mutex // guards what follows
	values map[string]V
	size   int
}

// Find returns a value, and keeps it.
func (m *Memo[V]) Find(of []byte) (v V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, found = m.values[string(of)]
	return v, found
}

// Take returns a value, and forgets it.
func (m *Memo[V]) Take(of []byte) (v V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v, found = m.values[string(of)]; found {
		delete(m.values, string(of))
		m.size -= len(of)
	}
	return v, found
}

// Keep remembers a value.
func (m *Memo[V]) Keep(of []byte, v V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values == nil || m.size+len(of) > Limit {
		m.values, m.size = map[string]V{}, 0
	}
	if _, found := m.values[string(of)]; !found {
		m.size += len(of)
	}
	m.values[string(of)] = v
}
