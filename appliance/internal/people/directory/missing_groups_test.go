package directory

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// openRecording opens a directory as a running connector does. A second call with the same folder is a restart.
func openRecording(t *testing.T, server *rig.Directory, folder string, changes ...func(*Config)) *Directory {
	t.Helper()
	d := openCompany(t, server, changes...)
	d.RecallGroupsFrom(folder)
	d.RecordGroups()
	return d
}

func checkGroup(t *testing.T, d *Directory, group string, use GroupUse) GroupReport {
	t.Helper()
	report, err := d.CheckGroups(t.Context(), []GroupSetting{{"the rule", group, use}})
	rig.Check(t, err)
	return report
}

func TestDirectoryTakesAnEmptiedGroupForEmpty(t *testing.T) {
	t.Parallel()
	server := rig.StartCompany(t, "ann", "ben")
	dn := server.AddGroup("Blocked", "ann")
	d, blocked := openCompany(t, server), server.ID("Blocked")
	if report := checkGroup(t, d, blocked, Restricts); len(report.NearlyEmpty) > 0 {
		t.Errorf("the check warns of a readable group: %v", report.NearlyEmpty)
	}

	server.RemoveMember("Blocked", "ann") // now nobody has memberOf
	expectStanding(t, d, "ben", blocked, NotMember)
	filtered := openCompany(t, server, func(c *Config) { c.Filter = "(&(cn={name})(!(memberOf=" + dn + ")))" })
	_, err := filtered.Find(t.Context(), "ben")
	rig.Check(t, err)

	server.AddGroup("Staff", "ann")
	expectStanding(t, d, "ann", blocked, NotMember)
	expectStanding(t, d, "ben", blocked, NotMember)

	server.SetPrimaryGroup("ben", "Blocked")
	expectStanding(t, d, "ben", blocked, Member)
}

func TestDirectoryTakesADeletedGroupForEmptyOnlyIfItWas(t *testing.T) {
	t.Parallel()
	server, folder := rig.StartCompany(t, "ann", "ben"), t.TempDir()
	server.AddGroup("Nobody")
	server.AddGroup("Team", "ann")

	for name, c := range map[string]struct {
		change func(group string)
		want   Standing
	}{
		"empty":      {func(string) {}, NotMember},
		"with-empty": {func(group string) { server.AddMember(group, "Nobody") }, NotMember},
		"filled":     {func(group string) { server.AddMember(group, "ann") }, GroupMissing},
		"nested":     {func(group string) { server.AddMember(group, "Team") }, GroupMissing},
		"hidden":     {func(group string) { server.AddMember(group, "Team"); server.HideMembers(group) }, GroupMissing},
	} {
		dn := normalDNOrEmpty(server.AddGroup(name))
		d, id := openRecording(t, server, folder), server.ID(name)
		checkGroup(t, d, id, Restricts)
		checkGroup(t, d, dn, Restricts)
		c.change(name)
		checkGroup(t, d, id, Restricts)
		server.Delete(name)

		restarted := openRecording(t, server, folder)
		expectOwnStanding(t, restarted, "ann", id, c.want)
		expectOwnStanding(t, restarted, "ben", dn, GroupMissing)
		report := checkGroup(t, restarted, id, Restricts)
		isNamed := strings.Contains(fmt.Sprint(report.Missing), name)
		if isNamed != (c.want == GroupMissing) || len(report.Missing)+len(report.Outdated) != 1 {
			t.Errorf("%s: the check says %+v", name, report)
		}

		newServer := openRecording(t, server, t.TempDir())
		expectOwnStanding(t, newServer, "ben", id, GroupMissing)
		expectOwnStanding(t, newServer, "ben", id, NotMember, id)
	}

	d, primary := openRecording(t, server, folder), server.ID("Nobody")
	server.SetPrimaryGroup("ann", "Nobody")
	if checkGroup(t, d, primary, Restricts); d.memory.lastSighting(primary).IsEmpty {
		t.Error("a primary group counts as empty")
	}
}

func TestDirectoryRestrictsTheMembersOfARecreatedGroup(t *testing.T) {
	t.Parallel()
	r := startPasswordRig(t, "ann", "ben")
	r.server.AddGroup("Blocked")
	d, id := openRecording(t, r.server, t.TempDir()), r.server.ID("Blocked")
	expectOwnStanding(t, d, "ann", id, NotMember)

	r.server.Delete("Blocked")
	r.server.AddGroup("Blocked", "ann")
	expectOwnStanding(t, d, "ann", id, GroupMissing)
	expectOwnStanding(t, d, "ben", id, NotMember)

	r.delegation.RefusedGroups = []string{id}
	for name, want := range map[string]error{"ann": errRefusedGroup, "ben": nil} {
		if err := d.ResetPassword(t.Context(), r.delegation, r.find(name), wire.NewSecret(newPassword)); err != want {
			t.Errorf("the reset of %s: %v", name, err)
		}
	}
}

func TestOpenLDAPGroupThatOnlySeemsDeletedStillRestricts(t *testing.T) {
	t.Parallel()
	server := rig.StartOpenLDAP(t, "access to filter=(description=secret) by * none\noverlay memberof")
	server.Add("ann", "ben")
	server.AddGroup("Hidden")
	server.AddGroup("Moved")
	d := openRecording(t, server, t.TempDir(), func(c *Config) { c.GroupBaseDN = rig.Groups })
	hidden, moved := server.ID("Hidden"), server.ID("Moved")
	checkGroup(t, d, hidden, Restricts)
	checkGroup(t, d, moved, Restricts)

	server.Set("Hidden", "description", "secret")
	server.AddMember("Hidden", "ann")
	expectOwnStanding(t, d, "ann", hidden, GroupMissing)
	expectOwnStanding(t, d, "ben", hidden, NotMember)

	server.MoveGroup("Moved", "Moved", rig.People)
	expectOwnStanding(t, d, "ben", moved, GroupMissing)
}

func TestOpenLDAPGroupThatIsHiddenUnderAnotherNameStillRestricts(t *testing.T) {
	t.Parallel()
	server := rig.StartOpenLDAP(t, "access to filter=(description=secret) by * none\noverlay memberof")
	server.Add("ann", "ben", "cy")
	server.AddGroup("Blocked")
	server.AddGroup("Team", "ben")
	server.AddGroup("Staff", "ann", "ben", "cy")
	d, id := openRecording(t, server, t.TempDir()), server.ID("Blocked")
	checkGroup(t, d, id, Restricts)

	server.MoveGroup("Blocked", "Protected", rig.Groups)
	server.Set("Blocked", "description", "secret")
	server.AddMember("Blocked", "ann", "Team")
	for name, want := range map[string]Standing{"ann": GroupMissing, "ben": GroupMissing, "cy": NotMember} {
		expectOwnStanding(t, d, name, id, want)
	}
	if report := checkGroup(t, d, id, Restricts); len(report.Missing) != 1 {
		t.Errorf("users are denied, and the check says %+v", report)
	}
}

func TestOpenLDAPRecordRulesOutNobodyWhoseEntryHidesSomething(t *testing.T) {
	t.Parallel()
	server := rig.StartOpenLDAP(t, "access to filter=(description=no-groups) attrs=memberOf by * none\n"+
		"access to filter=(description=no-id) attrs=entryUUID by * none\n"+
		"access to filter=(description=secret) by * none\noverlay memberof")
	server.Add("ann", "ben", "cy")
	server.AddGroup("Blocked", "ann")
	d, id := openRecording(t, server, t.TempDir()), server.ID("Blocked")
	checkGroup(t, d, id, Restricts)

	server.Set("ann", "description", "no-id")
	server.RemoveMember("Blocked", "ann") // so that only the record has her
	server.Set("Blocked", "description", "secret")
	server.Set("ben", "description", "no-groups")
	server.AddMember("Blocked", "ben")
	for name, want := range map[string]Standing{"ann": GroupMissing, "ben": GroupMissing, "cy": NotMember} {
		expectOwnStanding(t, d, name, id, want)
	}
}

// startWithMemberOf is rig.StartCompany for a directory whose users' entries list their groups.
func startWithMemberOf(t *testing.T, people ...string) *rig.Directory {
	if os.Getenv("STRONGROOM_SAMBA") != "" {
		return rig.StartCompany(t, people...)
	}
	server := rig.StartOpenLDAP(t, "overlay memberof")
	server.Add(people...)
	return server
}

func TestDirectoryRestrictsOnlyTheRecordedMembersOfADeletedGroup(t *testing.T) {
	t.Parallel()
	server, folder := startWithMemberOf(t, "ann", "ben", "cy", "dee"), t.TempDir()
	server.AddGroup("Team", "ben")
	server.AddGroup("Blocked", "ann", "Team", "dee")
	d, id := openRecording(t, server, folder), server.ID("Blocked")
	checkGroup(t, d, id, Restricts)
	server.RemoveMember("Blocked", "dee")
	checkGroup(t, d, id, Restricts)

	server.Delete("Blocked")
	restarted := openRecording(t, server, folder)
	for name, want := range map[string]Standing{"ann": GroupMissing, "ben": GroupMissing, "cy": NotMember, "dee": NotMember} {
		expectOwnStanding(t, restarted, name, id, want)
	}
	if report := checkGroup(t, restarted, id, Restricts); len(report.Missing) != 1 {
		t.Errorf("the check says %+v", report)
	}
	for halfDays := range 10 {
		if restarted.memory.recallMembersOfMissing(id, time.Now().Add(time.Duration(halfDays)*12*time.Hour)) == nil {
			t.Fatal("the record has expired, although the connector has kept watching")
		}
	}

	// This connector was off for more than a day, in which anybody may have joined.
	record := restarted.memory.loadMembers(id)
	record.CheckedAt = time.Now().Add(-maxMemberRecordAge - time.Minute)
	restarted.memory.saveMembers(id, record)
	expectOwnStanding(t, restarted, "cy", id, GroupMissing)
}

func TestOpenLDAPDamagedRecordsLetNoMemberOfADeletedGroupIn(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]string{
		"the last name is lost": "rm groups.json",
		"a key is misspelt":     "sed -i s/members/membars/ group-*.json",
		"an id has changed":     `sed -i 's/\["./["x/' group-*.json`,
	} {
		t.Run(name, func(t *testing.T) {
			server, folder := rig.StartOpenLDAP(t, "overlay memberof"), t.TempDir()
			server.Add("ann", "ben")
			server.AddGroup("Blocked", "ann")
			id := server.ID("Blocked")
			checkGroup(t, openRecording(t, server, folder), id, Restricts)
			server.Delete("Blocked")
			server.AddGroup("Blocked", "ben")

			rig.Shell(t, folder, damage)
			restarted := openRecording(t, server, folder)
			expectOwnStanding(t, restarted, "ann", id, GroupMissing)
			expectOwnStanding(t, restarted, "ben", id, GroupMissing)
		})
	}
}

func TestOpenLDAPRecordsNoMembersWhoseEntriesLackTheGroup(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{
		"no memberOf":       "access to attrs=memberOf by * none\noverlay memberof",
		"one hides its own": "access to filter=(uid=ann) attrs=memberOf by * none\noverlay memberof",
	} {
		t.Run(name, func(t *testing.T) {
			server := rig.StartOpenLDAP(t, settings)
			server.Add("ann", "ben", "cy")
			server.AddGroup("Blocked", "ann", "ben")
			d, id := openRecording(t, server, t.TempDir()), server.ID("Blocked")
			checkGroup(t, d, id, Restricts)

			server.Delete("Blocked")
			expectOwnStanding(t, d, "cy", id, GroupMissing)
		})
	}
}

func TestOpenLDAPUserWithTooManyGroupsDoesNotCountAgainstTheServer(t *testing.T) {
	t.Parallel()
	server := rig.StartOpenLDAP(t, "sizelimit 3")
	server.Add("ann", "ben")
	for i := range 4 {
		server.AddGroup(fmt.Sprint("Team", i), "ann")
	}

	d := openCompany(t, server, func(c *Config) { c.BindDN, c.BindPassword = server.DN("ben"), password }) // the usual bind_dn has no limit
	if _, err := d.Find(t.Context(), "ann"); RefusalOf(err) != errTooManyGroups || d.tracker.snapshot()[0].failure != nil {
		t.Errorf("ann gets %v, and the server is %+v", err, d.tracker.snapshot()[0])
	}
	_, err := d.Find(t.Context(), "ben")
	rig.Check(t, err)
}

func TestDirectoryFollowsAGroupThatIsNamedByDN(t *testing.T) {
	t.Parallel()
	server, folder := rig.StartCompany(t, "ann", "ben"), t.TempDir()
	dn := normalDNOrEmpty(server.AddGroup("VPN", "ann"))
	checkGroup(t, openRecording(t, server, folder), dn, GivesRights)

	server.MoveGroup("VPN", "Remote", rig.People)
	d := openRecording(t, server, folder)
	expectStanding(t, d, "ann", dn, Member)
	expectStanding(t, d, "ben", dn, NotMember)
	expectReport(t, d, dn, "Remote")
	if members, err := d.Members(t.Context(), dn); err != nil || !slices.Equal(loginsOf(members), []string{"ann"}) {
		t.Errorf("the members: %v, %v", loginsOf(members), err)
	}

	// The group that has the name now takes over.
	server.AddGroup("Successor", "ben")
	server.MoveGroup("Successor", "VPN", rig.Groups)
	expectStanding(t, d, "ann", dn, NotMember)
	expectStanding(t, d, "ben", dn, Member)
}

func TestGroupMemoryWorksWithoutItsFile(t *testing.T) {
	t.Parallel()
	server, folder := rig.StartCompany(t, "ann"), filepath.Join(t.TempDir(), "missing")
	server.AddGroup("Blocked")
	d, id := openRecording(t, server, folder), server.ID("Blocked")
	if checkGroup(t, d, id, Restricts).Unsaved == nil {
		t.Error("the failed write isn't reported")
	}
	server.Delete("Blocked")
	expectOwnStanding(t, d, "ann", id, NotMember)

	rig.Check(t, os.Mkdir(folder, 0o700))
	rig.Check(t, checkGroup(t, d, id, Restricts).Unsaved)
	expectOwnStanding(t, openRecording(t, server, folder), "ann", id, NotMember)

	rig.Write(t, filepath.Join(folder, GroupsFile), "{damaged")
	expectOwnStanding(t, d, "ann", id, GroupMissing)
}

func TestGroupCheckRenewsMemberListsBeforeTheyExpire(t *testing.T) {
	t.Parallel()
	server := rig.StartOpenLDAP(t, "")
	server.Add("ann")
	server.AddGroup("Inner", "ann")
	server.AddGroup("Outer", "Inner")

	for _, use := range []GroupUse{Restricts, GivesRights} {
		d, outer := openCompany(t, server), server.ID("Outer")
		d.DeferGroups()
		ann, err := d.Find(t.Context(), "ann")
		rig.Check(t, err)
		readsListsLater := func() bool {
			for dn, kept := range d.memberLists.Range {
				list := kept.(memberList)
				list.readAt = list.readAt.Add(-maxListAge/2 - time.Second)
				d.memberLists.Store(dn, list)
			}
			return strings.Contains(server.RecordOperations(func() {
				_, err := d.FindStandings(t.Context(), ann, []GroupSetting{{"the rule", outer, use}})
				rig.Check(t, err)
			}), "attr=member uniqueMember")
		}

		for range 3 {
			if checkGroup(t, d, outer, use); readsListsLater() {
				t.Errorf("use %d: a sign-in between two checks reads the lists", use)
			}
		}
		if !readsListsLater() {
			t.Errorf("use %d: the lists never expire", use)
		}
	}
}
