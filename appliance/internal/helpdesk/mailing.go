package helpdesk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// mailing is the mail about one proposal, either to its officers or to its owner. Desks store nothing, so two tickets
// in the cluster coordinate them:
//
//   - The record is held by all desks together, and spent once the mail server has taken everything.
//   - The lease lets one desk send at a time. A restarted desk still has its lease. If it stays down, another desk
//     gets the next one.
//
// A mailing that was interrupted is repeated. Its mails then have the same Message-ID as before.
type mailing struct {
	name    string
	account string // which has the tickets
	due     time.Time
}

// mailLease is how long one desk has a mailing to itself. It can't be shorter than the clocks may differ, because
// nodes refuse tickets from the future.
const mailLease = maxClockSkew

var errLeaseTaken = errors.New("another desk is sending this mail")

// sendUnlessSent calls send, unless a desk has finished the mailing. It returns nil if no other try is needed.
func (d *Desk) sendUnlessSent(ctx context.Context, m mailing, send func() error) error {
	record := d.makeTicket(m.name, m.due)
	record.Keep, record.Holder = true, wire.NewSecret("all desks")
	if isUnsent, err := d.presentTicket(ctx, m.account, record); !isUnsent {
		return err
	}
	if isOurs, err := d.presentTicket(ctx, m.account, d.makeLease(m, time.Now())); err != nil {
		return err
	} else if !isOurs {
		return errLeaseTaken
	}

	if err := send(); err != nil {
		return err
	}

	record.Keep = false
	_, err := d.presentTicket(ctx, m.account, record)
	return err
}

// makeLease returns the ticket for the present period of a mailing. Periods count from when it was due, so that a first
// try doesn't span two. The ticket is short-lived: otherwise, a long outage would push out the account's records.
func (d *Desk) makeLease(m mailing, now time.Time) *wire.Ticket {
	start := m.due.Add(max(now.Sub(m.due), 0).Truncate(mailLease))
	lease := d.makeTicket(fmt.Sprintf("lease %s %d", m.name, start.Unix()), start)
	lease.Keep, lease.LongLived = true, false
	lease.Holder = d.deriveTicketID("holder " + d.outbox.instance)
	return lease
}

// presentTicket holds or spends a ticket. It reports false if the ticket is spent, expired, or has another holder.
func (d *Desk) presentTicket(ctx context.Context, account string, ticket *wire.Ticket) (bool, error) {
	ctx = client.WithRules(ctx, wire.RulesExempt)
	answer, err := d.Keys.Verifier.Verify(ctx, account, wire.Verification{Ticket: ticket})
	return err == nil && answer.Outcome == wire.Done, err
}
