package connect

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/helpdesk"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
)

//go:embed helpdesk.example.toml
var helpdeskExample string

// Helpdesk serves the pages of a help desk and of its officers.
var Helpdesk = Connector{
	Name: "helpdesk", Example: helpdeskExample, open: openHelpdesk,
	Short: "Serve the help desk's pages, on which officers also approve with their passkeys",
	Long: "For the internal network. Staff look up users and suspend credentials, and officers approve account access.\n" +
		"It needs the key of a help desk and that of a verifier, " +
		"and rejects an enroller's. Its check also tests both keys and the policy.",
}

// helpdeskSettings is the TOML file of `strongroom connect helpdesk`.
type helpdeskSettings struct {
	webSettings
	// The folder with the key of a verifier of the same tenant, which signs staff in. Required.
	VerifierCredentials string `toml:"verifier_credentials" path:""`
	// The address at which staff reach the help desk. Limits: no path; under the tenant's `passkey_rp_id`, and in its
	// `officer_origins`; only localhost may have http. Required.
	URL string `toml:"url"`
	// The `url` of the public portal, to which links lead. Limits: another origin than `url`. Required.
	PortalURL string `toml:"portal_url"`
	// The name that pages and emails show. Limits: as for the portal. Required.
	Company string `toml:"company"`
	// The support contact, for emails. Limits: as for the portal. Required.
	Help string `toml:"help"`
	// The file with the secret from which sessions, links and passes are derived. It is the same for all help desks,
	// and never the portal's. Limits: one line of 32 to 253 random bytes, mode 600. Required.
	SecretFile string `toml:"secret_file" path:""`
	// The distinguished name or the id of the group whose members sign in, officers too. Limits: required with `ldap`.
	StaffGroup string `toml:"staff_group" example:"\"cn=Help desk,ou=Groups,dc=acme,dc=example\""`
	// The accounts that sign in, with a passkey that verifies its user. Limits: 1 to 1,000; only without `ldap`, and required then.
	StaffAccounts []string `toml:"staff_accounts" example:"[\"hal\", \"olga\"]"`
	// More addresses that get each proposal, for officers who have none in the directory. Limits: up to 32; needs `smtp`.
	OfficerAddresses []string `toml:"officer_addresses" example:"[\"officers@acme.example\"]"`
	// Domains that are removed from names, on the page for the password and in searches.
	StripDomains []string `toml:"strip_domains" example:"[\"ACME\", \"acme.example\"]"`
	// The file with the keys that sign receipts, from `strongroom audit policy`. Default: those that most nodes report.
	LogPolicyFile string `toml:"log_policy_file" path:""`
	brandSettings
	languageSettings
	gatewayListSettings
	// The directory, as for the portal. Without it, the help desk finds only the names of accounts.
	LDAP *ldapSettings `toml:"ldap"`
	// The mail server, as for the portal. Without it, nobody is emailed, and links and passes are shown once.
	SMTP *smtpSettings `toml:"smtp"`
}

const maxStaffAccounts, maxOfficerAddresses = 1000, 32

func openHelpdesk(s *service, path string) (func(context.Context) error, error) {
	var settings helpdeskSettings
	report, err := decodeSettings("helpdesk", path, &settings)
	if err != nil {
		return nil, err
	}
	settings.normaliseNodes(report)
	listener := settings.newListener(report, settings.Proxies)
	c := settings.newDeskConfig(report)
	if err := report.Err(); err != nil {
		return nil, err
	}
	if err := s.createClusterClient(settings.serviceConfig, checkHelpdeskRole); err != nil {
		return nil, err
	}
	verifierKey := client.Folder(settings.VerifierCredentials)
	verifier, err := s.createClientWithKey(verifierKey)
	if err != nil {
		return nil, fmt.Errorf("verifier_credentials: %w", err)
	}
	c.Keys, c.Log = helpdesk.Keys{Helpdesk: s.cluster, Verifier: verifier}, s.log
	s.addHealthCheck("verifier", verifier.CanVerify)
	s.useDirectory(c.Directory, c.StripDomains...)
	s.watchGroups("staff_group", directory.GivesRights, c.StaffGroup)
	s.requiredProbe = func(ctx context.Context) error {
		s.warnOfAdmissionEnd(ctx, verifierKey)
		return tryDesk(ctx, c)
	}
	if c.Mail != nil {
		s.onClose(c.Mail.Close)
		s.uncheckedPeers = append(s.uncheckedPeers, "the mail server")
	}
	return func(ctx context.Context) error {
		var background sync.WaitGroup
		defer background.Wait()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		background.Go(func() { s.keepKeyCurrent(ctx, verifierKey, verifier) })
		tenant, err := awaitDeskKeys(ctx, c)
		if err != nil || ctx.Err() != nil {
			return err
		}
		if err := warnOfPolicy(ctx, c); err != nil { // the desk runs all the same: operators can mend the policy at any time
			s.log.Warn("nobody can sign in", "reason", err)
		}
		desk := helpdesk.New(c, tenant)
		background.Go(func() { desk.SendMail(ctx) })
		return listener.serve(ctx, s, desk)
	}, nil
}

func (s helpdeskSettings) newDeskConfig(report config.Report) helpdesk.Config {
	c := helpdesk.Config{
		URL: s.URL, Portal: letters.Sender{URL: s.URL, Company: s.Company, Help: s.Help}, StripDomains: s.StripDomains,
		StaffAccounts: s.StaffAccounts, OfficerAddresses: s.OfficerAddresses, LogPolicy: s.LogPolicyFile,
		Directory: s.LDAP.newDirectory(report), Mail: s.SMTP.newServer(report), Listen: s.Listen,
	}
	report.Add(c.Portal.Problems()...) // with the desk's URL, because a problem of it is named url
	if c.Portal.URL = s.PortalURL; letters.CheckURL(s.PortalURL) != nil {
		report.Addf("portal_url: %w", letters.CheckURL(s.PortalURL))
	} else if helpdesk.Origin(s.URL) == helpdesk.Origin(s.PortalURL) {
		report.Addf("url: must be a different origin from portal_url, " +
			"or the public portal could pass a proposal off as a sign-in")
	}
	c.Portal.Texts = s.loadTexts(report) // for the mail with a link; the pages stay English
	c.Brand = s.readBrand(report)
	report.Add(c.Brand.Problems()...)
	c.Portal.Gateways = s.readGateways(report)
	if s.VerifierCredentials == "" {
		report.Addf("verifier_credentials: is needed, a folder with the key of a verifier")
	}
	if err := typed.CheckDomains(s.StripDomains); err != nil {
		report.Addf("strip_domains: %w", err)
	}
	checkLogPolicyFile(report, s.LogPolicyFile)
	c.Secret = moveToWireSecret(secretFile{
		key: "secret_file", path: s.SecretFile, what: "the secret of the help desks", least: 32, most: maxSharedSecret,
	}.read(report))
	c.StaffGroup = s.readStaff(report)
	if len(s.OfficerAddresses) > maxOfficerAddresses || len(s.OfficerAddresses) > 0 && s.SMTP == nil {
		report.Addf("officer_addresses: can have %d addresses, and needs the table [smtp]", maxOfficerAddresses)
	}
	for _, address := range s.OfficerAddresses {
		if err := mail.CheckAddress(address); err != nil {
			report.Addf("officer_addresses: %w", err)
		}
	}
	return c
}

// readStaff checks who gets in, and returns the group as a directory.Person spells it.
func (s helpdeskSettings) readStaff(report config.Report) (group string) {
	if s.LDAP != nil {
		group, err := directory.NormalGroup(s.StaffGroup)
		if err != nil {
			report.Addf("staff_group: %w", err)
		}
		if len(s.StaffAccounts) > 0 {
			report.Addf("staff_accounts: can't be used with the table [ldap]; put these people into staff_group")
		}
		return group
	}
	if s.StaffGroup != "" || len(s.StaffAccounts) == 0 || len(s.StaffAccounts) > maxStaffAccounts {
		report.Addf("give staff_group with the table [ldap], or else 1 to %d staff_accounts", maxStaffAccounts)
	}
	for _, account := range s.StaffAccounts {
		if !wire.IsAccountName(account) {
			report.Addf("staff_accounts: %+.200q must be the name of an account, of 1 to %d bytes", account, wire.MaxAccountName)
		}
	}
	return ""
}

// checkHelpdeskRole is the health check of the help desk's key.
func checkHelpdeskRole(c *client.Client, ctx context.Context) error {
	_, err := c.ListAccounts(ctx, wire.AccountQuery{Limit: 1})
	return err
}

// checkDeskKeys verifies the roles of the help desk's keys, and returns their tenant.
// A wrong role gets the exit code of a configuration error, so that systemd doesn't restart the service.
func checkDeskKeys(ctx context.Context, c helpdesk.Config) (tenant string, err error) {
	tenant, err = c.Keys.Check(ctx)
	if _, isWrong := errors.AsType[helpdesk.WrongKeyError](err); isWrong {
		return "", term.WithExit(term.ExitConfig, err)
	}
	return tenant, err
}

// awaitDeskKeys asks until the cluster has said which roles the keys have, or ctx ends. No page is served before.
func awaitDeskKeys(ctx context.Context, c helpdesk.Config) (tenant string, _ error) {
	for {
		asking, cancel := context.WithTimeout(ctx, trialTimeout)
		tenant, err := checkDeskKeys(asking, c)
		cancel()
		if err == nil || term.ExitCode(err) == term.ExitConfig {
			return tenant, err
		}
		c.Log.Warn("the desk starts when the cluster has confirmed its keys; will try again", "error", err)
		select {
		case <-ctx.Done():
			return "", nil
		case <-time.After(5 * time.Second):
		}
	}
}

// warnOfPolicy logs what is wrong with the tenant's policy. It returns an error if nobody can sign in.
func warnOfPolicy(ctx context.Context, c helpdesk.Config) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	warnings, err := c.CheckPolicy(ctx)
	for _, warning := range warnings {
		c.Log.Warn(warning.Error())
	}
	return err
}

func tryDesk(ctx context.Context, c helpdesk.Config) error {
	if _, err := checkDeskKeys(ctx, c); err != nil {
		return err
	}
	return warnOfPolicy(ctx, c)
}
