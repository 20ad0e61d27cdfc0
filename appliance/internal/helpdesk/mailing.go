package helpdesk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/api/wire"
)

// mailing is the mail about one proposal, either to its officers or to its owner. Desks store nothing, so tickets in
// the cluster coordinate them:
//
//   - Its mark is set once the mail server has taken everything, or has refused it for good.
//   - A second mark says that there was such a refusal.
//   - The lease lets one desk send at a time. A restarted desk still has its lease. If it stays down, another desk
//     gets the next one.
//
// A mailing that was interrupted is repeated. Its mails then have the same Message-ID as before.
type mailing mark

func newOfficersMailing(p *wire.Proposal, account string) mailing {
	return mailing{name: "officers " + p.ID, account: account, due: p.OpenedAt}
}

func (x *issued) newMailing() mailing {
	return mailing{name: "owner " + x.proposal, account: x.account, due: x.ApprovedAt}
}

func (m mailing) markOfRefusal() mark {
	return mark{name: "refused " + m.name, account: m.account, due: m.due}
}

// mailState is what has become of a mailing. It is empty if the cluster has forgotten that.
type mailState string

const (
	mailWaits   mailState = "waits"
	mailSent    mailState = "sent"
	mailRefused mailState = "refused"
)

func (d *Desk) readMailState(ctx context.Context, m mailing) (mailState, error) {
	finished, err := d.readMark(ctx, mark(m))
	if finished == markUnset {
		return mailWaits, nil
	} else if finished == markForgotten {
		return "", err
	}

	refused, err := d.readMark(ctx, m.markOfRefusal())
	return map[markState]mailState{markUnset: mailSent, markSet: mailRefused}[refused], err
}

// mailLease is how long one desk has a mailing to itself. It can't be shorter than the clocks may differ, because
// nodes refuse tickets from the future.
const mailLease = maxClockSkew

var errLeaseTaken = errors.New("another desk is sending this mail")

// sendUnlessSent calls send, unless a desk has finished the mailing. It returns nil if no other try is needed.
func (d *Desk) sendUnlessSent(ctx context.Context, m mailing, send func() error) error {
	if finished, err := d.readMark(ctx, mark(m)); finished != markUnset {
		return err
	}
	if outcome, err := d.presentTicket(ctx, m.account, d.makeLease(m, time.Now())); err != nil {
		return err
	} else if outcome != wire.Done {
		return errLeaseTaken
	}

	if err := send(); err != nil {
		return err
	}
	return d.setMark(ctx, mark(m))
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
