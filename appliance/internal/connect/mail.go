package connect

import (
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/mail"
	"strongroom.internal/appliance/internal/connect/portal"
)

// readMail reads the table [smtp]. It is nil after a problem.
func readMail(top table) *mail.Server {
	t := top.table("smtp", "url", "ca_file", "from", "user", "password_file")
	c := mail.Config{URL: t.rawText("url"), From: t.rawText("from"), User: t.text("user"), Authorities: t.authorities("ca_file")}
	if c.User != "" || t.keys.Exists("password_file") {
		c.Password = wireSecret(t.secret("password_file", "the password for the mail server", 1, maxBindPassword))
		if c.Password.IsZero() {
			c.User = "" // the problem is reported
		}
	}
	server, problems := mail.New(c)
	t.report(problems...)
	return server
}

// readNoticeSecret is zero for a portal that receives no notices. The mail server is no part of the health check: its failure
// must not take all portals out of a load balancer.
func readNoticeSecret(t table) wire.Secret {
	if !t.keys.Exists("webhook_secret_file") {
		return wire.Secret{}
	}
	if !t.keys.Exists("ldap") || !t.keys.Exists("smtp") {
		t.problem("webhook_secret_file: needs the tables [ldap], for the owners' addresses, and [smtp]")
	}
	return wireSecret(t.word("webhook_secret_file", "the secret of the webhook", 1, maxSharedSecret))
}

// ReadInviter reads what invitations need of a portal's configuration: url, company, help, [ldap] and [smtp]. So the file of
// somebody who invites needs no other key, and none of the portal's own secrets.
func ReadInviter(path string) (portal.Config, error) {
	k, err := config.Parse(path)
	if err != nil {
		return portal.Config{}, err
	}
	t := newTable(path, k, slices.Concat(webKeys, portalKeys)...)
	c := portal.Config{URL: t.text("url"), Company: t.text("company"), Help: t.text("help")}
	if t.keys.Exists("ldap") {
		c.Directory = readDirectory(t)
	}
	if t.keys.Exists("smtp") {
		c.Mail = readMail(t)
	}
	if problems := append(*t.problems, c.Problems()...); len(problems) > 0 {
		return c, &config.Error{Path: path, Problems: problems}
	}
	return c, nil
}
