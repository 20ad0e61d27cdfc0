package cli

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
)

// This file compares the nodes' settings. Only one difference is a problem: a node whose backups would be lost with it,
// beside one whose backups wouldn't. Different stores off the nodes can be deliberate, so they are only mentioned.
// A folder or a prefix for each node in one store, and each node's own name in api.names, are ordinary.

// nodeSettings is what one node has said about its configuration.
type nodeSettings struct {
	wire.NodeSettings
	id, apiAddress string
}

// listSettings leaves out the nodes that haven't answered.
func (s *clusterStatus) listSettings() (all []nodeSettings) {
	for _, n := range s.Nodes {
		if n.ownView.Settings != nil {
			all = append(all, nodeSettings{NodeSettings: *n.ownView.Settings, id: n.ID, apiAddress: n.APIAddress})
		}
	}
	return all
}

// rankByBackupPlace returns the nodes whose backup place is known, with the best example for other nodes first.
func rankByBackupPlace(all []nodeSettings) []nodeSettings {
	rank := func(n nodeSettings) int {
		switch {
		case n.BackupPlace.OffNodes:
			return 0
		case n.BackupPlace.To != "":
			return 1
		}
		return 2
	}

	known := slices.DeleteFunc(slices.Clone(all), func(n nodeSettings) bool { return n.BackupPlace == nil })
	slices.SortStableFunc(known, func(a, b nodeSettings) int { return rank(a) - rank(b) })
	return known
}

// isSameStore ignores the prefix in a bucket, and the path of a folder.
func isSameStore(a, b *wire.BackupPlace) bool {
	store := func(place wire.BackupPlace) wire.BackupPlace {
		if path, isBucket := strings.CutPrefix(place.To, "s3://"); isBucket {
			place.To, _, _ = strings.Cut(path, "/")
		} else if place.To != "" {
			place.To = "/"
		}
		return place
	}
	return store(*a) == store(*b)
}

// describeBackups returns the end of a sentence about a node.
func describeBackups(place *wire.BackupPlace) string {
	switch {
	case place.To == "":
		return "makes no backups"
	case place.Endpoint != "":
		return fmt.Sprintf("writes backups to %.256q at %.256q", place.To, place.Endpoint)
	case place.OffNodes:
		return fmt.Sprintf("writes backups to the network folder %.256q", place.To)
	}
	return fmt.Sprintf("writes backups to %.256q on its own disk", place.To)
}

// explainHowToCopyBackups says how a node gets the backup place of an example.
func explainHowToCopyBackups(example nodeSettings) string {
	const reload = ", and run `systemctl reload strongroom`."
	section := "the section [backup] of node " + example.id

	switch place := example.BackupPlace; {
	case place.Endpoint != "":
		return "Give it " + section + " with its key file" + reload + " On the image, type `backup` at the console."
	case place.OffNodes:
		return "Mount that network folder on it, give it " + section + reload
	}
	return "Give it " + section + reload
}

// backupPlaceTroubles reports the nodes that write no backups off the nodes, although another node does.
func (s *clusterStatus) backupPlaceTroubles() (all []wire.Trouble) {
	nodes := rankByBackupPlace(s.listSettings())
	for _, n := range nodes {
		example := nodes[0]
		if example.BackupPlace.OffNodes && !n.BackupPlace.OffNodes {
			all = append(all, wire.Trouble{
				Cause: "backup-place", Node: n.id, Fix: explainHowToCopyBackups(example),
				Text: fmt.Sprintf("node %s: it %s, but node %s %s",
					n.id, describeBackups(n.BackupPlace), example.id, describeBackups(example.BackupPlace)),
			})
		}
	}
	return all
}

// listBackupPlaceNotes mentions the differences that aren't problems.
func (s *clusterStatus) listBackupPlaceNotes() (notes []string) {
	nodes := rankByBackupPlace(s.listSettings())
	for _, n := range nodes {
		example := nodes[0]
		if example.BackupPlace.OffNodes == n.BackupPlace.OffNodes && !isSameStore(example.BackupPlace, n.BackupPlace) {
			notes = append(notes, fmt.Sprintf("node %s %s, and node %s %s",
				n.id, describeBackups(n.BackupPlace), example.id, describeBackups(example.BackupPlace)))
		}
	}
	return notes
}

// compareBackupPlace returns a warning if a new node's backup place doesn't fit those of the members.
func compareBackupPlace(joining nodeSettings, members []nodeSettings) []string {
	members = rankByBackupPlace(members)
	if len(members) == 0 {
		return nil
	}
	example, place := members[0], joining.BackupPlace
	theirs := fmt.Sprintf("node %s %s", example.id, describeBackups(example.BackupPlace))

	if place == nil {
		return []string{fmt.Sprintf("the backup folder of node %s is missing or hangs, and %s. %s",
			joining.id, theirs, explainHowToCopyBackups(example))}
	}

	hasOtherPlace := func(m nodeSettings) bool { return *m.BackupPlace != *example.BackupPlace }
	isInSameStore := func(m nodeSettings) bool { return isSameStore(m.BackupPlace, place) }
	losesBackups := example.BackupPlace.OffNodes && !place.OffNodes
	sharesOnePlace := len(members) > 1 && example.BackupPlace.OffNodes && !slices.ContainsFunc(members, hasOtherPlace)
	leavesSharedPlace := sharesOnePlace && *place != *example.BackupPlace
	if !losesBackups && !leavesSharedPlace && slices.ContainsFunc(members, isInSameStore) {
		return nil
	}

	fix := "Unless you want that, change it once it has joined. " + explainHowToCopyBackups(example)
	if (place.OffNodes && !example.BackupPlace.OffNodes) || example.BackupPlace.To == "" {
		fix = "Its place is the safer one, so consider it for the other nodes. " + explainHowToCopyBackups(joining)
	}
	return []string{fmt.Sprintf("node %s %s, but %s. %s", joining.id, describeBackups(place), theirs, fix)}
}

// isOwnName reports whether a name is the node's advertised host, or begins with that host's name or the node's id.
func (n nodeSettings) isOwnName(name string) bool {
	host, _, _ := net.SplitHostPort(strings.ToLower(n.apiAddress))
	if net.ParseIP(name) != nil {
		return name == host
	}

	label, _, _ := strings.Cut(name, ".")
	hostLabel, _, _ := strings.Cut(host, ".")
	return label == hostLabel || label == n.id
}

// listSharedNames returns the names in api.names that stand for the whole cluster, such as a load balancer's: those
// that two members have. If only one member has answered, all of its names count but its own.
func listSharedNames(members []nodeSettings) (shared []string) {
	holders := map[string]string{}
	for _, m := range members {
		for _, name := range m.APINames {
			name = strings.ToLower(name)
			isOnTwoNodes := holders[name] != "" && holders[name] != m.id
			isOfOnlyNode := len(members) == 1 && !m.isOwnName(name)
			if isOnTwoNodes || isOfOnlyNode {
				shared = append(shared, name)
			}
			holders[name] = m.id
		}
	}

	slices.Sort(shared)
	return slices.Compact(shared)
}

// compareAPINames returns a warning if a new node lacks names that the members share.
func compareAPINames(joining nodeSettings, members []nodeSettings) []string {
	host, _, _ := net.SplitHostPort(joining.apiAddress)
	present := append([]string{host}, joining.APINames...)
	missing := slices.DeleteFunc(listSharedNames(members), func(name string) bool {
		return slices.ContainsFunc(present, func(other string) bool { return strings.EqualFold(name, other) })
	})
	if len(missing) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("api.names of node %s lacks %.256q, which other nodes have. Clients that use such a "+
		"name will reject its certificate. Once it has joined, add what is missing to api.names in its "+
		"configuration, and run `systemctl reload strongroom`.", joining.id, missing)}
}

// compareSettings returns the warnings about a new node. settings is nil if the node hasn't told them. Then the result
// says what to check by hand, if the members have anything but the defaults.
func compareSettings(r *wire.JoinRequest, settings *wire.NodeSettings, members []nodeSettings) []string {
	members = slices.DeleteFunc(slices.Clone(members), func(m nodeSettings) bool { return m.id == r.Node })
	if settings != nil {
		joining := nodeSettings{NodeSettings: *settings, id: r.Node, apiAddress: r.APIAddress}
		return slices.Concat(compareBackupPlace(joining, members), compareAPINames(joining, members))
	}

	var wanted []string
	if ranked := rankByBackupPlace(members); len(ranked) > 0 && ranked[0].BackupPlace.OffNodes {
		wanted = append(wanted, describeBackups(ranked[0].BackupPlace))
	}
	if shared := listSharedNames(members); len(shared) > 0 {
		wanted = append(wanted, fmt.Sprintf("has %.256q in api.names", shared))
	}
	if len(wanted) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the settings of node %.64q are not checked. Make sure that it %s, as other nodes do.",
		r.Node, strings.Join(wanted, " and "))}
}

// warnOfOtherSettings asks all members for their settings, and compares a new node's. It never stops an admission.
func (o *connection) warnOfOtherSettings(ctx context.Context, r *wire.JoinRequest, settings *wire.NodeSettings) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	var status *clusterStatus
	in, err := o.newInspector()
	if err == nil {
		defer in.close()
		status, err = in.fetchClusterStatus(ctx)
	}
	if err != nil {
		o.Warn(fmt.Sprintf("the new node's settings are not compared with those of the other nodes: %v", err))
		return
	}

	o.Warn(compareSettings(r, settings, status.listSettings())...)
}
