package portal

import (
	"context"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/letters"
)

// selfInvitation is the invitation that a newcomer gets for their password. It obeys the rules of "my account" until
// the enrolment ends. Its link has it sealed, because the bare token would pass for that of a mailed invitation.
type selfInvitation struct {
	Token   string
	Address netip.Addr // at which the password was given
}

const selfInvitationPurpose = "self-invitation of "

// selfInvitations makes the links of newcomers who have come with their password, and reads all invitations' links.
type selfInvitations struct {
	*site
}

// issueSelfInvitation has the cluster issue the token of a selfInvitation. An invitation that was mailed keeps working,
// because the newcomer may close this window, and open that one.
func (p *selfInvitations) issueSelfInvitation(ctx context.Context, a *wire.Account) (*wire.Answer, error) {
	q := wire.NewInvitation{ExpiresAt: time.Now().Add(enrolmentLifetime), KeepEarlier: a.Invitation != nil}
	answer, err := p.Cluster.Invite(ctx, a.Account, q)
	if q.KeepEarlier && isUnknownToCluster(err) {
		q.KeepEarlier = false
		return p.Cluster.Invite(ctx, a.Account, q)
	}
	return answer, err
}

// sealInvitation turns a link into that of a selfInvitation.
func (p *selfInvitations) sealInvitation(r *http.Request, l letters.Link) letters.Link {
	own := selfInvitation{Token: l.Token.Reveal(), Address: access.AddressOf(r.Context())}
	sealed := p.seal(selfInvitationPurpose+l.Account, time.Now().Add(enrolmentLifetime), own)
	return letters.Link{Account: l.Account, Token: wire.NewSecret(letters.SealedPrefix + sealed)}
}

func (p *site) unsealInvitation(l letters.Link) (own selfInvitation, ok bool) {
	sealed, isSealed := strings.CutPrefix(l.Token.Reveal(), letters.SealedPrefix)
	ok = isSealed && p.unseal(selfInvitationPurpose+l.Account, sealed, &own)
	return own, ok
}

// readInvitationToken returns the token for the cluster. A forged or expired seal stays, and the cluster refuses it.
func (p *selfInvitations) readInvitationToken(l letters.Link) wire.Secret {
	if own, ok := p.unsealInvitation(l); ok {
		return wire.NewSecret(own.Token)
	}
	return l.Token
}

// decideEnrolment applies the rules of "my account" to the owner of an account.
func (p *accessRules) decideEnrolment(ctx context.Context, name string, from netip.Addr) (access.Decision, error) {
	a, err := p.Cluster.GetAccount(ctx, name)
	if err != nil {
		return access.Decision{}, err
	}
	return p.decide(ctx, entrant{account: a, address: from})
}

// requireEnrolmentAllowed applies the rules to a selfInvitation again, because they, the groups or the address may
// have changed. Other links pass. l must be known to be genuine. Unless ok, it has answered.
func (p *admission) requireEnrolmentAllowed(w http.ResponseWriter, r *http.Request, l letters.Link) (ok bool) {
	if !l.IsSealed() {
		return true
	}

	d, err := p.rules.decideEnrolment(r.Context(), l.Account, access.AddressOf(r.Context()))
	switch {
	case err != nil:
		p.showCallError(w, r, "applying the access rules", err)
	case d.Cause != access.NotRefused:
		d.IsOfAccountChange = true
		p.refuseEntrant(w, r, stepRequest{For: accountPurpose, Account: l.Account, Login: l.Account}, d)
	}
	return err == nil && d.Cause == access.NotRefused
}

// admitDeviceInvitation returns the token for the cluster, or none if the rules refuse a selfInvitation. They judge
// the browser's address, because a phone in the office is often on a mobile network.
func (p *accessRules) admitDeviceInvitation(ctx context.Context, name string, token wire.Secret) (wire.Secret, error) {
	own, ok := p.unsealInvitation(letters.Link{Account: name, Token: token})
	if !ok {
		return token, nil
	}

	d, err := p.decideEnrolment(ctx, name, own.Address)
	if err != nil {
		return wire.Secret{}, err
	}
	if d.Cause != access.NotRefused {
		p.Log.Info("refused", "account", name, "client", wire.MyAccount, "reason", d.Reason)
		return wire.Secret{}, nil
	}
	return wire.NewSecret(own.Token), nil
}
