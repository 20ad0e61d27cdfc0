package account

import (
	"bytes"
	"cmp"
	"slices"

	"strongroom.internal/hsm/message"
)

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

// Spend uses a ticket up. With Keep, it only reserves the ticket for its Holder. It needs feature level 4.
type Spend struct {
	Ticket Ticket `cbor:"1,keyasint"`
	Keep   bool   `cbor:"2,keyasint,omitempty"`
}

func (q *Spend) operationName() string {
	if q.Keep {
		return "hold-ticket"
	}
	return "spend-ticket"
}

func (q *Spend) validate(v *validation) {
	q.Ticket.validate(v)
	v.check(!q.Keep || len(q.Ticket.Holder) > 0, "keep", "needs a holder")
}

func (q *Spend) fingerprint() (kind uint8, about uint64) {
	return requestSpend, digest(q.operationName(), string(q.Ticket.ID), string(q.Ticket.Holder), message.Uint64(uint64(q.Ticket.Issued)))
}

func (*Spend) decidesAnyName() {}

func (q *Spend) decide(policy Policy, prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}

	next, ticket := nextState(prev, cmd), q.Ticket
	list := slices.DeleteFunc(slices.Clone(prev.Tickets.List), func(old Ticket) bool {
		return old.hasExpired(next.Time)
	})
	i := slices.IndexFunc(list, func(old Ticket) bool { return bytes.Equal(old.ID, ticket.ID) })
	switch {
	case i >= 0 && (len(list[i].Holder) == 0 || !bytes.Equal(list[i].Holder, ticket.Holder)):
		return logOnly(prev, cmd, verdict{outcome: Spent})
	case i < 0 && (prev.Tickets.mayHaveForgotten(ticket) ||
		ticket.hasExpired(next.Time) || ticket.Issued-next.Time > TicketAhead):
		return logOnly(prev, cmd, verdict{outcome: Expired})
	case i < 0:
		i, list = len(list), append(list, ticket)
	}

	if !q.Keep {
		list[i].Holder = nil
	}
	slices.SortStableFunc(list, func(x, y Ticket) int { return cmp.Compare(x.Issued, y.Issued) })
	next.Tickets.List = list
	dropped := next.Tickets.forgetOverflow()
	if policy.Level >= levelDroppedTickets {
		expired := copyWithout(prev.Tickets.List, func(old Ticket) bool { return !old.hasExpired(next.Time) })
		next.Tickets.recordDropped(append(dropped, expired...), next.Time)
	}
	return saveAndRemember(next, cmd, verdict{outcome: Done})
}
