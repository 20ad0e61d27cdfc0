package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// Policy has the settings of a tenant that decide which second factors work, apart from its rules.
type Policy struct {
	Passkeys       wire.PasskeyPolicy // the zero value: the tenant has no passkeys
	NoWebDevices   bool
	NoAppPasswords bool
	NoPhones       bool // the tenant has no gateway for SMS
	// IsDraft says that the cluster may have other settings, so its opinion of a passkey doesn't count.
	IsDraft bool
}

// FetchPolicy reads the settings that are in force.
func (g *Gate) FetchPolicy(ctx context.Context) (Policy, error) {
	answer, err := g.Cluster.GetEligibility(ctx, wire.EligibilityQuery{Platform: "none"})
	if err != nil {
		return Policy{}, fmt.Errorf("reading the policy: %w", err)
	}

	policy := Policy{NoWebDevices: answer.NoWebDevices}
	if answer.Passkeys != nil {
		policy.Passkeys = *answer.Passkeys
	}
	offers := cmp.Or(answer.Offers, &wire.Offers{})
	policy.NoAppPasswords, policy.NoPhones = !offers.AppPasswords, !offers.Phones
	return policy, nil
}

// DescribeDraft returns the settings that a policy would put in force.
func DescribeDraft(draft wire.Policy, hasSMSGateway bool) Policy {
	return Policy{
		Passkeys: wire.PasskeyPolicy{
			RPID: draft.PasskeyRPID, Origins: draft.PasskeyOrigins, Required: draft.PasskeyRequired,
			UserVerification: draft.PasskeyUserVerification, DeviceBound: draft.PasskeyDeviceBound,
		},
		NoWebDevices: draft.NoWebDevices, NoAppPasswords: !draft.AllowAppPasswords, NoPhones: !hasSMSGateway,
		IsDraft: true,
	}
}

// explainClosedMethod names the setting that keeps everybody from using a method at an application; empty if none does.
func (p Policy) explainClosedMethod(a Application, method string) string {
	isPasskey := method == wire.MethodPasskey
	switch {
	case a.NeedsReceipts && p.Passkeys.RPID == "":
		return "the portal has receipts_for_tenant, but the policy has no passkey_rp_id"
	case isPasskey && p.Passkeys.RPID == "":
		return "the policy has no passkey_rp_id"
	case isPasskey && a.Origin != "" && !slices.Contains(p.Passkeys.Origins, a.Origin):
		return "passkey_origins doesn't list " + a.Origin
	case !isPasskey && p.Passkeys.Required && a.Name != wire.MyAccount: // where a code adds the first passkey
		return "the policy has passkey_required, and takes only passkeys"
	case method == wire.MethodAppPassword && p.NoAppPasswords:
		return "the policy doesn't have allow_app_passwords"
	case method == wire.MethodPhone && p.NoPhones:
		return "the tenant has no SMS gateway"
	}
	return ""
}

// takesPasskey reports whether a credential is a passkey of a kind that the policy accepts. It may be suspended.
func (p Policy) takesPasskey(k wire.Credential) bool {
	if k.Passkey == nil {
		return false
	}
	if !p.IsDraft {
		return credential.IsAllowedPasskey(k)
	}
	return k.Passkey.RPID == p.Passkeys.RPID && !(k.Passkey.Synced && p.Passkeys.DeviceBound)
}

// NeedsPIN reports whether a credential is a passkey that works only once its owner has set a PIN on it.
func (p Policy) NeedsPIN(k wire.Credential) bool {
	return p.takesPasskey(k) && p.Passkeys.UserVerification && k.Passkey.NoUserVerification
}
