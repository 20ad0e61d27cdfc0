package server

import (
	"context"
	"crypto/sha256"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
)

func (a *API) spendTicket(ctx context.Context, c *call, request *wire.Verification) (*wire.Answer, error) {
	r := request.Ticket
	issued := account.Time(r.IssuedAt.UnixMilli())
	switch {
	case r.ID.IsZero() || len(r.ID.Reveal()) > 128 || len(r.Holder.Reveal()) > 128:
		return nil, invalidField("ticket.id", "is required; it and ticket.holder can have up to 128 bytes")
	case issued <= 0 || issued > account.MaxTime:
		return nil, invalidField("ticket.issued_at", "is required, and must be after 1970")
	case r.Keep && r.Holder.IsZero():
		return nil, invalidField("ticket.keep", "needs ticket.holder")
	}

	ticket := account.Ticket{ID: ticketDigest(r.ID), Issued: issued, Holder: ticketDigest(r.Holder), LongLived: r.LongLived}
	spend := account.Spend{Ticket: ticket, Keep: r.Keep}
	result, err := a.commitCoalescingNotFound(ctx, c, account.Command{Spend: &spend})
	if err == nil && (result.Outcome == account.Spent || result.Outcome == account.Expired) {
		return &wire.Answer{Outcome: result.Outcome.String(), Entry: result.Entry}, nil
	}
	return answerOrRefusal(result, err)
}

func ticketDigest(text wire.Secret) []byte {
	if text.IsZero() {
		return nil
	}
	sum := sha256.Sum256([]byte("strongroom/ticket/v1\x00" + text.Reveal()))
	return sum[:account.TicketSize]
}
