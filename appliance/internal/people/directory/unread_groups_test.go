package directory

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// slapd stands in for a forest here, because Samba has one domain only. It shows the parent domain as a global catalogue does, and
// refers to the far one as a domain controller does.
const (
	parentDomain = "dc=acme,dc=example"
	ownDomain    = "dc=own," + parentDomain
	farDomain    = "dc=far," + parentDomain

	forestSettings = `attributetype (1.2.840.113556.1.4.750 NAME 'groupType' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27)
attributetype (1.2.840.113556.1.4.8 NAME 'userAccountControl' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27)
attributetype (1.2.840.113556.1.4.146 NAME 'objectSid' EQUALITY octetStringMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.40)
attributetype (1.2.840.113556.1.4.1196 NAME 'supportedCapabilities' SYNTAX 1.3.6.1.4.1.1466.115.121.1.38)
objectclass (1.2.840.113556.1.5.8 NAME 'group' MUST (cn $ groupType) MAY member)
access to dn.exact="cn=hidden,` + ownDomain + `" by * none
access to dn.exact="cn=untyped,` + ownDomain + `" attrs=groupType by * none
`
)

var forestGroups = []struct {
	dn, groupType, member string // an empty member is ann
	want                  Standing
	warning               string // if the group is to give rights
}{
	{"cn=staff," + ownDomain, "-2147483640", "", Member, ""},
	{"cn=staff," + parentDomain, "-2147483640", "", Member, ""},
	{"cn=news," + parentDomain, "8", "", RestrictedOnly, "is a distribution list"},
	{"cn=hidden," + ownDomain, "8", "", RestrictedOnly, "bind_dn may not read it"},
	{"cn=untyped," + ownDomain, "8", "", RestrictedOnly, "let bind_dn read"},
	{"cn=staff," + farDomain, "", "", RestrictedOnly, "in another domain"},
	{"cn=with-staff," + ownDomain, "-2147483644", "cn=staff," + parentDomain, Member, ""},
	{"cn=with-news," + ownDomain, "-2147483644", "cn=news," + parentDomain, RestrictedOnly, "is a distribution list"},
	{"cn=with-hidden," + ownDomain, "-2147483644", "cn=hidden," + ownDomain, RestrictedOnly, "let bind_dn read"},
	{"cn=with-far," + ownDomain, "-2147483644", "cn=staff," + farDomain, RestrictedOnly, "in another domain"},
}

func startForest(t *testing.T, rootDSE string) *rig.Directory {
	t.Helper()
	const ann = "uid=ann," + ownDomain
	var groups, memberOf strings.Builder
	for _, group := range forestGroups {
		member := group.member
		if member == "" {
			member = ann
			fmt.Fprintln(&memberOf, "memberOf:", group.dn)
		}
		if group.groupType != "" {
			fmt.Fprintf(&groups, "\ndn: %s\nobjectClass: group\ngroupType: %s\nmember: %s\n", group.dn, group.groupType, member)
		}
	}
	entries := "dn: " + ownDomain + "\nobjectClass: domain\n" +
		"\ndn: " + farDomain + "\nobjectClass: referral\nobjectClass: extensibleObject\nref: ldap://far.invalid/" + farDomain + "\n" +
		"\ndn: " + ann + "\nobjectClass: account\nobjectClass: extensibleObject\nuserAccountControl: 512\nobjectSid: 0123456789abcdef\n" +
		memberOf.String() + groups.String()
	settings := forestSettings + "rootDSE " + rig.Write(t, t.TempDir()+"/root.ldif", "dn:\n"+rootDSE+"\n")
	return rig.StartOpenLDAPWith(t, rig.Slapd{Settings: settings, Entries: entries})
}

func openForest(t *testing.T, server *rig.Directory, kind Kind) *Directory {
	t.Helper()
	return openCompany(t, server, func(c *Config) { c.Kind, c.Filter, c.BaseDN = kind, "(uid={name})", ownDomain })
}

func TestOnlyGroupsThatShowTheirTypeGiveRights(t *testing.T) {
	t.Parallel()
	server := startForest(t, "supportedCapabilities: "+activeDirectoryOID)
	for _, kind := range []Kind{ActiveDirectory, ""} {
		d := openForest(t, server, kind)
		ann, err := d.Find(t.Context(), "ann")
		rig.Check(t, err)
		for _, group := range forestGroups {
			if got := ann.StandingIn(group.dn); got != group.want {
				t.Errorf("kind %q, %s: the standing is %v, want %v", kind, group.dn, got, group.want)
			}
			settings := []GroupSetting{{"allowed_groups", group.dn, GivesRights}}
			missing, err := d.FindMissingGroups(t.Context(), settings)
			rig.Check(t, err)
			warnings, err := d.WarnOfLists(t.Context(), settings)
			rig.Check(t, err)
			said := append(missing, warnings...)
			if (len(said) == 0) != (group.warning == "") || !strings.Contains(fmt.Sprint(said), group.warning) {
				t.Errorf("kind %q, %s: the check says %v, want %q", kind, group.dn, said, group.warning)
			}
		}
	}
}

// Such a server may have copied its people, with their objectSid, from Active Directory.
func TestOtherServersNeedNoGroupType(t *testing.T) {
	t.Parallel()
	ann, err := openForest(t, startForest(t, "description: another product"), "").Find(t.Context(), "ann")
	if err != nil || ann.StandingIn("cn=untyped,"+ownDomain) != Member || ann.StandingIn("cn=hidden,"+ownDomain) != Member {
		t.Errorf("ann has %v, %v", ann.Memberships, err)
	}
}
