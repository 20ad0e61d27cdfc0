package connect

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
)

//go:embed directory.example.toml
var directoryExample string

// Directory keeps a tenant in step with a group of a directory.
var Directory = Connector{
	Name: "directory", Role: "enroller", Example: directoryExample, open: openDirectory,
	Short: "Sync accounts with an LDAP group, to onboard and offboard users",
	Long: "Creates accounts for the members of a group, emails their invitations, " +
		"and suspends the accounts of those who have left.\n" +
		"It needs the key of an enroller. Several instances can run at once without sending duplicate emails.",
}

// directorySettings is the TOML file of `strongroom connect directory`.
type directorySettings struct {
	serviceConfig
	// The distinguished name or the id of the group whose members get accounts, also through nested groups. Default: everyone whom the
	// filter finds.
	Group string `toml:"group" example:"\"cn=Staff,ou=Groups,dc=acme,dc=example\""`
	// The time between the starts of two runs, in minutes. Default: 5. Limits: 1 to 1,440.
	EveryMinutes *int `toml:"every_minutes"`
	// Days after which an offboarded user's suspended account is deleted. The tenant's `removal_days` follow. Default:
	// never. Limits: up to 3,650.
	DeleteAfterDays int `toml:"delete_after_days"`
	// Unlinked accounts, such as those of services, that stay open although a user of the same name has left.
	ExemptAccounts []string `toml:"exempt_accounts" example:"[\"backup\"]"`
	// The address at which users reach the portal. Limits: as for the portal; required with `smtp`.
	URL string `toml:"url"`
	// The name that emails show. Limits: as for the portal; required with `smtp`.
	Company string `toml:"company"`
	// The support contact. Limits: as for the portal; required with `smtp`.
	Help string `toml:"help"`
	languageSettings
	gatewayListSettings
	// Days for which the link of an invitation or a reminder works. Default: 7. Limits: 1 to 29.
	InvitationDays *int `toml:"invitation_days"`
	// How many reminders are sent to a user who hasn't enrolled. Default: 2. Limits: 0 to 20.
	Reminders *int `toml:"reminders"`
	// The directory, as for the portal. Required.
	LDAP *ldapSettings `toml:"ldap"`
	// The mail server, as for the portal. Without it, nobody is invited.
	SMTP *smtpSettings `toml:"smtp"`
}

func openDirectory(s *service, path string) (func(context.Context) error, error) {
	synchroniser, every, err := newSynchroniser(s, path)
	if err != nil {
		return nil, err
	}
	s.addAdvisoryProbe(synchroniser.Probe)
	runs := dirsync.NewService(synchroniser, every)
	s.collectors = append(s.collectors, runs.Collectors()...)
	return runs.Serve, nil
}

// OpenSynchroniser reads the configuration of Directory, for single runs. It listens nowhere. Call closeAll at the end.
func OpenSynchroniser(path string, log hclog.Logger) (_ *dirsync.Synchroniser, closeAll func(), _ error) {
	s := &service{monitor: newMonitor(Directory.Name, log)}
	for _, warning := range Warnings(path) {
		log.Warn(warning)
	}
	synchroniser, _, err := newSynchroniser(s, path)
	if err != nil {
		s.close()
		return nil, nil, term.WithExit(term.ExitConfig, err)
	}
	return synchroniser, s.close, nil
}

func newSynchroniser(s *service, path string) (_ *dirsync.Synchroniser, every time.Duration, _ error) {
	var settings directorySettings
	report, err := decodeSettings("directory", path, &settings)
	if err != nil {
		return nil, 0, err
	}
	settings.normaliseNodes(report)
	every = time.Duration(boundedSetting{"every_minutes", 1, 24 * 60}.read(report, settings.EveryMinutes, 5)) * time.Minute
	synchroniser := &dirsync.Synchroniser{
		Directory: settings.LDAP.newDirectory(report), Group: settings.Group, Rules: settings.newRules(report), Log: s.log, Now: time.Now,
		Sender: letters.Sender{URL: settings.URL, Company: settings.Company, Help: settings.Help}, Mail: settings.SMTP.newServer(report),
	}
	synchroniser.Sender.Texts, synchroniser.Sender.Gateways = settings.loadTexts(report), settings.readGateways(report)
	if settings.LDAP == nil {
		report.Addf("the table [ldap] is needed")
	}
	if _, err := directory.NormalGroup(settings.Group); settings.Group != "" && err != nil {
		report.Addf("group: %w", err)
	}
	if settings.SMTP != nil {
		report.Add(synchroniser.Sender.Problems()...)
	}
	if err := report.Err(); err != nil {
		return nil, 0, err
	}
	if err := s.createClusterClient(settings.serviceConfig, checkEnrollerRole); err != nil {
		return nil, 0, err
	}
	synchroniser.Cluster = s.cluster
	if key := client.Folder(settings.Credentials); s.renewsKey(key) {
		synchroniser.OwnKey = key
	}
	s.useDirectory(synchroniser.Directory)
	s.watchGroups("group", directory.GivesRights, settings.Group)
	if server := synchroniser.Mail; server != nil {
		s.onClose(server.Close)
	}
	return synchroniser, every, nil
}

func (s directorySettings) newRules(report config.Report) (rules dirsync.Rules) {
	const day = 24 * time.Hour
	rules.DeleteAfter = time.Duration(boundedSetting{"delete_after_days", 0, 3650}.read(report, &s.DeleteAfterDays, 0)) * day
	rules.Exempt = s.ExemptAccounts
	rules.Reminders = boundedSetting{"reminders", 0, 20}.read(report, s.Reminders, 2)
	// The cluster takes 30 days at most, by its own clock.
	if days := (boundedSetting{"invitation_days", 1, 29}).read(report, s.InvitationDays, 7); s.SMTP != nil {
		rules.InvitationLife = time.Duration(days) * day
	}
	return rules
}

// boundedSetting is a setting that is a whole number.
type boundedSetting struct {
	key         string
	least, most int
}

func (b boundedSetting) read(report config.Report, value *int, fallback int) int {
	n := *cmp.Or(value, &fallback)
	if n < b.least || n > b.most {
		report.Addf("%s: must be %d to %d, not %d", b.key, b.least, b.most, n)
	}
	return n
}

// checkEnrollerRole is the health check of an enroller. A verifier may not list accounts.
func checkEnrollerRole(c *client.Client, ctx context.Context) error {
	_, err := c.ListAccounts(ctx, wire.AccountQuery{Limit: 1})
	if err == nil {
		err = refuseHelpdeskKey(ctx, c)
	}
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Named("forbidden") {
		return fmt.Errorf("the synchronisation needs the key of an enroller: %w", err)
	}
	return err
}
