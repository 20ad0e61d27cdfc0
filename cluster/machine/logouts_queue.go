package machine

import (
	"cmp"
	"errors"
	"slices"

	"strongroom.internal/cluster/account"
)

// LogoutQueue is what a portal needs to know about the logouts of one client.
type LogoutQueue struct {
	Client      string
	Due         []Logout     // those that a portal can take now, in the order in which to try them
	LongestWait account.Time // among those that the application has never accepted, due or not
}

// LogoutQueues returns the queues of a tenant's clients that have logouts. Each lists at most perClient due ones.
func (s State) LogoutQueues(tenant string, now account.Time, perClient int) (queues []LogoutQueue, err error) {
	isIndexed, errLevel := s.AtLeast(levelLogoutIndex)
	clients, errClients := s.listClientsWithLogouts(tenant)
	if err := errors.Join(errLevel, errClients); err != nil {
		return nil, err
	}

	for _, client := range clients {
		var logouts []Logout
		if isIndexed {
			logouts, err = s.readUrgentLogouts(tenant, client, now, perClient)
		} else {
			all := LogoutRef{Tenant: tenant, Client: client}.key()
			err = scanRecords(s, all, func(_ string, logout Logout) { logouts = append(logouts, logout) })
		}
		if err != nil {
			return nil, err
		}
		queues = append(queues, summariseLogouts(client, logouts, now, perClient))
	}
	return queues, nil
}

// summariseLogouts takes logouts that are sorted oldest first.
func summariseLogouts(client string, logouts []Logout, now account.Time, limit int) LogoutQueue {
	queue := LogoutQueue{Client: client}
	for _, logout := range logouts {
		if logout.isDue(now) {
			queue.Due = append(queue.Due, logout)
		}
		if !logout.IsDelivered {
			queue.LongestWait = max(queue.LongestWait, logout.waitedUntil(now))
		}
	}

	queue.Due = chooseLogouts(queue.Due, limit)
	return queue
}

// DueLogouts returns the logouts of a tenant that a portal can take now, at most perClient for each client.
func (s State) DueLogouts(tenant string, now account.Time, perClient int) (due []Logout, err error) {
	queues, err := s.LogoutQueues(tenant, now, perClient)
	for _, queue := range queues {
		due = append(due, queue.Due...)
	}
	return due, err
}

// chooseLogouts returns the due logouts that are to be tried next, at most limit. due must be sorted oldest first.
//
// New ones come before all others, and from both ends in turn. So neither a backlog nor a later flood holds one up.
// The rest of the places are shared, so that failing logouts and scheduled ones can't hide each other.
func chooseLogouts(due []Logout, limit int) []Logout {
	var untried, unreported, scheduled []*Logout
	for i := range due {
		switch logout := &due[i]; {
		case logout.IsNew():
			untried = append(untried, logout)
		case logout.IsUnreported():
			unreported = append(unreported, logout)
		default:
			scheduled = append(scheduled, logout)
		}
	}

	older, newer := untried[:len(untried)/2], untried[len(untried)/2:]
	slices.Reverse(newer)
	slices.Reverse(unreported) // the newest wins a tie
	slices.SortStableFunc(unreported, compareRetries)

	var chosen []Logout
	ordered := append(interleave(newer, older), interleave(unreported, scheduled)...)
	for _, logout := range ordered[:min(limit, len(ordered))] {
		chosen = append(chosen, *logout)
	}
	return chosen
}

// compareRetries puts repeats last. Otherwise, it prefers the logout that was younger at its last try. So one that has
// only met an outage goes before those that have failed for hours, and each try moves a logout back in the line.
func compareRetries(x, y *Logout) int {
	switch {
	case x.IsDelivered == y.IsDelivered:
		return cmp.Compare(x.waitedUntil(x.PausedFrom)/logoutMinute, y.waitedUntil(y.PausedFrom)/logoutMinute)
	case x.IsDelivered:
		return 1
	}
	return -1
}

// interleave takes from two lists in turn, until both are used up.
func interleave(first, second []*Logout) (all []*Logout) {
	shared := min(len(first), len(second))
	for i := range shared {
		all = append(all, first[i], second[i])
	}
	return slices.Concat(all, first[shared:], second[shared:])
}
