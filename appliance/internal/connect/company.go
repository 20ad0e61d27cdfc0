package connect

import "strongroom.internal/appliance/internal/base/config"

// CompanySettings is the TOML file of `strongroom connect plan` and `apply`. Package company reads its open tables.
type CompanySettings struct {
	// The tenant. Required.
	Tenant string `toml:"tenant"`
	// The folder for all files on each server, instead of the package's folders and users.
	Folder string `toml:"folder"`
	// The `company` of each connector that has one.
	Company string `toml:"company"`
	// The `help` of each connector that has room for it.
	Help string `toml:"help"`
	brandSettings
	languageSettings
	// The `ldap` of each connector that has one. `bind_password_file` is `ldap.secret` unless you name another.
	LDAP config.Table `toml:"ldap"`
	// The `smtp` of each connector that has one. Its password, or its client secret, is `smtp.secret`.
	SMTP config.Table `toml:"smtp"`
	// The whole [policy](#policy). With a portal, `managed`, `allow_reveal` and `fold_names` are on unless you turn them off. `passkey_rp_id`,
	// `passkey_origins` and `officer_origins` keep what they have, and get the addresses of the portal and the help
	// desk.
	Policy config.Table `toml:"policy"`
	// A table for each officer, with their `account`, their public `keys`, or both. Default: the present officers. Limits: 32.
	Officers config.Table `toml:"officers"`
	// For each name of your choice, the distinguished name or the id of a group. Rules and all settings for groups take
	// these names.
	Groups map[string]string `toml:"groups"`
	// The `rules` of the policy.
	Rules []config.Table `toml:"rules"`
	// The applications of connectors outside the file, such as PAM's `sshd`. Rules may name them. Limits: 200.
	OtherApplications []string `toml:"other_applications"`
	// The settings of [the portal](#portal). It listens on `127.0.0.1:7310`, and gets its secrets and keys, unless you name others.
	// Limits: each connector needs 1 to 8 `servers`, and takes 4 MiB of files.
	Portal config.Table `toml:"portal"`
	// Those of [the help desk](#help-desk). It listens on `127.0.0.1:7314`, and gets its secret and `portal_url`.
	Helpdesk config.Table `toml:"helpdesk"`
	// Those of [RADIUS](#radius). A gateway's `secret_file` is named after its `service`, such as `vpn.secret`.
	RADIUS config.Table `toml:"radius"`
	// Those of [the directory sync](#directory). It gets the portal's `url`.
	Directory config.Table `toml:"directory"`
	// Those of [SMS](#sms), and the `url` at which the nodes reach it. It listens on `127.0.0.1:7313`, and gets its secret.
	SMS config.Table `toml:"sms"`
	// Those of [the SIEM's connector](#siem), which sends the log of all tenants.
	SIEM config.Table `toml:"siem"`
}

// CheckSharedTables reports unknown keys and wrong types in [ldap] and [smtp].
func (s *CompanySettings) CheckSharedTables(report config.Report) {
	report.Table("ldap").Decode(s.LDAP, &ldapSettings{})
	report.Table("smtp").Decode(s.SMTP, &smtpSettings{})
}

// FitsRADIUS reports whether RADIUS can inherit help. Its answers have less room than a page.
func FitsRADIUS(help string) bool { return len(help) <= maxRadiusHelp }

// placementSettings say where a connector of the company's file runs.
type placementSettings struct {
	Servers []string     `toml:"servers" example:"[\"root@2fa.acme.example\"]"`
	On      config.Table `toml:"on"` // the settings of single servers
}

// CheckCompanyTable reports unknown keys and wrong types in the connector's table of the company's file.
func (k Connector) CheckCompanyTable(report config.Report, values config.Table) {
	type webhookSettings struct {
		URL string `toml:"url"`
	}
	settings := map[string][]any{
		Portal.Name: {&portalSettings{}}, Helpdesk.Name: {&helpdeskSettings{}}, RADIUS.Name: {&radiusSettings{}},
		Directory.Name: {&directorySettings{}}, SIEM.Name: {&siemSettings{}}, SMS.Name: {&smsSettings{}, &webhookSettings{}},
	}
	report.Decode(values, append(settings[k.Name], &placementSettings{})...)
}
