package fence

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// conflictLife is how long a node reports a conflict after its last contact with the other cluster.
const conflictLife = 10 * time.Second

// conflictList has the nodes that run on the other side of a rejected restore.
type conflictList struct {
	mu        sync.Mutex
	byAddress map[string]conflict
}

type conflict struct {
	text   string
	seenAt time.Time
}

// reportConflict shows a node of the other cluster in the status and in the log.
func (g *Guard) reportConflict(address, text string) {
	g.warnAbout(address, "two clusters are running after a restore: switch one off", text)

	g.conflicts.mu.Lock()
	defer g.conflicts.mu.Unlock()
	g.conflicts.byAddress[address] = conflict{text: text, seenAt: time.Now()}
}

// list describes each current conflict.
func (l *conflictList) list() (texts []string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	maps.DeleteFunc(l.byAddress, func(_ string, c conflict) bool { return time.Since(c.seenAt) > conflictLife })
	for _, c := range l.byAddress {
		texts = append(texts, c.text)
	}
	slices.Sort(texts)
	return texts
}
