package helpdesk

import (
	"context"
	"encoding/hex"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// Desks store nothing. What they must remember together, they keep as tickets of the account that it is about.

// ticketLife is how long the cluster keeps a ticket, and so for how long a handover can be shown, and a mail is tried.
const ticketLife = 25 * time.Hour

// makeTicket names something that all desks together do once.
func (d *Desk) makeTicket(what string, issuedAt time.Time) *wire.Ticket {
	return &wire.Ticket{ID: d.deriveTicketID(what), IssuedAt: issuedAt, LongLived: true}
}

// deriveTicketID returns an id for a ticket or its holder, which only desks can compute.
func (d *Desk) deriveTicketID(what string) wire.Secret {
	id := make([]byte, 32)
	_, _ = d.deriveStream("ticket", what).Read(id) // it never fails
	return wire.NewSecret(hex.EncodeToString(id))
}

// presentTicket holds or spends a ticket. The outcome is wire.Done, unless it is spent, has another holder, or has
// expired.
func (d *Desk) presentTicket(ctx context.Context, account string, ticket *wire.Ticket) (outcome string, _ error) {
	ctx = client.WithRules(ctx, wire.RulesExempt)
	answer, err := d.Keys.Verifier.Verify(ctx, account, wire.Verification{Ticket: ticket})
	if err != nil {
		return "", err
	}
	return answer.Outcome, nil
}

// mark notes for all desks that something has happened. It is a ticket that they hold together, until one spends it.
type mark struct {
	name    string
	account string    // which has the ticket
	due     time.Time // from when it can happen
}

// markState is what the cluster knows of a mark.
type markState int

const (
	markForgotten markState = iota
	markUnset
	markSet
)

func (d *Desk) makeMarkTicket(m mark, keep bool) *wire.Ticket {
	ticket := d.makeTicket(m.name, m.due)
	ticket.Keep, ticket.Holder = keep, wire.NewSecret("all desks")
	return ticket
}

func (d *Desk) readMark(ctx context.Context, m mark) (markState, error) {
	switch outcome, err := d.presentTicket(ctx, m.account, d.makeMarkTicket(m, true)); outcome {
	case wire.Done:
		return markUnset, nil
	case wire.Spent:
		return markSet, nil
	default:
		return markForgotten, err
	}
}

func (d *Desk) setMark(ctx context.Context, m mark) error {
	_, err := d.presentTicket(ctx, m.account, d.makeMarkTicket(m, false))
	return err
}
