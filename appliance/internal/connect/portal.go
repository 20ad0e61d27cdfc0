package connect

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/portal"
	"strongroom.internal/appliance/internal/textfile"
	"strongroom.internal/cluster/audit"
)

//go:embed portal.example.toml
var portalExample string

// Portal serves the pages on which people enrol and look after their credentials.
var Portal = Connector{
	Name: "portal", Example: portalExample, open: openPortal,
	Short: "Serve the pages on which people enrol and look after their second factor",
	Long: "Serves the pages for invitations, for a person's own account, and for stopping a reset. It needs the key of a front-end.\n" +
		"Several portals with the same secret_file can stand behind one load balancer.",
}

var portalKeys = []string{
	"url", "company", "logo_file", "help", "secret_file", "enrol_with_password", "ldap",
	"smtp", "webhook_secret_file", "oidc", "strip_domains", "receipts_for_tenant", "log_policy_file",
}

func openPortal(s *service, path string) (func(context.Context) error, error) {
	k, err := config.Parse(path)
	if err != nil {
		return nil, fmt.Errorf("%w; `strongroom connect portal example` prints one to start from", err)
	}
	t := newTable(path, k, slices.Concat(webKeys, portalKeys)...)
	service, listener := readWeb(t)
	c := readPortal(t)
	c.OIDC = readOIDC(t, c, s.log)
	if len(*t.problems) > 0 {
		return nil, &config.Error{Path: path, Problems: *t.problems}
	}
	if err := s.createClusterClient(service, checkFrontEndRole); err != nil {
		return nil, err
	}
	if c.Directory != nil {
		s.addHealthCheck("directory", c.Directory.Ready)
	}
	if c.EnrolWithPassword && !c.Directory.HasOneNameEach() {
		s.log.Warn("enrol_with_password offers nothing to people whom the filter finds by several names: set account_attribute in [ldap]")
	}
	c.Cluster, c.Log = s.cluster, s.log
	pages, err := portal.New(c)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return listener.serve(ctx, s, pages) }, nil
}

func readPortal(t table) portal.Config {
	c := portal.Config{
		URL: t.text("url"), Company: t.text("company"), Help: t.text("help"), EnrolWithPassword: t.boolean("enrol_with_password", false),
		StripDomains: t.list("strip_domains"), ReceiptsFor: t.text("receipts_for_tenant"), LogPolicy: config.Beside(t.file, t.text("log_policy_file")),
	}
	if c.LogPolicy != "" {
		text, err := textfile.ReadBytes(c.LogPolicy, textfile.Small)
		if err == nil {
			_, err = audit.ParsePolicy(text)
		}
		if err != nil {
			t.problem("log_policy_file: %w; `strongroom audit policy` prints one", err)
		}
	}
	c.Secret = wireSecret(t.secret("secret_file", "the secret of the portals", 32, maxSharedSecret))
	if path := config.Beside(t.file, t.text("logo_file")); path != "" {
		var err error
		if c.Logo, err = textfile.ReadBytes(path, textfile.Small); err != nil {
			t.problem("logo_file: %w", err)
		}
	}
	if t.keys.Exists("ldap") {
		c.Directory = readDirectory(t)
	} else if c.EnrolWithPassword {
		t.problem("enrol_with_password: needs the table [ldap]")
	}
	if t.keys.Exists("smtp") {
		c.Mail = readMail(t)
	}
	c.WebhookSecret = readNoticeSecret(t)
	t.report(c.Problems()...)
	return c
}

// checkFrontEndRole is the health check of a front-end. A verifier may not list accounts.
func checkFrontEndRole(c *client.Client, ctx context.Context) error {
	if err := c.CanVerify(ctx); err != nil {
		return err
	}
	_, err := c.ListAccounts(ctx, wire.AccountQuery{Limit: 1})
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Named("forbidden") {
		return fmt.Errorf("the portal needs the key of a front-end: %w", err)
	}
	return err
}
