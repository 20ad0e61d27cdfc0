package server

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// explainPolicy adds to ErrPolicy the settings that can have caused it, unless the operation has named them itself. It never reads the
// account, so the text tells nothing about one.
func (a *API) explainPolicy(c *call, request any, err error) error {
	if _, said := errors.AsType[detailedError](err); said || !errors.Is(err, node.ErrPolicy) {
		return err
	}
	name := exchangeFromContext(c.r.Context()).operation.name
	detail := clusterRuleDetails[name]
	if policy, unread := a.node.Policy(c.Tenant); detail == "" && unread == nil {
		detail = strings.Join(findRefusingSettings(policy, name, request), "; or ")
	}
	return detailedError{err, cmp.Or(detail, "operators can read the tenant's policy with `strongroom tenant get`")}
}

// clusterRuleDetails explains, by operation, the refusals that no tenant's policy causes.
var clusterRuleDetails = map[string]string{
	"prune-log":          "entries are pruned only if the retention has keep_days, they are older than that, and an archive has them",
	"put-operators":      "approvals can't go back to 1, and must fit the number of operators",
	renewClientOperation: "the client is suspended, or its key or its admission (renew_until) has expired: see `strongroom client list`",
}

const (
	noGatewayDetail      = "the tenant needs the webhook gateway for texts and calls: operators can run `strongroom webhook set TENANT gateway URL`"
	noWebDevicesDetail   = "the tenant's policy has no_web_devices"
	noBrowserTrustDetail = "the tenant's policy has no_browser_trust"
)

func missingSettingDetail(setting string) string {
	return fmt.Sprintf("the tenant's policy needs %s: operators can run `strongroom policy set TENANT %[1]s=true`", setting)
}

// findRefusingSettings lists the settings of a policy that can refuse a request.
func findRefusingSettings(p account.Policy, operation string, request any) (details []string) {
	addIf := func(applies bool, detail string) {
		if applies {
			details = append(details, detail)
		}
	}

	const webReset = "a web app resets a password only with allow_web_reset, after web_reset_days, and when its owner unlocks it"
	byCode := "for a password reset, " + missingSettingDetail("reset_by_code")
	switch r := request.(type) {
	case *wire.NewCredential:
		addIf(r.Authenticator != nil && r.Authenticator.URI.IsZero(), missingSettingDetail("allow_reveal"))
		addIf(r.Authenticator != nil && !r.Authenticator.URI.IsZero(), missingSettingDetail("allow_import"))
		addIf(r.AppPassword != nil, missingSettingDetail("allow_app_passwords"))
		addIf(r.Device != nil && p.NoWebDevices, noWebDevicesDetail)
		addIf(!r.Browser.IsZero() && p.NoBrowserTrust, noBrowserTrustDetail)
		addIf(r.Phone != nil && !p.Gateway, noGatewayDetail)
	case *wire.Verification:
		lacksPasskey := p.PasskeyRequired && r.Passkey == ""
		addIf(lacksPasskey, errPasskeyRequired.detail)
		addIf(r.Trust != nil && r.Trust.Device != nil && p.NoWebDevices, noWebDevicesDetail)
		addIf(r.Trust != nil && !r.Trust.Browser.IsZero() && p.NoBrowserTrust, noBrowserTrustDetail)
		addIf(r.Trust == nil && r.Signed == nil && !p.Reset.ByCode && !lacksPasskey, byCode)
		addIf(r.Signed != nil && p.Reset.LocalPresence, "the owner has to unlock the device (reset_local_presence)")
		addIf(r.Signed != nil, webReset)
	case *wire.CodeRequest:
		addIf(!p.Gateway, noGatewayDetail)
		addIf(p.Gateway && p.PasskeyRequired, errPasskeyRequired.detail)
		addIf(p.Gateway && !p.Reset.ByCode, byCode)
	}

	switch operation {
	case "begin-sign-in", "decide-sign-in", "reset-accounts", "decide-proposal":
		addIf(p.PasskeyRequired, errPasskeyRequired.detail)
	case "put-protection", "confirm-credential":
		addIf(operation == "put-protection" && !p.AllowTwoStepImport, "for an import, "+missingSettingDetail("allow_two_step_import"))
		addIf(p.NoWebDevices, noWebDevicesDetail)
		addIf(!p.Gateway, noGatewayDetail)
	case "import-phones":
		addIf(!p.AllowTwoStepImport, missingSettingDetail("allow_two_step_import"))
	case "start-recovery", "claim-recovery", "complete-recovery": // not managed: it would say that officers have to reset this account
		addIf(!p.Recovery.Allow, missingSettingDetail("allow_recovery"))
		addIf(p.Recovery.Allow && p.NoWebDevices, noWebDevicesDetail)
	case "change-password":
		addIf(p.NoWebDevices, noWebDevicesDetail)
		addIf(!p.Reset.ByCode, webReset)
	case "get-receipt":
		addIf(!p.TellSpent, "for the receipt of a refusal, "+missingSettingDetail("tell_spent"))
	}
	return details
}
