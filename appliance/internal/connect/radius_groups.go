package connect

import (
	"slices"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/radius"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// radiusGroupListSettings is a gateway's table send_groups.
type radiusGroupListSettings struct {
	// The attribute that has the names. Limits: `Class`, `Filter-Id`, `Fortinet-Group-Name`, `PaloAlto-User-Group`,
	// `SonicWall-User-Group`, `Aruba-User-Group`, or `26.VENDOR.NUMBER`. Required.
	Attribute string `toml:"attribute"`
	// The distinguished name of the entry whose groups are sent, at any depth. Required.
	Under string `toml:"under" example:"\"ou=groups,dc=acme,dc=example\""`
	// Joins the names in one attribute. Default: an attribute for each name. Limits: up to 32 bytes.
	Separator string `toml:"separator"`
	// Begins each attribute. Limits: up to 32 bytes.
	Prefix string `toml:"prefix"`
	// The groups under `under` by which the gateway restricts users. They are sent even as distribution lists, and
	// under these names after a rename or a move. While one is missing, everyone is rejected.
	// Limits: distinguished names.
	RestrictingGroups []string `toml:"restricting_groups" example:"[\"cn=contractors,ou=groups,dc=acme,dc=example\"]"`
}

// newGroupList validates send_groups, and returns how the gateway receives groups.
// It returns nil if the table is absent.
func (s *radiusGroupListSettings) newGroupList(report config.Report, hasDirectory bool) *radius.GroupList {
	if s == nil {
		return nil
	}
	if !hasDirectory {
		report.Addf("needs the table [ldap]")
	}
	under, err := directory.NormalDN(s.Under)
	if err != nil {
		report.Addf("under: %w", err)
	}
	return &radius.GroupList{Attribute: s.Attribute, Under: under, Separator: s.Separator, Prefix: s.Prefix}
}

// listRequiredGroups returns the directory entries that send_groups depends on.
// It accepts no ids, because the gateway knows a group by its name.
func (s *radiusGroupListSettings) listRequiredGroups(report config.Report, c radius.Client) []directory.GroupSetting {
	key := c.Service + ": send_groups"
	settings := []directory.GroupSetting{{Key: key, Group: c.GroupList.Under, Use: directory.HoldsGroups}}
	isSent := func(m radius.Membership) bool { return slices.Contains(m.Containers, c.GroupList.Under) }
	for _, text := range s.RestrictingGroups {
		name, err := directory.NormalDN(text)
		if err != nil || !slices.ContainsFunc(membershipsOfGroups([]string{text}), isSent) {
			report.Addf("restricting_groups: %q must be the distinguished name of a group below under", text)
		}
		settings = append(settings, directory.GroupSetting{Key: key, Group: name, Use: directory.Restricts})
	}
	return settings
}

// listFormerGroupNames returns the configured names of a user's restricting groups that were renamed or moved. The
// gateway still restricts by those names.
func listFormerGroupNames(d *directory.Directory, r access.Request) (dns []string) {
	for _, setting := range r.Application.RequiredGroups {
		if setting.Use != directory.Restricts || r.Person.StandingIn(setting.Group) != directory.NotMember {
			continue
		}
		if former := d.RecallGroup(setting.Group); r.Person.StandingIn(former.ID) != directory.NotMember {
			dns = append(dns, former.DN)
		}
	}
	return dns
}

// membershipsOfGroups splits distinguished names. Comparing their ends as text would be wrong, because a name can have a comma.
func membershipsOfGroups(groupDNs []string) (all []radius.Membership) {
	for _, text := range groupDNs {
		dn, err := ldap.ParseDN(text)
		if err != nil || len(dn.RDNs) == 0 || len(dn.RDNs[0].Attributes) == 0 {
			continue
		}
		m := radius.Membership{Name: dn.RDNs[0].Attributes[0].Value}
		for i := 1; i < len(dn.RDNs); i++ {
			if container, err := directory.NormalDN((&ldap.DN{RDNs: dn.RDNs[i:]}).String()); err == nil {
				m.Containers = append(m.Containers, container)
			}
		}
		all = append(all, m)
	}
	return all
}
