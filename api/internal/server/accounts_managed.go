package server

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var managedOperations = []operation{
	newOperation("GET /v1/accounts", enroller|helpdesk|officer, "list-accounts", "List the accounts of a tenant", `
A page scans 2,000 accounts at most, so with a filter it can be empty and still have a next.

With activity_from and activity_to, the response also counts the failures, locks and resets of up to a day. It shows no entry of the log.`, (*API).listAccounts),
	newOperation("POST /v1/accounts/{account}/invitations", enroller, "invite", "Invite the owner of an account to add a first credential", `
Only for an account that has never had a factor. Send the token to the user in a link, and name it when you add their device,
authenticator or passkey. It works until that credential is a factor, and can't be used to sign in. A new invitation revokes the previous one, unless it has
keep_earlier. The response to a repeated request omits the token: invite again.`, (*API).createInvitation).withStatusCreated(),
	newOperation("POST /v1/resets", officer|operator|helpdesk, "reset-accounts",
		"Propose an operation for officers to approve, such as resetting managed accounts", `
Officers decide the proposal. A reset is for managed accounts. It clears the credentials, all trusted browsers, earlier proofs, open sign-ins,
a recovery and the lock, and issues an invitation for 7 days. The webhook and all devices and phones, including those that it revokes, are
notified, with a veto token.

Alternatively, officers can unlock an account, lift a suspension, remove a factor, invite its owner to add a credential, give them a temporary pass, or give
accounts their directory ids. An invitation and a pass have the waiting period and the veto of a reset. No officer approves for their own account.

The help desk may ask too. It has no vote. Operators may ask only if they are the tenant's officers. In a tenant that isn't
managed, operators ask for link, resume and remove, and approve them.`, (*API).resetAccounts).withStatusCreated(),
}

// resolveTenantAndAccount fills in the tenant of an operator or officer, and the name under which the account is stored.
func (a *API) resolveTenantAndAccount(ctx context.Context, o *operation, c *call) (err error) {
	if named := c.r.Header["Tenant"]; o.takesTenantHeader() {
		switch {
		case len(named) > 1 || len(named) == 1 && (!node.ValidName(named[0]) || c.Tenant != "" && c.Tenant != named[0]):
			isOtherTenant := func(name string) bool { return c.Tenant != "" && name != c.Tenant }
			if slices.ContainsFunc(named, isOtherTenant) {
				a.node.NoteRefusal(c.Caller, o.pattern)
			}
			return invalidField("Tenant", "must be the name of one tenant, and your own if you belong to one")
		case c.Tenant == "": // authorize has seen that there is one
			c.Tenant = named[0]
			if o.allowed&operator == 0 || c.Role != node.Operator {
				c.officer, err = a.lookUpOfficerName(ctx, c)
			}
			if errors.Is(err, node.ErrNoOfficer) || errors.Is(err, node.ErrNotManaged) {
				a.node.NoteRefusal(c.Caller, o.pattern)
			}
		}
	}

	if err == nil && c.Account != "" {
		c.Account, err = a.node.AccountName(ctx, c.Tenant, c.Account)
	}
	return err
}

func (a *API) lookUpOfficerName(ctx context.Context, c *call) (string, error) {
	if err := a.node.Sync(ctx); err != nil {
		return "", err
	}
	return node.View(a.node, func(s machine.State) (string, error) { return node.OfficerName(s, c.Caller, c.Tenant) })
}

func (a *API) createInvitation(ctx context.Context, c *call, r *wire.NewInvitation) (*wire.Answer, error) {
	if r.Unsent {
		return a.returnMail(ctx, c, r)
	}

	now := a.node.Time()
	expires := now + account.InvitationLife
	if !r.ExpiresAt.IsZero() {
		if expires = account.Time(r.ExpiresAt.UnixMilli()); expires <= now || expires > now+account.MaxInvitationLife {
			return nil, invalidField("expires_at", "must be in the next 30 days")
		}
	}

	if r.KeepEarlier {
		if r.Mail != 0 {
			return nil, invalidField("keep_earlier", "can't be combined with mail")
		}
		if err := a.node.NeedLevel(ctx, account.LevelSecondTokens); err != nil {
			return nil, err
		}
	}

	token := strings.ToLower(rand.Text())
	invite := &account.Invite{
		Hash: sha256.Sum256([]byte(token)), Expires: expires, Mail: uint8(r.Mail), KeepsEarlier: r.KeepEarlier,
	}
	_, result, err := a.commitAndReadAccount(ctx, c, account.Command{Invite: invite})
	if err != nil {
		return nil, err
	}
	if result.Outcome == account.Exists {
		return nil, detailedError{node.ErrExists, "this isn't the next mail to the account's person: another sender has claimed it"}
	}

	answer := doneAnswer(result)
	if !result.Replayed {
		answer.Issued = &wire.Issued{Invitation: wire.NewSecret(token), ExpiresAt: node.Moment(expires)}
	}
	return answer, nil
}

// attachInvitation validates the invitation of a new credential, and stores it in the call.
func attachInvitation(c *call, r *wire.NewCredential) error {
	if r.Invitation.IsZero() {
		return nil
	}
	if r.Device == nil && r.Authenticator == nil && r.Passkey == nil {
		return invalidField("invitation", "is only allowed with a device, an authenticator or a passkey")
	}
	if c.invitation = strings.TrimSpace(r.Invitation.Reveal()); c.invitation == "" {
		return node.ErrInvitation
	}
	return nil
}

// addManagementFields adds to an account's API form the fields for the organisation that manages it, such as whether it
// is managed, when it will be erased, and its open invitation.
func addManagementFields(w *wire.Account, p account.Policy, state *account.State, now account.Time) {
	if p.Managed {
		w.Managed, w.ManagedFrom = state.ManagedAt(p, now), node.Moment(state.Management.From)
	}
	w.ErasedAt, w.HadFactor = node.Moment(state.Management.Erase), state.HadFactor(p, now)
	w.Invitable = state.Invitable(p, now)
	w.AwaitsOwner = state.IsAwaitingOwner(p)
	if i := &state.Invitation; i.Open(now) {
		w.Invitation = &wire.Invitation{
			Reset: i.Reset && !i.Additional, Additional: i.Additional, ReadyAt: node.Moment(i.From), ExpiresAt: node.Moment(i.Expires),
			Fingerprint: hex.EncodeToString(i.Hash[:8]),
		}
		if now < i.Second.Expires {
			w.Invitation.SecondFingerprint = hex.EncodeToString(i.Second.Hash[:8])
		}
	}
}
