package company

import (
	"context"
	"maps"
	"slices"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/directory"
)

// nameGroupsByID gives the connectors the ids of [groups] instead of their distinguished names. Then any server finds
// a group after a rename or a move, even one that never saw its old name.
func (r *run) nameGroupsByID(ctx context.Context) (err error) {
	for _, in := range r.instances {
		if in.groupIDs, err = r.findGroupIDs(ctx, in); err != nil && in.keepsServer("ldap") {
			return err
		} else if err != nil {
			return nil // the trial of the new [ldap] settings explains the failure better
		}
		in.settings = withGroupsReplaced(in.settings, in.groupIDs)
	}
	return nil
}

// findGroupIDs returns the id for each distinguished name of [groups] that a connector uses. It asks the connector's
// own server, whose [ldap] may differ from that of the others.
func (r *run) findGroupIDs(ctx context.Context, in *instance) (map[string]string, error) {
	named, idsInPolicy := r.listNamedGroups(in.settings), map[string]string{}
	for _, name := range sortedKeys(r.settings.Groups) {
		if dn := r.settings.Groups[name]; !directory.IsGroupID(dn) && slices.Contains(named, dn) {
			idsInPolicy[dn] = r.has.tenant.Policy.Groups[name]
		}
	}
	// Unless kind names a product, bind_dn needn't have the right to search for ids.
	kind := directory.Kind(stringAt(tableAt(in.settings, "ldap"), "kind"))
	if len(idsInPolicy) == 0 || kind == "" || kind == directory.Other {
		return nil, nil
	}

	namesAndIDs := slices.AppendSeq(sortedKeys(idsInPolicy), maps.Values(idsInPolicy))
	groups, err := r.lookUpGroupsAt(ctx, in, namesAndIDs)
	if err != nil {
		return nil, err
	}

	ids := map[string]string{}
	present, _ := in.readPresentSettings() // a configuration that can't be read names no group
	for dn, idInPolicy := range idsInPolicy {
		switch group, exists := groups[dn]; {
		case group.IsFoundByID:
			ids[dn] = group.ID
		case !exists && (groups[idInPolicy].ID != "" || slices.Contains(r.listNamedGroups(present), idInPolicy)):
			ids[dn] = idInPolicy // resolveGroups reports that the file is outdated
		}
	}
	return ids, nil
}

// lookUpGroupsAt finds nothing at a server that is refused, or that lacks a password during a plan.
func (r *run) lookUpGroupsAt(ctx context.Context, in *instance, groups []string) (map[string]directory.Group, error) {
	if in.isRefused {
		return nil, nil
	}
	if in.lacksPassword() || len(r.supplied) > 0 {
		if missing, err := r.gatherSecrets(ctx, in, stepTry); err != nil || len(missing) > 0 {
			return nil, err
		}
	}

	groups = slices.DeleteFunc(groups, func(group string) bool { return group == "" })
	answer, err := r.send(ctx, in, request{Step: stepLookUp, LookUp: lookUp{Groups: groups}})
	return answer.Found.Groups, err
}

// readComparableSettings is readPresentSettings with the ids that the wanted settings have. Otherwise, a group's id
// would pass for another group than its distinguished name, and pause an application.
func (in *instance) readComparableSettings() (table, error) {
	present, err := in.readPresentSettings()
	if err != nil || !in.keepsTable("ldap") {
		return present, err
	}
	return withGroupsReplaced(present, in.groupIDs), nil
}

// withGroupsReplaced returns a copy of a connector's settings, with ids wherever a setting takes them.
func withGroupsReplaced(settings table, ids map[string]string) table {
	settings = mergeTables(settings)
	replaceGroupsAt(groupIDKeys, settings, config.Report{}, func(_ config.Report, group string) string {
		if id, isKnown := ids[group]; isKnown {
			return id
		}
		return group
	})
	return settings
}
