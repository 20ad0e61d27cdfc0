package server

import (
	"context"
	"encoding/base64"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

var tenantOperations = []operation{
	newOperation("GET /v1/tenants", operator|auditor, "get-tenants", "List the tenants", "", (*API).getTenants),
	newOperation("GET /v1/tenants/{tenant}", operator|auditor, "get-tenant", "Read a tenant", `
Its policy, its webhooks, and their delivery status. A tenant without a policy has the default one, which enables no
optional permission.`, (*API).getTenant),
	newOperation("PUT /v1/tenants/{tenant}/policy", operator, "put-policy", "Replace the policy of a tenant", "", (*API).putPolicy),
	newOperation("PUT /v1/tenants/{tenant}/webhooks/{destination}", operator, "put-webhook", "Post notices to a URL", `
Notices that are written from now on are posted as Standard Webhooks specifies it: at least once, and in order for each
account. The hardware signs them. Answer within 15 seconds. Retry-After in a response with 429 or 5xx pauses the whole
webhook, for 2 minutes at most.`, (*API).putWebhook),
	newOperation("DELETE /v1/tenants/{tenant}/webhooks/{destination}", operator, "delete-webhook", "Stop posting notices", `
Queued notices are dropped.`, (*API).deleteWebhook),
}

func (a *API) getTenants(ctx context.Context, _ *call, _ *none) (*wire.Tenants, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	names, err := node.View(a.node, machine.State.Tenants)
	return &wire.Tenants{Names: names}, err
}

func (a *API) getTenant(ctx context.Context, c *call, _ *none) (*wire.Tenant, error) {
	name := c.pathValue("tenant")
	outboxes, lost, err := a.node.Outboxes(ctx, name)
	if err != nil {
		return nil, err
	}

	policy, err := node.View(a.node, func(s machine.State) (account.Policy, error) { return s.EffectivePolicy(name) })
	if err != nil {
		return nil, err
	}

	suspended, err := node.View(a.node, func(s machine.State) (bool, error) { return s.TenantSuspended(name) })
	if err != nil {
		return nil, err
	}

	t := &wire.Tenant{Name: name, Policy: *wirePolicy(&policy), Lost: lost, Suspended: suspended, Accounts: a.accountCounts(name)}
	for _, o := range outboxes {
		d := machine.ParseDestination(o.Destination)
		w, found, err := a.node.Webhook(name, d)
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		hook := &wire.Webhook{URL: w.URL, Waiting: o.Waiting, OldestAt: o.Oldest, Failure: o.Failure}
		if d == machine.ToGateway {
			t.Gateway = hook
		} else {
			t.Frontend = hook
		}
	}
	return t, nil
}

// readUpgradeTime is machine.State.UpgradeTime for the API.
func (a *API) readUpgradeTime(tenant string) (time.Time, error) {
	now := a.node.Time()
	at, err := node.View(a.node, func(s machine.State) (account.Time, error) { return s.UpgradeTime(tenant, now) })
	return node.Moment(at), err
}

func (a *API) putPolicy(ctx context.Context, c *call, r *wire.Policy) (*wire.Proposal, error) {
	policy, err := a.parsePolicyRequest(ctx, c.pathValue("tenant"), r)
	if err != nil {
		return nil, err
	}
	return a.proposeToOperators(ctx, c, machine.Command{SetPolicy: &machine.SetPolicy{Tenant: c.pathValue("tenant"), Policy: *policy}})
}

// parsePolicyRequest checks that a policy is valid, and that the cluster and the tenant can take it.
func (a *API) parsePolicyRequest(ctx context.Context, tenant string, r *wire.Policy) (*account.Policy, error) {
	policy, err := Policy(r)
	if err != nil {
		return nil, err
	}

	if account.Time(policy.EnrolUntil) > a.node.Time()+account.MaxWaiver {
		return nil, invalidField("enrol_until", "must be at most 90 days ahead")
	}
	if machine.NeedsNewestLevel(policy) {
		if err := a.node.NeedLevel(ctx, account.LevelPermits); err != nil {
			return nil, err
		}
	}
	if err := a.keepStepUpsOn(ctx, tenant, policy); err != nil {
		return nil, err
	}

	stored, err := a.node.Policy(tenant)
	if err != nil {
		return nil, err
	}
	if err := keepRuleExemptions(stored.AccessPolicy, &policy.AccessPolicy); err != nil {
		return nil, err
	}

	if err := a.checkOfficerEntries(ctx, tenant, policy); err != nil {
		return nil, err
	}
	if policy.FoldNames {
		if err := a.node.CheckFolding(ctx, tenant); err != nil {
			return nil, err
		}
	}
	return policy, nil
}

const secretPrefix = "whsec_" // of Standard Webhooks

func (a *API) putWebhook(ctx context.Context, c *call, r *wire.Webhook) (*wire.Proposal, error) {
	tenant, d := c.pathValue("tenant"), machine.ParseDestination(c.pathValue("destination"))
	if d == machine.InvalidDestination {
		return nil, node.ErrNotFound
	}

	next, shown, err := a.sealWebhook(ctx, tenant, d, r)
	if err != nil {
		return nil, err
	}

	p, err := a.proposeToOperators(ctx, c, machine.Command{SetWebhook: &machine.SetWebhook{
		Tenant: tenant, Destination: d, Webhook: *next,
	}})
	if err != nil {
		return nil, err
	}
	p.Secret = shown
	return p, nil
}

// sealWebhook builds the next version of a webhook, with its signing secret sealed by the module. shown is that secret
// if the module generated it.
func (a *API) sealWebhook(
	ctx context.Context, tenant string, d machine.Destination, r *wire.Webhook,
) (_ *machine.Webhook, shown wire.Secret, _ error) {
	if !isValidWebhookURL(r.URL) {
		return nil, shown, invalidField("url", "must be an https URL, or an http URL of a loopback address")
	}
	if err := a.node.Usable(); err != nil {
		return nil, shown, err
	}
	if err := a.node.Sync(ctx); err != nil {
		return nil, shown, err
	}

	old, _, err := a.node.Webhook(tenant, d)
	if err != nil {
		return nil, shown, err
	}

	next := machine.Webhook{URL: r.URL, Version: old.Version + 1}
	binding := machine.WebhookBinding(tenant, d, next.Version)
	var sealed hsm.SealedSeed
	var secret *hsm.Secret
	if r.Secret.IsZero() {
		if sealed, secret, err = a.node.Pool.RevealSeed(ctx, binding, hsm.SHA256); err == nil {
			shown = wire.NewSecret(secretPrefix + base64.StdEncoding.EncodeToString(secret.Reveal()))
		}
	} else {
		text, ok := strings.CutPrefix(r.Secret.Reveal(), secretPrefix)
		raw, wrong := base64.StdEncoding.DecodeString(text)
		if !ok || wrong != nil || len(raw) < 24 || len(raw) > 64 {
			return nil, shown, invalidField("secret", "must be whsec_ and 24 to 64 bytes in base64")
		}
		secret = hsm.NewSecret(raw)
		sealed, err = a.node.Pool.ImportSeed(ctx, binding, hsm.SHA256, secret)
	}

	if err != nil {
		return nil, shown, node.ModuleError("sealing the secret of a webhook", err)
	}
	secret.Destroy()
	next.Seed = machine.Encode(sealed)
	return &next, shown, nil
}

// isValidWebhookURL reports whether a URL may be a webhook's. It must use TLS, unless it points to the node itself.
func isValidWebhookURL(raw string) bool {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" || u.User != nil || u.Fragment != "" {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || err == nil && ip.IsLoopback())
}

func (a *API) deleteWebhook(ctx context.Context, c *call, _ *none) (*wire.Proposal, error) {
	d := machine.ParseDestination(c.pathValue("destination"))
	if d == machine.InvalidDestination {
		return nil, node.ErrNotFound
	}
	return a.proposeToOperators(ctx, c, machine.Command{SetWebhook: &machine.SetWebhook{Tenant: c.pathValue("tenant"), Destination: d}})
}

func wirePolicy(p *account.Policy) *wire.Policy {
	w := &wire.Policy{MinimumVersions: map[string]string{}, RecoveryHours: map[string]int{}, Officers: p.Officers}
	copyPolicy(w, p, true)
	copyAccessPolicy(w, p.AccessPolicy)
	for _, x := range p.Platforms {
		if x.NoCodes {
			w.NoCodes = append(w.NoCodes, x.Name)
		}
		if !x.NoCodes || x.Minimum != "" {
			w.MinimumVersions[x.Name] = x.Minimum
		}
	}

	for kind, hours := range recoveryHourFields(p) {
		if *hours != 0 {
			w.RecoveryHours[kind] = int(*hours)
		}
	}
	return w
}

// Policy validates a policy from the API, and converts it to the form that the cluster stores.
func Policy(w *wire.Policy) (*account.Policy, error) {
	p := &account.Policy{}
	copyPolicy(w, p, false)
	names := append(slices.Collect(maps.Keys(w.MinimumVersions)), w.NoCodes...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		p.Platforms = append(p.Platforms, account.Platform{
			Name: name, Minimum: w.MinimumVersions[name], NoCodes: slices.Contains(w.NoCodes, name),
		})
	}

	officers, err := machine.ParseOfficers(w.Officers)
	if err != nil {
		return nil, invalidField("officers", err.Error())
	}

	for _, o := range officers { // without the comment of the key
		p.Officers = append(p.Officers, o.OfficerEntry())
	}

	weights := recoveryHourFields(p)
	for kind, hours := range w.RecoveryHours {
		if weights[kind] == nil || hours < 0 || hours > account.MaxRecoveryDays*24 {
			return nil, invalidField("recovery_hours", "must be for phone_code, device, password or email, and at most 90 days")
		}
		*weights[kind] = uint16(hours)
	}

	if p.AccessPolicy, err = parseAccessPolicy(w); err != nil {
		return nil, invalidField("policy", err.Error())
	}
	if err := p.Validate(); err != nil {
		return nil, invalidField("policy", err.Error())
	}
	return p, nil
}

func recoveryHourFields(p *account.Policy) map[string]*uint16 {
	x := &p.Recovery.Shorten
	return map[string]*uint16{"phone_code": &x.PhoneCode, "device": &x.Device, "password": &x.Password, "email": &x.Email}
}

// copyPolicy copies the settings that a policy's API form w and its stored form p share: to w if out is true, and
// otherwise to p. The schema has checked the numbers.
func copyPolicy(w *wire.Policy, p *account.Policy, out bool) {
	copyField(&w.SecondFactor, &p.SecondFactor, out)
	copyField(&w.AllowImport, &p.AllowImport, out)
	copyField(&w.AllowReveal, &p.AllowReveal, out)
	copyField(&w.AllowAppPasswords, &p.AllowAppPasswords, out)
	copyField(&w.AllowTwoStepImport, &p.AllowTwoStepImport, out)
	copyField(&w.AllowRecovery, &p.Recovery.Allow, out)
	copyField(&w.OpenEnrolment, &p.OpenEnrolment, out)
	copyField(&w.BornProtected, &p.BornProtected, out)
	copyField(&w.NoWayBack, &p.NoWayBack, out)
	copyField(&w.NoBrowserTrust, &p.NoBrowserTrust, out)
	copyField(&w.ListedOnly, &p.ListedOnly, out)
	copyField(&w.TellSpent, &p.TellSpent, out)
	copyField(&w.TellPhones, &p.TellPhones, out)
	copyField(&w.ResetByCode, &p.Reset.ByCode, out)
	copyField(&w.ResetLocalPresence, &p.Reset.LocalPresence, out)
	copyField(&w.CodeDomain, &p.CodeDomain, out)
	copyField(&w.ExcludedClasses, &p.Excluded, out)
	copyField(&w.Managed, &p.Managed, out)
	copyField(&w.NoResetWait, &p.NoResetWait, out)
	copyField(&w.SignedStepUps, &p.SignedStepUps, out)
	copyField(&w.EnforceStepUps, &p.EnforceStepUps, out)
	copyField(&w.OfficerOrigins, &p.OfficerOrigins, out)
	copyField(&w.FoldNames, &p.FoldNames, out)
	copyField(&w.CaseSensitiveNames, &p.CaseSensitiveNames, out)
	copyField(&w.PasskeyRPID, &p.PasskeyRPID, out)
	copyField(&w.PasskeyOrigins, &p.PasskeyOrigins, out)
	copyField(&w.PasskeyUserVerification, &p.PasskeyUserVerification, out)
	copyField(&w.PasskeyDeviceBound, &p.PasskeyDeviceBound, out)
	copyField(&w.PasskeyRequired, &p.PasskeyRequired, out)
	copyField(&w.NoWebDevices, &p.NoWebDevices, out)
	copyField(&w.AllowWebReset, &p.AllowWebReset, out)
	copyField(&w.LogCountries, &p.LogCountries, out)
	copyNumber(&w.KeepNamesDays, &p.KeepNamesDays, out)
	copyNumber(&w.WebResetDays, &p.WebResetDays, out)
	copyNumber(&w.OfficerApprovals, &p.OfficerApprovals, out)
	copyNumber(&w.ResetWaitMinutes, &p.ResetWaitMinutes, out)
	copyNumber(&w.MaxCredentials, &p.MaxCredentials, out)
	copyNumber(&w.MaxAppPasswords, &p.MaxAppPasswords, out)
	copyNumber(&w.SignInMinutes, &p.SignInMinutes, out)
	copyNumber(&w.StepUpMinutes, &p.StepUpMinutes, out)
	copyNumber(&w.BrowserDays, &p.BrowserDays, out)
	copyNumber(&w.SendsPerSignIn, &p.SendsPerSignIn, out)
	copyNumber(&w.SendsPerPhone, &p.SendsPerPhone, out)
	copyNumber(&w.SendsPerAccount, &p.SendsPerAccount, out)
	copyNumber(&w.SendCooldownSeconds, &p.CooldownSeconds, out)
	copyNumber(&w.RecoveryWaitDays, &p.Recovery.WaitDays, out)
	copyNumber(&w.RecoveryFloorDays, &p.Recovery.FloorDays, out)
	copyNumber(&w.RecoveryPauseDays, &p.Recovery.PauseDays, out)
	copyNumber(&w.RemovalDays, &p.RemovalDays, out)
}

func copyField[T any](w, p *T, out bool) {
	if out {
		*w = *p
	} else {
		*p = *w
	}
}

func copyNumber[N uint8 | uint16](w *int, p *N, out bool) {
	if out {
		*w = int(*p)
	} else {
		*p = N(*w)
	}
}
