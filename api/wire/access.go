package wire

import "time"

// MyAccount is the application of the portal's own pages, as rules name it.
const MyAccount = "my-account"

// MethodBrowser is what rules call both MethodBrowserToken and MethodDeviceSignature.
const MethodBrowser = "browser"

// Waived is the outcome for an exempt user, who needs no second factor yet, and the method of their session.
const Waived = "waived"

// Rule tightens the policy for some sign-ins. It matches if all its conditions are met.
type Rule struct {
	// It appears in the audit log, and on the page that a denied user sees. Lower-case letters, digits and hyphens.
	Name string `json:"name" minLength:"1" maxLength:"32" example:"admins"`
	// The user is in one of these groups of the policy. Default: anyone.
	Groups []string `json:"groups,omitzero" maxItems:"32"`
	// The user is in none of these groups of the policy.
	ExceptGroups []string `json:"except_groups,omitzero" maxItems:"32"`
	// The ids of OpenID clients, the services of RADIUS gateways, PAM, privacyIDEA and LemonLDAP, or my-account.
	// Default: all.
	Applications []string `json:"applications,omitzero" maxItems:"32"`
	// The user's address is in one of these networks, in CIDR. Default: anywhere.
	Networks []string `json:"networks,omitzero" maxItems:"32"`
	// The user's address is in none of these networks.
	ExceptNetworks []string `json:"except_networks,omitzero" maxItems:"32"`
	// Only these methods count. otp: a code of an app, a token or a trusted device. browser: a trusted browser or device, without
	// a code. Default: all.
	Methods []string `json:"methods,omitzero" maxItems:"6" enum:"passkey,otp,phone,backup_code,app_password,browser"`
	// A trusted browser or device needs no code for so many days after it was added; 0: not at all. Default: browser_days.
	RememberDays *int `json:"remember_days,omitzero" minimum:"0" maximum:"400"`
	// Denies access.
	Deny bool `json:"deny,omitzero"`
	// The log records what the rule would deny, and the next rule is tried.
	ReportOnly bool `json:"report_only,omitzero"`
}

// Inheritance says that a credential is worth no more than the proof that has added it.
type Inheritance struct {
	// A rule with methods takes the credential only if it lists these too, or nothing but app_password and browser.
	Methods []string `json:"methods" enum:"otp,phone,backup_code"`
	// When that ends. But a browser keeps its methods, and a device keeps otp.
	WaitsUntil time.Time `json:"waits_until,omitzero"`
}

// AccessRules are what a connector needs to pick the rules for a sign-in. The fields are those of the policy.
type AccessRules struct {
	// It changes with any other field. Send it in the header Access-Rules.
	Version           string            `json:"version" example:"5f0c2a91d7e3b846"`
	Groups            map[string]string `json:"groups,omitempty"`
	GroupsMayBeEmpty  []string          `json:"groups_may_be_empty,omitzero"`
	Rules             []Rule            `json:"rules,omitzero"`
	RuleClients       []string          `json:"rule_clients,omitzero"`
	EnrolUntil        time.Time         `json:"enrol_until,omitzero"`
	EnrolApplications []string          `json:"enrol_applications,omitzero"`
	// The client that asks isn't exempt from any rule.
	BindsCaller bool `json:"binds_caller,omitzero"`
}

// Values of the header Access-Rules that are no version of a list.
const (
	NoRules     = "none"   // the client knows of no rules
	RulesExempt = "exempt" // the request opens no application
)

// Waiver says that an account signs in to some applications without a second factor.
type Waiver struct {
	Until time.Time `json:"until"`
	// When it last did. Absent: never.
	UsedAt time.Time `json:"used_at,omitzero"`
}

// WaiverRequest asks to admit a user who hasn't enrolled yet. You have checked their password.
type WaiverRequest struct {
	// One of the policy's enrol_applications.
	Application string `json:"application" minLength:"1" maxLength:"128" example:"vpn"`
	// The id of the user whose password was right.
	Person string `json:"person" minLength:"1" maxLength:"64"`
	// With one use, of the kind prompt. It gives a token only to the application.
	Session *NewSession `json:"session,omitzero"`
}

// RuleExemption names the clients of a tenant that may skip its access rules.
type RuleExemption struct {
	Tenant  string   `json:"tenant" example:"acme"`
	Clients []string `json:"clients"`
	// The rules without applications. PAM, privacyIDEA and LemonLDAP skip only these.
	GeneralRules []string `json:"general_rules,omitzero"`
}
