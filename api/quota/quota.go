// Package quota shares a fixed number of slots fairly, so that no tenant and no stranger can take those of all others.
// The API's server admits requests and connections with it, and so does the RADIUS connector.
//
// Users aren't meant to import this package.
package quota

import "sync"

// Quota bounds how many requests of a kind are under way. A party gets a slot only while more are free than it has. So
// one party gets half of them, the next one half of the rest, and a few together still leave some to the others.
type Quota struct {
	Max         int
	MaxPerParty int // 0: there is no such bound

	mu      sync.Mutex // guards what follows
	taken   int
	byParty map[string]int
}

// Enter takes a slot until leave is called. It is false when there is none for the party.
func (q *Quota) Enter(party string) (leave func(), ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byParty[party] >= q.Max-q.taken || q.MaxPerParty > 0 && q.byParty[party] >= q.MaxPerParty {
		return nil, false
	}
	if q.byParty == nil {
		q.byParty = map[string]int{}
	}
	q.taken++
	q.byParty[party]++
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.taken--
		if q.byParty[party]--; q.byParty[party] == 0 {
			delete(q.byParty, party)
		}
	}, true
}

// Taken returns how many slots are in use.
func (q *Quota) Taken() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.taken
}
