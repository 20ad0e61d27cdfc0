//go:build e2e && !race

package models

import (
	"slices"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// directoryEvents can happen any number of times, so they also happen during outages.
var directoryEvents = []routineEvent{
	{"the last member leaves a denied group", (*bystanderHistory).emptyDeniedGroup},
	{"groups are renamed", (*bystanderHistory).renameGroups},
	{"groups are moved", (*bystanderHistory).moveGroups},
	{"a nested group is created, emptied and deleted", (*bystanderHistory).nestGroupBriefly},
	{"a user is created and deleted", (*bystanderHistory).hireUserBriefly},
	{"a user is renamed", (*bystanderHistory).renameUser},
	{"a user is moved", (*bystanderHistory).moveUser},
}

// lastingGroups are the groups of company.toml that no routine event deletes.
var lastingGroups = []string{staffGroup, remoteGroup, blockedGroup, onLeaveGroup, contractorsGroup}

// syncDirectory stands in for the timer of directory sync.
func (h *bystanderHistory) syncDirectory() {
	synchroniser, closeAll, err := connect.OpenSynchroniser(h.path("directory.toml"), hclog.NewNullLogger())
	rig.Check(h.t, err)
	defer closeAll()

	if _, err := synchroniser.Run(h.t.Context(), dirsync.Options{}); err != nil {
		h.t.Errorf("step %d: directory sync fails: %v", h.stepCount, err)
	}
}

func (h *bystanderHistory) emptyDeniedGroup() {
	u := h.findUser(onLeaveAccount)
	h.joinGroup(u, onLeaveGroup)
	h.checkEverywhere(u)

	h.Directory.RemoveMember(onLeaveGroup, u.login)
	u.groups = site.Filter(u.groups, func(group string) bool { return group != onLeaveGroup })
	h.checkSignInsWithoutApp()
	h.checkEverywhere(u)
}

func (h *bystanderHistory) renameGroups() {
	for _, group := range lastingGroups {
		h.Directory.MoveGroup(group, h.makeName(group), rig.Groups)
	}
	h.syncDirectory()
	h.checkAllDenials()
}

func (h *bystanderHistory) moveGroups() {
	unit := h.Directory.AddUnit(h.makeName("unit"), rig.Groups)
	for _, group := range lastingGroups {
		h.Directory.MoveGroup(group, group, unit)
	}
	h.syncDirectory()
	h.checkAllDenials()
}

func (h *bystanderHistory) nestGroupBriefly() {
	u, team := h.findUser("ben"), h.makeName("team")
	outer, ownGroups := pick(h.history, []string{blockedGroup, onLeaveGroup, contractorsGroup}), u.groups
	h.note("%s is in %s", team, outer)

	h.Directory.AddGroup(team, u.login)
	h.Directory.AddMember(outer, team)
	u.groups = append(slices.Clone(ownGroups), outer)
	h.checkEverywhere(u)

	h.Directory.RemoveMember(team, u.login)
	u.groups = ownGroups
	h.checkEverywhere(u)

	h.Directory.Delete(team)
}

// deleteEmptyGroups deletes one group that the connectors have seen empty, and one that the policy allows to be.
func (h *bystanderHistory) deleteEmptyGroups() {
	h.Directory.RemoveMember(obsoleteGroup, loopingAccount)
	h.checkEverywhere(h.findUser(steadyAccount))

	h.Directory.Delete(obsoleteGroup)
	h.Directory.Delete(auditedGroup)
	h.checkAllDenials()
}

func (h *bystanderHistory) hireUserBriefly() {
	u := h.hireWithApp(h.makeName("intern"), remoteGroup)
	h.checkEverywhere(u)

	h.Directory.Delete(u.login)
	h.syncDirectory()
	u.isSuspended = true
	h.checkEverywhere(u)
	h.users = site.Filter(h.users, func(other *user) bool { return other != u })
}

func (h *bystanderHistory) renameUser() {
	u, login := h.findUser(renamedAccount), h.makeName(renamedAccount)
	h.Directory.Rename(u.login, login)
	u.login = login

	h.checkEverywhere(u)
	h.syncDirectory()
}

// moveUser also updates the user's groups, which slapd leaves to the administrator.
func (h *bystanderHistory) moveUser() {
	u := h.findUser(movedAccount)
	for _, group := range u.groups {
		h.Directory.RemoveMember(group, u.login)
	}
	h.Directory.MoveUser(u.login, h.Directory.AddUnit(h.makeName("unit"), rig.People))
	for _, group := range u.groups {
		h.Directory.AddMember(group, u.login)
	}

	h.syncDirectory()
	h.checkEverywhere(u)
}
