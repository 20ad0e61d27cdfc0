package account

import "slices"

// levelDroppedTickets is the feature level from which an account keeps Tickets.Dropped.
const levelDroppedTickets = 8

// fingerprint identifies a ticket in eight bytes: the minute in which it was issued, and then a digest of its id. So
// fingerprints sort by age.
func (t Ticket) fingerprint() uint64 { return firstFingerprintAt(t.Issued) | digest(string(t.ID))>>32 }

// firstFingerprintAt returns the lowest fingerprint that a ticket with this time can have.
func firstFingerprintAt(issued Time) uint64 { return uint64(issued/minuteInMilliseconds) << 32 }

// recordDropped keeps the fingerprints of tickets that leave the list. Such tickets are normally refused for their age.
// But if the clocks were ahead and are corrected, their time comes a second time.
func (t *Tickets) recordDropped(tickets []Ticket, now Time) {
	if len(tickets) == 0 {
		return
	}

	all := slices.Clone(t.Dropped)
	for _, ticket := range tickets {
		all = append(all, ticket.fingerprint())
	}
	slices.Sort(all)

	all = all[max(len(all)-maxDroppedTickets, 0):]
	oldest := firstFingerprintAt(max(now-keepDroppedTickets, 0))
	t.Dropped = copyWithout(all, func(fingerprint uint64) bool { return fingerprint < oldest })
}

// correctClock drops the tickets that are dated after the corrected time. Otherwise, a reserved one would last too
// long, and a full list would have no room for new ones until the clocks caught up.
func (t *Tickets) correctClock(now Time) {
	t.recordDropped(copyWithout(t.List, func(ticket Ticket) bool { return ticket.Issued <= now }), now)
	t.List = copyWithout(t.List, func(ticket Ticket) bool { return ticket.Issued > now })
	t.Forgotten, t.ForgottenLongLived = now, now
}
