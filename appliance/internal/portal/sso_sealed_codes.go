package portal

import (
	"context"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// Below feature level 6, authorisation codes and access tokens are only sealed, and tickets end them.

// spendSealedCode marks an authorisation code as used, and revokes its access token on a second use.
// Call it before reading the account: a deletion forgets which codes were spent.
func (p *tokenEndpoints) spendSealedCode(ctx context.Context, g authorisationCode) *oidc.Error {
	ok, err := p.spendTicket(ctx, g.Account, wire.Ticket{ID: wire.NewSecret(g.Proof), IssuedAt: g.Issued})
	if err != nil {
		p.Log.Error("spending an authorisation code", "error", err)
		return errClusterIsAway
	}
	if !ok {
		p.revokeAccessToken(ctx, g)
		return errCodeUsed
	}
	return nil
}

// newAccessTicket returns the ticket that the code's access token holds. A second use of the code spends it: RFC 6749, Section 4.1.2.
//
// A token that lasts longer holds its session's ticket. A short-lived one would expire, and a long-lived one of its own would push sessions out.
func (g authorisationCode) newAccessTicket() wire.Ticket {
	if ticket, ok := (ssoSession{Session: g.Session, Record: g.Record}).newTicket(); ok && g.TokenLife > oidc.DefaultTokenLife {
		return ticket
	}
	return wire.Ticket{ID: wire.NewSecret("access " + g.Proof), IssuedAt: g.Issued, Holder: ownTicketHolder}
}

// revokeAccessToken ends the access token that the code has given.
func (p *tokenEndpoints) revokeAccessToken(ctx context.Context, g authorisationCode) {
	if !p.OIDC.HasOrdinaryClients() {
		return
	}
	if _, err := p.spendTicket(ctx, g.Account, g.newAccessTicket()); err != nil {
		p.Log.Error("ending the access token of a code that was used twice", "error", err)
	}
}

func (p *tokenEndpoints) checkSealedAccessToken(ctx context.Context, g authorisationCode) *oidc.Error {
	switch err := p.ssoSessions.holdTicket(ctx, g.Account, g.newAccessTicket()); {
	case err == errSignInEnded:
		return errAccessHasEnded
	case err != nil:
		p.Log.Error("checking an access token", "error", err)
		return errClusterIsAway
	}
	return nil
}
