package firmwaresim

import "strongroom.internal/api/wire"

// The simulator's tenants have the product's safeguards. They only turn on features to try, and shorten their waits.

// DemoPolicy lets a developer try the API's features.
func DemoPolicy() wire.Policy {
	return wire.Policy{
		AllowReveal: true, OpenEnrolment: true, // the demo adds its own authenticator again if it is gone
		TellSpent: true, TellPhones: true, AllowAppPasswords: true,
		CodeDomain: "example.com", SendCooldownSeconds: 5, SendsPerSignIn: 20, SendsPerPhone: 20, SendsPerAccount: 40,
		AllowRecovery: true, RecoveryHours: map[string]int{"phone_code": 5 * 24, "email": 2 * 24, "password": 24},
	}
}

// CompanyPolicy allows everything that a portal and a help desk at these origins have.
func CompanyPolicy(portalURL, deskURL string) wire.Policy {
	return wire.Policy{
		Managed: true, FoldNames: true, AllowReveal: true, // as company.toml sets them for a portal
		PasskeyRPID: "localhost", PasskeyOrigins: []string{portalURL}, OfficerOrigins: []string{deskURL},
		AllowAppPasswords: true, TellPhones: true, SendCooldownSeconds: 5, SendsPerPhone: 20, SendsPerAccount: 40,
		AllowRecovery: true, RecoveryWaitDays: 2, RecoveryFloorDays: 1, RecoveryHours: map[string]int{"phone_code": 12, "device": 24},
		AllowWebReset: true, WebResetDays: 1,
	}
}
