package connect

import (
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/hsm/otp"
)

// gatewayListSettings are those of each connector that invites people.
type gatewayListSettings struct {
	// Your RADIUS gateways, so that users see what to type there. It grants no access. `connect apply` writes it.
	// Limits: up to 1,000.
	Gateways []gatewaySettings `toml:"gateways"`
}

// gatewaySettings repeats those of radiusClientSettings that decide what people are told.
type gatewaySettings struct {
	// As in RADIUS's `clients`. Users read this name. Required.
	Service string `toml:"service"`
	// As in RADIUS's `clients`. Required.
	Accepts []string `toml:"accepts" example:"[\"password_and_code\"]"`
	// As in RADIUS's `clients`. With 7 or 8, users are told to type a comma. Default: 6.
	CodeDigits int `toml:"code_digits"`
	// As in RADIUS's `clients`. Only their members are told. Default: everybody.
	AllowedGroups []string `toml:"allowed_groups" example:"[\"cn=vpn,ou=groups,dc=acme,dc=example\"]"`
	// As in RADIUS's `clients`.
	SendsAddress bool `toml:"sends_address"`
}

const maxGateways = 1000

var inputsByForm = map[radius.Form]access.Input{
	radius.Challenge: access.InputChallenge, radius.PasswordAndCode: access.InputPasswordAndCode,
	radius.Code: access.InputCode, radius.AppPassword: access.InputAppPassword,
}

func (s gatewayListSettings) readGateways(report config.Report) (gateways []access.Gateway) {
	if len(s.Gateways) > maxGateways {
		report.Addf("gateways: must be at most %d; list those with the same settings only once", maxGateways)
	}
	for i, settings := range s.Gateways {
		gateways = append(gateways, settings.newGateway(report.Item("gateways", i)))
	}
	return gateways
}

func (s gatewaySettings) newGateway(report config.Report) access.Gateway {
	gateway := access.Gateway{Application: access.Application{
		Name: s.Service, IgnoresAddress: !s.SendsAddress, AllowedGroups: readAllowedGroups(report, s.AllowedGroups),
	}}
	client := radius.Client{CodeDigits: s.CodeDigits}
	for _, form := range s.Accepts {
		input := inputsByForm[radius.Form(form)]
		if input == access.InputPasswordAndCode && s.CodeDigits > otp.MinDigits {
			input = access.InputPasswordCommaCode
		}
		gateway.Inputs = append(gateway.Inputs, input)
		client.Accepts = append(client.Accepts, radius.Form(form))
	}
	gateway.Methods = DescribeGateway(client, false).Methods

	report.Add(serviceSettings{Service: s.Service}.checkService(), client.ValidateInput())
	return gateway
}

// DescribeGateway says which methods a RADIUS gateway takes, and who checks the password there.
func DescribeGateway(c radius.Client, hasDirectory bool) access.Application {
	a := access.Application{Name: c.Service, CanWaive: hasDirectory && c.CanWaive()}
	for _, form := range c.Accepts {
		switch form {
		case radius.Challenge:
			a.Methods = append(a.Methods, access.CodeMethods...)
		case radius.AppPassword:
			a.Methods = append(a.Methods, wire.MethodAppPassword)
		default:
			a.Methods = append(a.Methods, wire.MethodOTP, wire.MethodBackupCode)
		}
	}

	switch {
	case c.IsPasswordUnchecked(hasDirectory):
		a.PasswordChecker = access.CheckedByNobody
	case c.ChecksPassword:
		a.PasswordChecker = access.CheckedByApplication
	default:
		a.PasswordChecker = access.CheckedByConnector
	}
	return a
}

// IsValidGateway reports whether a table can be one of a connector's gateways. The report must be empty.
func IsValidGateway(report config.Report, values config.Table) bool {
	var s gatewaySettings
	report.Decode(values, &s)
	s.newGateway(report)
	return report.Count() == 0
}
