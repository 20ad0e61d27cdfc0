package account

import "slices"

// Ticket is a value that front-ends accept once, such as an authorisation code. It proves nothing about the owner.
type Ticket struct {
	ID     []byte `cbor:"1,keyasint"`
	Issued Time   `cbor:"2,keyasint"`
	Holder []byte `cbor:"3,keyasint,omitempty"` // who alone can still use it; empty: it is spent
	// LongLived gives it LongTicketLife.
	LongLived bool `cbor:"4,keyasint,omitempty"`
}

func (t Ticket) hasExpired(now Time) bool {
	if t.LongLived {
		return now-t.Issued >= LongTicketLife
	}
	return now-t.Issued >= TicketLife
}

func (t *Ticket) validate(v *validation) {
	v.check(len(t.ID) == TicketSize && (len(t.Holder) == 0 || len(t.Holder) == TicketSize), "ticket", "its id and holder must have 16 bytes")
	v.check(t.Issued > 0 && t.Issued <= MaxTime, "ticket", "its time is out of bounds")
}

// Tickets holds the single-use tickets that an account remembers, to detect replays. A full list forgets the ticket
// that was issued first. From then on, a ticket that isn't in the list is refused unless it was issued after the
// forgotten one. So nobody can push a ticket out and use it again, or block new ones by filling the list. Long-lived
// tickets have their own limit and their own cut-off time, so that a flood of short-lived ones, such as authorisation
// codes, can't end a session.
type Tickets struct {
	List               []Ticket `cbor:"1,keyasint,omitempty"` // by Issued
	Forgotten          Time     `cbor:"2,keyasint,omitempty"`
	ForgottenLongLived Time     `cbor:"3,keyasint,omitempty"`

	// Dropped has the sorted fingerprints of the newest tickets that have left the list: see recordDropped.
	Dropped []uint64 `cbor:"4,keyasint,omitempty"`
}

// mayHaveForgotten reports whether a single-use ticket was dropped from the list, or is so old that it may have been.
func (t Tickets) mayHaveForgotten(ticket Ticket) bool {
	if slices.Contains(t.Dropped, ticket.fingerprint()) {
		return true
	}
	if ticket.LongLived {
		return ticket.Issued <= t.ForgottenLongLived
	}
	return ticket.Issued <= t.Forgotten
}

// forgetOverflow drops a ticket from a list that has one too many, and returns what it has dropped.
func (t *Tickets) forgetOverflow() (dropped []Ticket) {
	longLived := 0
	for _, ticket := range t.List {
		if ticket.LongLived {
			longLived++
		}
	}

	switch {
	case longLived > MaxLongTickets:
		i := slices.IndexFunc(t.List, func(old Ticket) bool { return old.LongLived })
		t.ForgottenLongLived = max(t.ForgottenLongLived, t.List[i].Issued)
		dropped = append(dropped, t.List[i])
		t.List = slices.Delete(t.List, i, i+1)
	case len(t.List) > MaxTickets:
		i := slices.IndexFunc(t.List, func(old Ticket) bool { return !old.LongLived })
		t.Forgotten = max(t.Forgotten, t.List[i].Issued)
		dropped = append(dropped, t.List[i])
		t.List = slices.Delete(t.List, i, i+1)
	}
	return dropped
}

func (t *Tickets) validate(v *validation) {
	v.check(len(t.List) <= MaxTickets && t.Forgotten >= 0 && t.Forgotten <= MaxTime, "tickets", "out of bounds")
	v.check(t.ForgottenLongLived >= 0 && t.ForgottenLongLived <= MaxTime, "tickets", "out of bounds")
	v.check(len(t.Dropped) <= maxDroppedTickets, "tickets", "too many are recorded as dropped")
	for i := range t.List {
		t.List[i].validate(v)
	}
}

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
