package machine

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// levelLogoutIndex is the feature level from which each logout is in an index. Portals list the due ones every second,
// and an application that is down for a weekend can have 100,000.
const levelLogoutIndex = account.LevelSafeDefaults

// An entry of the index has a logout's id as its value. After the client, its key has one of these orders.
const (
	oldestNewFirst   = "n"
	newestNewFirst   = "N"
	nextRetryFirst   = "u" // see compareRetries
	byEndOfPause     = "e"
	byStartOfPause   = "s" // for clocks that were set back
	longestWaitFirst = "w"
)

func logoutIndexPrefixOf(tenant, client, order string) string {
	return logoutIndexPrefix + tenant + "\x00" + client + "\x00" + order
}

func sortableTime(t account.Time) string { return fmt.Sprintf("%016x", max(t, 0)) }

// invertOrder returns a text that sorts before that of each smaller id.
func invertOrder(id string) string {
	inverted := []byte(id)
	for i := range inverted {
		inverted[i] = ^inverted[i]
	}
	return string(inverted)
}

// listIndexKeys returns the entries that a logout has in the index.
func (l *Logout) listIndexKeys() (keys []string) {
	add := func(order, position string) {
		keys = append(keys, logoutIndexPrefixOf(l.Tenant, l.Client, order)+position)
	}

	switch {
	case l.IsNew():
		add(oldestNewFirst, l.ID)
		add(newestNewFirst, invertOrder(l.ID))
	case l.IsUnreported():
		minutes := l.waitedUntil(l.PausedFrom) / logoutMinute
		if l.IsDelivered {
			minutes = math.MaxInt32 + minutes
		}
		add(nextRetryFirst, sortableTime(minutes)+invertOrder(l.ID))
	default:
		add(byEndOfPause, sortableTime(l.PausedUntil)+l.ID)
		add(byStartOfPause, sortableTime(l.PausedFrom)+l.ID)
	}
	if !l.IsDelivered {
		add(longestWaitFirst, l.ID)
	}
	return keys
}

// replaceLogout stores a logout, and keeps the index in step if there is one. old is nil for a new logout, and next for
// one that leaves its queue.
func replaceLogout(tx Tx, level uint32, old, next *Logout) {
	if next == nil {
		tx.Delete([]byte(old.key()))
	} else {
		tx.Set([]byte(next.key()), Encode(*next))
	}
	if level < levelLogoutIndex {
		return
	}

	if old != nil {
		for _, key := range old.listIndexKeys() {
			tx.Delete([]byte(key))
		}
	}
	if next != nil {
		next.addToIndex(tx)
	}
}

func (l *Logout) addToIndex(tx Tx) {
	for _, key := range l.listIndexKeys() {
		tx.Set([]byte(key), Encode(l.ID))
	}
}

// addLogoutIndex has the decision to reach levelLogoutIndex index the logouts that wait.
func (d *decision) addLogoutIndex(tx Tx) error {
	var waiting []Logout
	err := scanRecords(tx, logoutPrefix, func(_ string, logout Logout) { waiting = append(waiting, logout) })

	writeEarlier := d.write
	d.write = func() {
		writeEarlier()
		for _, logout := range waiting {
			logout.addToIndex(tx)
		}
	}
	return err
}

// listClientsWithLogouts reads one key of each.
func (s State) listClientsWithLogouts(tenant string) (clients []string, _ error) {
	prefix := logoutPrefix + tenant + "\x00"
	for from := []byte(prefix); from != nil; {
		start := from
		from = nil
		if err := s.Scan([]byte(prefix), start, func(key, _ []byte) bool {
			client, _, _ := strings.Cut(string(key[len(prefix):]), "\x00")
			clients, from = append(clients, client), []byte(prefix+client+"\x01")
			return false
		}); err != nil {
			return nil, err
		}
	}
	return clients, nil
}

// logoutSearch asks for the first logouts in one order of the index.
type logoutSearch struct {
	order       string
	from, until string // positions in it; empty: no bound
	count       int    // of due ones; 0: only the first logout, due or not
}

// readUrgentLogouts returns the logouts of a client from which its LogoutQueue can be made, sorted oldest first. It
// reads at most perClient due ones in each order, and those that a portal has taken in the last seconds.
func (s State) readUrgentLogouts(tenant, client string, now account.Time, perClient int) (urgent []Logout, _ error) {
	for _, search := range []logoutSearch{
		{order: oldestNewFirst, count: perClient},
		{order: newestNewFirst, count: perClient},
		{order: nextRetryFirst, count: perClient},
		{order: byEndOfPause, until: sortableTime(now + 1), count: perClient},
		{order: byStartOfPause, from: sortableTime(now + maxCommandAge + 1), count: perClient},
		{order: longestWaitFirst},
	} {
		found, err := s.searchLogouts(LogoutRef{Tenant: tenant, Client: client}, search, now)
		if err != nil {
			return nil, err
		}
		urgent = append(urgent, found...)
	}

	slices.SortFunc(urgent, func(a, b Logout) int { return strings.Compare(a.ID, b.ID) })
	return slices.CompactFunc(urgent, func(a, b Logout) bool { return a.ID == b.ID }), nil
}

func (s State) searchLogouts(ref LogoutRef, search logoutSearch, now account.Time) (found []Logout, failed error) {
	prefix := logoutIndexPrefixOf(ref.Tenant, ref.Client, search.order)
	err := scanWhile(s, prefix, []byte(prefix+search.from), func(position, id string) bool {
		if search.until != "" && position >= search.until {
			return false
		}

		var logout Logout
		ref.ID = id
		if logout, _, failed = readRecord[Logout](s, ref.key()); search.count == 0 || logout.isDue(now) {
			found = append(found, logout)
		}
		return failed == nil && len(found) < search.count
	})
	return found, cmp.Or(failed, err)
}
