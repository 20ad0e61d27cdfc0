package site

import (
	"fmt"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// GatewaysWithCode is for Config.PortalKeys, and tells the portal about a VPN and a Wi-Fi.
const GatewaysWithCode = `
gateways = [{ service = "vpn", accepts = ["password_and_code"] }, { service = "wifi", accepts = ["app_password"] }]`

// AllowSelfService adds keys to the table of the rig's client.
func AllowSelfService(*rig.Directory) string {
	return "name = \"Wiki\"\nallow_enrolment = true\nallow_my_account = true\n"
}

// GatewaysWithChallenge describes those of StartRADIUS to a portal.
const GatewaysWithChallenge = `gateways = [
	{ service = "vpn", accepts = ["challenge"] },
	{ service = "wifi", accepts = ["app_password", "password_and_code"] },
]`

// AllowsNewPasswords is for Config.PortalKeys, and lets users change an expired password.
const AllowsNewPasswords = "change_expired_passwords = true"

// ChosenPassword is the password that a user changes to.
const ChosenPassword = "a new password, 2027"

// StartWithResets has the group "Help desk", whose members get no password from a device.
func StartWithResets(t *testing.T, people ...string) *Site {
	return Start(t, Config{
		People: people, Company: true, Policy: func(p *wire.Policy) { p.AllowWebReset = true },
		PortalTables: func(d *rig.Directory) string {
			d.AddResetter()
			d.Add("desk-worker")
			return d.ResetTable(d.AddGroup("Help desk", "desk-worker"))
		},
	})
}

// AllowRecovery is for Config.Policy, and turns account recovery on.
func AllowRecovery(p *wire.Policy) {
	p.AllowRecovery, p.RecoveryHours = true, map[string]int{"phone_code": 72, "device": 48}
}

// StartWithNamedClients has the clients Chat, Payroll and Console. Only bob may use the last one.
func StartWithNamedClients(t *testing.T) *Site {
	return Start(t, Config{
		Company: true, People: []string{"ann", "bob", "cara"},
		Policy: func(p *wire.Policy) { p.FoldNames = true },
		PortalTables: func(d *rig.Directory) string {
			group := d.AddGroup("Few", "bob")
			return RuledClientTable(ChatClient, "name = 'Chat'\ntrusted_browsers = true") +
				RuledClientTable(TicketsClient, "name = 'Payroll'") +
				RuledClientTable(ConsoleClient, fmt.Sprintf("name = 'Console'\nallowed_groups = [%q]", group))
		},
	})
}
