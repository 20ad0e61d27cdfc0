package company

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

func TestPlanForecastsTheSettingsOfThePolicy(t *testing.T) {
	f := newGuardedFile()
	s := startSite(t, f, "")
	f.More = table{"policy": table{"passkey_device_bound": true}}
	s.mustRun(f, dryRun, "access: the same people can sign in")

	const critical = `critical: with this file, nobody can sign in to "vpn": the policy has passkey_required`
	f.More = table{"policy": table{"passkey_required": true}}
	result, printed, err := s.runAs("alice", f, dryRun)
	rig.Check(t, err)
	codeblock.CheckOutput(t, "block:company-plan-output", printed)
	if lines := strings.Join(result.Access, "\n"); strings.Contains(lines, wire.MyAccount) {
		t.Errorf("a code still adds the first passkey, but the plan says:\n%s", lines)
	}

	s.applyWhole(f)
	s.requireAdmitted("vpn", "")
	s.requireAdmitted(wire.MyAccount, "ann ben ida")
	s.mustRun(f, dryRun, critical)
}

func TestPasswordCheckIsDroppedOnlyWithOpen(t *testing.T) {
	f := newGuardedFile()
	s := startSite(t, f, "")
	withGateway := func(change table) companyFile {
		changed := f
		gateways, _ := f.listClients()
		gateways[1] = mergeTables(gateways[1].(table), change)
		changed.More = table{"radius": table{"clients": gateways}}
		return changed
	}

	codeAlone := withGateway(table{"accepts": newList("code")})
	s.mustFail(codeAlone, Apply{}, "add --open vpn")
	s.mustFail(withGateway(table{"gateway_checks_password": true}), Apply{}, "add --open vpn")
	s.mustFail(withGateway(table{"accepts": newList("code"), "service": "tunnel"}), Apply{}, "add --open tunnel")

	_, clients := f.listClients()
	delete(clients[0].(table), "ask_password")
	secondFactorOnly := f
	secondFactorOnly.More = table{"portal": table{"oidc": table{"clients": clients}}}
	s.mustFail(secondFactorOnly, Apply{}, "add --open wiki")

	const warning = `warning: nobody is known to check the password at "vpn"`
	s.mustRun(codeAlone, Apply{Open: []string{"vpn"}}, warning,
		"OPEN vpn: the password is checked by nobody instead of the connector",
		"access: vpn: opens to a second factor without the password")
	s.mustRun(codeAlone, Apply{}, warning)
	s.mustRun(withGateway(table{"accepts": newList("challenge")}), Apply{})
}

func TestPlanCountsKeysWithoutAPIN(t *testing.T) {
	var kinds []connect.AccountKind
	for login, lacksPIN := range map[string]bool{"ann": true, "ben": false} {
		key := &wire.Passkey{RPID: "acme.example", NoUserVerification: lacksPIN}
		account := &wire.Account{Credentials: []wire.Credential{
			{Kind: wire.KindPasskey, State: wire.StateActive, Passkey: key},
		}}
		kinds = append(kinds, connect.AccountKind{Summary: account, WaiverIDs: map[string]string{login: ""}})
	}

	wiki := access.Application{Name: "wiki", Methods: access.WebMethods}
	admission := connect.Admission{Application: wiki, Addresses: listSampleAddresses(nil)}
	cohorts := []*connect.Cohort{{Admissions: []connect.Admission{admission}}}
	before := newSituation(wire.Policy{PasskeyRPID: "acme.example"}, false, nil)
	before.cohorts = map[string][]*connect.Cohort{"ann": cohorts, "ben": cohorts}
	after := before
	after.policy.Passkeys.UserVerification = true

	lines := describeAccessChanges(before, after, kinds)
	codeblock.CheckOutput(t, "block:passkey-plan-output", strings.Join(lines, "\n"))
}
