package server

import (
	"context"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// validatePush checks the length of a push subscription in bytes. The schema only limits characters.
func validatePush(field, push string) error {
	if len(push) > wire.MaxPush {
		return invalidField(field, fmt.Sprintf("must have at most %d bytes", wire.MaxPush))
	}
	return nil
}

// changePush sets or clears a device's push subscription. Apps send theirs at each start, so the same value again makes
// no entry.
func (a *API) changePush(ctx context.Context, c *call, push string) (*wire.Answer, error) {
	if err := validatePush("push", push); err != nil {
		return nil, err
	}

	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if err != nil {
		return nil, err
	}

	switch k := state.Find(c.ID); {
	case k == nil || k.Kind != account.Device:
		return nil, node.ErrNotFound
	case k.Push == push:
		return &wire.Answer{Outcome: wire.Done}, nil
	}

	change := &account.UpdateDevice{Device: c.ID, Push: push, ClearPush: push == ""}
	_, result, err := a.commitAndReadAccount(ctx, c, account.Command{UpdateDevice: change})
	return doneAnswer(result), err
}

// addWebAppFields adds two fields to each of an account's devices: the time from which the device may reset the
// password, and its push subscription. The help desk and officers don't get the subscription.
func (a *API) addWebAppFields(c *call, w *wire.Account, policy account.Policy, state *account.State) (err error) {
	if policy.AllowWebReset {
		policy.IsOfficer, err = node.View(a.node, func(s machine.State) (bool, error) { return s.IsOfficersAccount(c.Tenant, c.Account, state) })
		if err != nil {
			return err
		}
	}

	for _, shown := range w.Credentials {
		k := state.Find(shown.ID)
		if k == nil || shown.Device == nil {
			continue
		}
		shown.Device.PasswordResetFrom = node.Moment(state.WebResetFrom(policy, k))
		if !c.isHelpdeskOrOfficer() {
			shown.Device.Push = k.Push
		}
	}
	return nil
}

// readOffers returns the features that the tenant's policy and gateway let a front-end offer.
func (a *API) readOffers(c *call, policy account.Policy) (*wire.Offers, error) {
	_, hasGateway, err := a.node.Webhook(c.Tenant, machine.ToGateway)
	_, showsCodes, _ := policy.Judge(account.WebPlatform, "")
	hasWebApps := showsCodes && !policy.PasskeyRequired
	return &wire.Offers{
		WebDevices: hasWebApps, WebPasswordReset: hasWebApps && policy.AllowWebReset, Phones: hasGateway,
		Protection: hasWebApps && hasGateway, UndoProtection: !policy.NoWayBack, Recovery: policy.Recovery.Allow,
		TrustedBrowsers: !policy.NoBrowserTrust && !policy.PasskeyRequired,
		Authenticators:  policy.AllowReveal && !policy.PasskeyRequired, AppPasswords: policy.AllowAppPasswords && !policy.PasskeyRequired,
	}, err
}
