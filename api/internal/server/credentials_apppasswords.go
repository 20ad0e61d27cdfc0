package server

import (
	"context"
	"net/netip"

	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// addAppPassword generates an app password, and stores only its MAC, keyed with the pepper. If the policy forbids app
// passwords, it generates none, and the refusal is logged.
func (a *API) addAppPassword(ctx context.Context, c *call, r *wire.NewCredential) (*wire.Answer, error) {
	record, err := a.newAppPasswordRecord(r)
	if err != nil {
		return nil, err
	}

	policy, err := a.node.Policy(c.Tenant)
	if err != nil {
		return nil, err
	}

	create := &account.CreateAppPassword{Password: record, SignIn: c.StepUp}
	var password typed.AppPassword
	if policy.AllowAppPasswords {
		if password, err = typed.NewAppPassword(a.node.Rand); err != nil {
			return nil, err
		}
		defer password.Destroy()
		if create.Password.MAC, create.Password.Pepper, err = a.node.PepperWithVersion(ctx, password.Message(c.Tenant, c.Account)); err != nil {
			return nil, err
		}
		create.MACs = 1
	}

	answer, err := a.commitNewCredential(ctx, c, account.Command{CreateAppPassword: create})
	if err == nil && answer.Issued.Credential == record.ID { // else a repeated request: its password was shown before
		answer.Issued.Password = moveToWireSecret(password.Grouped())
	}
	return answer, err
}

// newAppPasswordRecord validates a request, and returns what is stored of it: with an id, and without the MAC.
func (a *API) newAppPasswordRecord(r *wire.NewCredential) (account.AppPassword, error) {
	k := account.AppPassword{Label: r.Name, Service: r.AppPassword.Service}
	if k.Service != "" && !isValidID(k.Service) {
		return k, invalidField("app_password.service", idRule)
	}

	if r.AppPassword.Network != "" {
		network, err := netip.ParsePrefix(r.AppPassword.Network)
		if err != nil || network.Addr().Is4In6() {
			return k, invalidField("app_password.network", "must be CIDR, such as 192.0.2.0/24, and not IPv4 mapped into IPv6")
		}
		k.Network = network.Masked().String()
	}

	if at := r.AppPassword.ExpiresAt; !at.IsZero() {
		if k.Expires = account.Time(at.UnixMilli()); !at.After(a.node.Now()) || k.Expires > account.MaxTime {
			return k, invalidField("app_password.expires_at", "must be in the future and before the year 10000")
		}
	}

	id, err := a.node.NewID()
	k.ID = id
	return k, err
}

// verifyAppPassword checks an app password. If a correct one is refused, for example because it has expired or is for
// another service, the answer only says "wrong". The reason is in the key-usage log.
func (a *API) verifyAppPassword(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	password, err := typed.ParseAppPassword(r.AppPassword.Reveal())
	if err != nil {
		return nil, invalidField("app_password", "must be 16 letters, without l and o")
	}
	defer password.Destroy()

	q := &account.VerifyAppPassword{Service: r.Service}
	if r.Service != "" && !isValidID(r.Service) {
		return nil, invalidField("service", idRule)
	}

	if r.Address != "" {
		address, err := netip.ParseAddr(r.Address)
		if err != nil {
			return nil, invalidField("address", "must be an IP address")
		}
		q.Source = address.Unmap().WithZone("").String()
	}

	text := string(password.Reveal())
	result, err := a.runTypedAttempt(ctx, c, text, func(state *account.State, cmd *account.Command) (err error) {
		cmd.VerifyAppPassword = q
		// An app password is compared even if the account is locked.
		if state.Answered(cmd.Request, cmd.Time) {
			return nil
		}

		rotation, err := a.node.Rotation(ctx)
		if err != nil {
			return err
		}

		for _, version := range state.AppPasswordPeppers(rotation) {
			mac, err := a.node.PepperOfVersion(ctx, version, password.Message(c.Tenant, c.Account))
			if err != nil {
				return err
			}
			if q.MACs++; !state.HasAppPassword(q.MAC) {
				q.MAC = mac
			}
		}
		return nil
	})
	switch result.Outcome {
	case account.OutOfScope, account.Expired, account.RefusedByPolicy:
		result.Outcome = account.Wrong
	}

	answer, err := a.attemptAnswer(c, result, err)
	if err == nil {
		answer.Assurance = "" // an app password proves nothing about a person
	}
	return answer, err
}

func wireAppPassword(k *account.AppPassword) wire.Credential {
	return wire.Credential{
		ID: k.ID, Kind: wire.KindAppPassword, Name: k.Label, State: wire.StateActive, AddedAt: node.Moment(k.Added),
		UsedAt: node.Moment(k.LastUsed), ExpiresAt: node.Moment(k.Expires),
		AppPassword: &wire.AppPassword{Service: k.Service, Network: k.Network, UsedFrom: k.LastFrom},
	}
}
