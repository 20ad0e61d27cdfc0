package connect

import (
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/mail"
	"strongroom.internal/appliance/internal/connect/portal"
)

// smtpSettings is the table [smtp].
type smtpSettings struct {
	// The mail server. `smtps://` has TLS from the start (port 465), and `smtp://` demands STARTTLS (port 587). Only a relay on
	// loopback without `ca_file` is spoken to in clear. Limits: no path and no user. Required.
	URL string `toml:"url" example:"\"smtp://mail.acme.example\""`
	// The authority of the server's certificate, in PEM or DER. Default: those of the system.
	CAFile string `toml:"ca_file" path:""`
	// The sender's address, perhaps with a name. Limits: up to 254 bytes. Required.
	From string `toml:"from" example:"\"ACME IT <2fa@acme.example>\""`
	// The name with which the portal signs in to the server. Limits: needs `password_file`.
	User string `toml:"user"`
	// The file with the password of `user`. Limits: one line of up to 1,024 bytes, mode 600.
	PasswordFile *string `toml:"password_file" path:""`
}

// newServer returns nil without the table, and after a problem. The mail server is no part of the health check: its failure must
// not take all portals out of a load balancer.
func (s *smtpSettings) newServer(file config.Report) *mail.Server {
	if s == nil {
		return nil
	}
	report := file.Table("smtp")
	c := mail.Config{URL: s.URL, From: s.From, User: s.User, Authorities: readCAFile(report, s.CAFile)}
	if s.User != "" || s.PasswordFile != nil {
		c.Password = moveToWireSecret(secretFile{
			key: "password_file", path: stringOrEmpty(s.PasswordFile), what: "the password for the mail server", least: 1, most: maxBindPassword,
		}.read(report))
		if c.Password.IsZero() {
			c.User = "" // the problem is reported
		}
	}
	server, problems := mail.New(c)
	report.Add(problems...)
	return server
}

// ReadInviter reads what invitations need of a portal's configuration: url, company, help, [ldap] and [smtp]. So the file of
// somebody who invites needs no other key, and none of the portal's own secrets.
func ReadInviter(path string) (portal.Config, error) {
	var s portalSettings
	report, err := config.Decode(path, &s, "url", "company", "help", "ldap", "smtp")
	if err != nil {
		return portal.Config{}, err
	}
	c := portal.Config{URL: s.URL, Company: s.Company, Help: s.Help, Directory: s.LDAP.newDirectory(report), Mail: s.SMTP.newServer(report)}
	report.Add(c.Problems()...)
	return c, report.Err()
}
