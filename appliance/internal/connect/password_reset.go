package connect

import (
	"context"
	"fmt"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal"
)

// passwordResetSettings is the portal's table [password_reset].
type passwordResetSettings struct {
	// The entry that sets passwords. Give it that right below `base_dn`, and no other. Required.
	BindDN string `toml:"bind_dn" example:"\"cn=strongroom-reset,ou=services,dc=acme,dc=example\""`
	// The file with the password of `bind_dn`. Limits: one line of up to 1,024 bytes, mode 600. Required.
	BindPasswordFile string `toml:"bind_password_file" path:""`
	// Only the passwords of entries below this one are set. Required.
	BaseDN string `toml:"base_dn" example:"\"ou=staff,ou=people,dc=acme,dc=example\""`
	// The groups of your officers, your help desk and your administrators. Their members get no password from a device, also
	// those of nested groups. Limits: 1 to 64 distinguished names or ids. Required.
	RefusedGroups []string `toml:"refused_groups" example:"[\"cn=it,ou=groups,dc=acme,dc=example\"]"`
}

// newDelegation reads from [password_reset] which service account resets passwords, and for whom.
// It returns nil if the table is absent.
func (s *passwordResetSettings) newDelegation(file config.Report, c portal.Config) *directory.Delegation {
	if s == nil {
		return nil
	}
	report := file.Table("password_reset")
	if c.Directory == nil {
		report.Addf("needs the table [ldap]")
	}
	if c.ReceiptsFor != "" {
		report.Addf("can't be used with receipts_for_tenant: no receipt confirms a device's signature, " +
			"so one node could set passwords")
	}
	delegation := &directory.Delegation{BindDN: s.BindDN, BaseDN: s.BaseDN, RefusedGroups: s.RefusedGroups}
	delegation.BindPassword = moveToWireSecret(secretFile{
		key: "bind_password_file", path: s.BindPasswordFile, what: "the password of bind_dn", least: 1, most: maxBindPassword,
	}.read(report))
	report.Add(delegation.Problems()...)
	return delegation
}

// watchPasswordReset has `check` try the delegation. It is no health check: people still sign in without it.
func watchPasswordReset(s *service, c portal.Config) {
	s.watchGroups("password_reset: refused_groups", directory.Restricts, c.PasswordReset.RefusedGroups...)
	if c.WebhookSecret.IsZero() {
		s.log.Warn("[password_reset] without webhook_secret_file: owners aren't mailed when a device sets their password")
	}
	s.addAdvisoryProbe(func(ctx context.Context) []error {
		delegation := *c.PasswordReset
		if list, err := s.access.fetchRules(ctx); err == nil { // another probe reports the cluster
			delegation.MayBeEmpty = access.ListMayBeEmpty(list)
		}

		if err := c.Directory.CheckDelegation(ctx, delegation); err != nil {
			return []error{fmt.Errorf("password resets don't work, so no device can set a password: %w", err)}
		}
		return nil
	})
}
