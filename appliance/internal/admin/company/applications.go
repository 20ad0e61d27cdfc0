package company

import (
	"fmt"
	"slices"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/portal"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// describeApplications says what a connector's applications take, and who checks the password there. It asks no
// server, and leaves out their groups.
func (in *instance) describeApplications() (applications []access.Application) {
	for _, client := range listClients(in.settings) {
		applications = append(applications, in.describeClient(client))
	}
	if in.part == portalPart {
		myAccount := in.describePortal().ListApplications()[0]
		myAccount.IgnoresAddress = !in.knowsWebAddresses()
		applications = append(applications, myAccount)
	}
	return applications
}

// describeClient is describeApplications for one gateway or OpenID client.
func (in *instance) describeClient(client table) (a access.Application) {
	if in.part == portalPart {
		a = in.describePortal().DescribeClient(&oidc.Client{
			ID: applicationOf(client), AskPassword: client["ask_password"] == true,
			RequirePasskey: client["require_passkey"] == true,
		})
		a.IgnoresAddress = !in.knowsWebAddresses()
		return a
	}

	gateway := radius.Client{Service: applicationOf(client), ChecksPassword: client["gateway_checks_password"] == true}
	for _, form := range listAt[string](client, "accepts") {
		gateway.Accepts = append(gateway.Accepts, radius.Form(form))
	}
	a = connect.DescribeGateway(gateway, in.settings["ldap"] != nil)
	a.IgnoresAddress = client["sends_address"] != true
	return a
}

// describePortal returns the settings of a portal that decide which second factors can work there.
func (in *instance) describePortal() portal.Config {
	return portal.Config{URL: stringAt(in.settings, "url"), ReceiptsFor: stringAt(in.settings, "receipts_for_tenant")}
}

func (in *instance) knowsWebAddresses() bool {
	isReachedDirectly := in.settings["proxies"] != nil && in.settings["tls_cert_file"] != nil
	return isReachedDirectly || len(listAt[string](in.settings, "proxies")) > 0
}

// judgeApplications reports the applications that nobody can use, and those that lose or lack a password check. It
// goes by the settings alone, so it also works while the directory is down.
func (a *Apply) judgeApplications(result *Result) {
	before, after := a.describeSituations()
	var remarks []string

	for _, in := range after.entrances {
		for _, closure := range access.ListClosures(&after.survey.Rules, after.policy, in.describeApplications()) {
			remarks = append(remarks, "critical: with this file, "+closure.Error())
		}

		for _, client := range listClients(in.settings) {
			name, checker := applicationOf(client), in.describeClient(client).PasswordChecker
			if checker == access.CheckedByNobody {
				remarks = append(remarks, fmt.Sprintf("warning: nobody is known to check the password at %q, "+
					`so a code alone may get people in. See "Who checks the password" in radius.md`, name))
			}

			was := before.findPasswordChecker(client)
			if checker.IsWeakerThan(was) && !slices.Contains(a.passwordDoors, name) {
				a.passwordDoors = append(a.passwordDoors, name)
				a.needDoor(name, result)
				result.addChange("%s: OPEN %s: the password is checked by %s instead of %s", in, name, checker, was)
				result.Access = append(result.Access, fmt.Sprintf(
					"access: %s: opens to a second factor without the password, unless %[1]s checks it itself", name))
			}
		}
	}

	slices.Sort(remarks)
	for _, remark := range slices.Compact(remarks) {
		a.run.Say("%s", remark)
	}
}

// findPasswordChecker returns who checks the password at a gateway or an OpenID client. A gateway that has a new name
// or a new network is compared with those that share the other. The result is empty for a new application.
func (s situation) findPasswordChecker(client table) (checker access.PasswordChecker) {
	var ofRelatives access.PasswordChecker
	for _, in := range s.entrances {
		for _, other := range listClients(in.settings) {
			own := in.describeClient(other).PasswordChecker
			hasSameName := applicationOf(other) == applicationOf(client)
			hasSameNetwork := stringAt(other, "network") == stringAt(client, "network")
			isRelative := hasSameName || hasSameNetwork && in.part == radiusPart

			if hasSameName && hasSameNetwork && (checker == "" || own.IsWeakerThan(checker)) {
				checker = own
			}
			if isRelative && ofRelatives.IsWeakerThan(own) {
				ofRelatives = own
			}
		}
	}

	if checker == "" {
		return ofRelatives
	}
	return checker
}
