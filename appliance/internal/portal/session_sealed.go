package portal

import (
	"context"

	"strongroom.internal/api/wire"
)

// Below feature level 6, the cluster holds no sessions. Cookies, codes and access tokens are then only sealed, and tickets end them.

// newTicket returns the ticket that the session holds, and that a logout spends. Below feature level 5, where proofs have no generation,
// no ticket lasts long enough.
func (s ssoSession) newTicket() (_ wire.Ticket, ok bool) {
	ticket := wire.Ticket{ID: wire.NewSecret("session " + s.ID), IssuedAt: s.Began, Holder: ownTicketHolder, LongLived: true}
	return ticket, s.Record.Generation != "" && s.keyID == ""
}

// ownTicketHolder holds the tickets that stay valid until a portal spends them.
var ownTicketHolder = wire.NewSecret("portal")

// holdTicket returns errSignInEnded if the ticket is spent or has expired.
func (p *ssoSessions) holdTicket(ctx context.Context, account string, ticket wire.Ticket) error {
	ticket.Keep = true
	isHeld, err := p.spendTicket(ctx, account, ticket)
	if err == nil && !isHeld || problemName(err) == "not-found" {
		return errSignInEnded
	}
	return err
}
