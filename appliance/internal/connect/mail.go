package connect

import (
	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
)

// smtpSettings is the table [smtp].
type smtpSettings struct {
	// The mail server. `smtps://` uses implicit TLS (port 465), and `smtp://` requires STARTTLS (port 587). Only a relay on
	// loopback without `ca_file` is spoken to in clear. Limits: no path and no user. Required.
	URL string `toml:"url" example:"\"smtp://mail.acme.example\""`
	// The CA of the server's certificate, in PEM, DER or PKCS #7. Default: those of the system.
	CAFile string `toml:"ca_file" path:""`
	// The sender's address, perhaps with a name. Limits: up to 254 bytes. Required.
	From string `toml:"from" example:"\"ACME IT <2fa@acme.example>\""`
	// The name with which the portal signs in to the server. Default: none; with `oauth`, the address in `from`. Limits: needs
	// `password_file` or `oauth`.
	User string `toml:"user"`
	// The file with the password of `user`. Limits: one line of up to 1,024 bytes, mode 600.
	PasswordFile *string `toml:"password_file" path:""`
	// The emails that the sender may send in a minute. Invitations use four fifths. Default: 30 for Microsoft 365, 60
	// for Gmail, else no limit. Limits: up to 1,000,000; 0 is no limit.
	PerMinute *int `toml:"per_minute"`
	// The emails that the sender may send in 24 hours. Invitations stop at four fifths. Default: 10,000 for Microsoft
	// 365, 2,000 for Gmail, else no limit. Limits: up to 1,000,000; 0 is no limit.
	PerDay *int `toml:"per_day"`
	// Signing in with XOAUTH2, instead of `password_file`.
	OAuth *smtpOAuthSettings `toml:"oauth"`
}

// smtpOAuthSettings is the table [smtp.oauth].
type smtpOAuthSettings struct {
	// Microsoft 365: the ID or the domain of your directory in Entra ID.
	Tenant string `toml:"tenant" example:"\"acme.onmicrosoft.com\""`
	// Microsoft 365: the ID of the application.
	ClientID string `toml:"client_id"`
	// Microsoft 365: the file with the value of the application's client secret. Limits: one line of up to 1,024 bytes, mode 600.
	SecretFile string `toml:"secret_file" path:""`
	// Gmail: the key of a service account with domain-wide delegation, in JSON. Limits: mode 600; without the three settings above.
	ServiceAccountFile string `toml:"service_account_file" path:""`
	// The token endpoint, such as that of a national cloud. Default: Microsoft's for `tenant`, or the one in
	// `service_account_file`. Limits: https.
	TokenURL string `toml:"token_url"`
	// The scope of the token. Default: `https://outlook.office365.com/.default`, or `https://mail.google.com/`.
	Scope string `toml:"scope"`
}

// read loads the OAuth settings and their secrets. It returns nil if the table is absent, or after reporting a problem.
func (s *smtpOAuthSettings) read(report config.Report) *mail.OAuth {
	if s == nil {
		return nil
	}
	o, before := &mail.OAuth{Tenant: s.Tenant, ClientID: s.ClientID, TokenURL: s.TokenURL, Scope: s.Scope}, report.Count()
	if s.SecretFile != "" {
		o.ClientSecret = moveToWireSecret(secretFile{
			key: "secret_file", path: s.SecretFile, what: "the application's client secret", least: 1, most: maxBindPassword,
		}.readTrimmed(report))
	}
	if s.ServiceAccountFile != "" {
		key, err := config.ReadSecretText(s.ServiceAccountFile)
		if err != nil {
			report.Addf("service_account_file: %w", err)
		}
		o.ServiceAccount = moveToWireSecret(key)
	}
	if report.Count() > before {
		return nil
	}
	return o
}

// newServer builds the mail client from [smtp]. It returns nil if the table is absent or too faulty to use.
// The mail server is not part of the health check: its failure must not take all portals out of a load balancer.
func (s *smtpSettings) newServer(file config.Report) *mail.Server {
	if s == nil {
		return nil
	}
	report := file.Table("smtp")
	c := mail.Config{
		URL: s.URL, From: s.From, User: s.User, Authorities: readCAFile(report, s.CAFile),
		OAuth: s.OAuth.read(report.Table("oauth")), PerMinute: s.PerMinute, PerDay: s.PerDay,
	}
	if s.User != "" && s.OAuth == nil || s.PasswordFile != nil {
		c.Password = moveToWireSecret(secretFile{
			key: "password_file", path: stringOrEmpty(s.PasswordFile), what: "the password for the mail server", least: 1, most: maxBindPassword,
		}.read(report))
	}
	if c.Password.IsZero() && c.OAuth == nil {
		c.User = "" // the problem is reported
	}
	server, problems := mail.New(c)
	report.Add(problems...)
	return server
}

// Inviter is what somebody who invites knows of the portal.
type Inviter struct {
	letters.Sender
	Directory    *directory.Directory // nil: there is none
	Mail         *mail.Server         // nil: nobody is mailed
	StripDomains []string
}

// ReadInviter reads what invitations need of a portal's configuration: url, company, help, strip_domains, the languages,
// gateways, [ldap] and [smtp].
// So the file of somebody who invites needs no other key, and none of the portal's own secrets.
func ReadInviter(path string) (Inviter, error) {
	var s portalSettings
	report, err := config.Decode(path, &s,
		"url", "company", "help", "strip_domains", "default_language", "languages", "texts_dir", "gateways", "ldap", "smtp")
	if err != nil {
		return Inviter{}, err
	}
	c := Inviter{Directory: s.LDAP.newDirectory(report), Mail: s.SMTP.newServer(report), StripDomains: s.StripDomains}
	c.Sender = letters.Sender{URL: s.URL, Company: s.Company, Help: s.Help, Texts: s.loadTexts(report)}
	c.Gateways = s.readGateways(report)
	report.Add(c.Problems()...)
	if err := typed.CheckDomains(c.StripDomains); err != nil {
		report.Addf("strip_domains: %w", err)
	}
	return c, report.Err()
}
