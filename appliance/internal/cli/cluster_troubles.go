package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// listTroubles returns the one list that the status and the console show, the worst first. It has what the nodes report, and
// what only their answers together show. Each cause has an alert of the same name in alerts.yml, unless monitoring.md
// names it as an exception. tests/docs checks that.
func (s *clusterStatus) listTroubles(now time.Time) []wire.Trouble {
	all := slices.Concat(s.outageTroubles(), s.logMismatchTroubles(), s.troublesReportedByNodes(), s.backupTroubles(now), s.setupTroubles())
	all = slices.Concat(s.epochTroubles(), all, s.backupPlaceTroubles(), s.failoverTroubles(all))
	for i := range all {
		all[i].Severity = cmp.Or(all[i].Severity, wire.SeverityWarning)
	}
	sortWorstFirst(all)
	return all
}

func (s *clusterStatus) hasNode(fits func(nodeStatus) bool) bool {
	return slices.ContainsFunc(s.Nodes, fits)
}

// attributeTrouble marks a trouble as one of this node.
func (n *nodeStatus) attributeTrouble(t wire.Trouble) wire.Trouble {
	t.Node, t.Text = n.ID, "node "+n.ID+": "+t.Text
	return t
}

func (s *clusterStatus) outageTroubles() (all []wire.Trouble) {
	const lookUp = `See "A node is not ready" in troubleshooting.md.`
	switch {
	case !s.Quorum:
		all = append(all, wire.Trouble{
			Cause: "no-quorum", Severity: wire.SeverityCritical, StopsSignIns: true, Text: s.describeLostQuorum(),
			Fix: `Start the nodes that are down. If their disks are lost, see "Most nodes are lost" in disaster-recovery.md.`,
		})
	case !s.hasNode(nodeStatus.isReady):
		all = append(all, wire.Trouble{
			Cause: "no-node-ready", Severity: wire.SeverityCritical, StopsSignIns: true, Text: "no node is ready, so nobody can sign in",
			Fix: "The next lines say what is wrong on each node.",
		})
	}
	severity := map[bool]string{true: wire.SeverityCritical}[len(all) > 0]
	for _, n := range s.Nodes {
		switch {
		case n.contact != nil && n.contact.Ready:
			fix := "Check the network between this machine and the node. If that works, read the node's log."
			if len(n.contact.Troubles) > 0 {
				fix = "Its other problem may be the cause."
			}
			all = append(all, n.attributeTrouble(wire.Trouble{
				Cause: "node-unreachable", Fix: fix,
				Text: "it is up, and the other nodes hear it, but this machine gets no answer: " + n.unreachableReason,
			}))
		case n.unreachableReason != "":
			fix := "Read `journalctl -u strongroom -u strongroom-module` on the node, or the console of an image."
			if strings.Contains(n.unreachableReason, "can't use its module") { // a node can't say more without its identity key
				fix += ` If it says "cleared or replaced", see "Replace a node" in nodes.md.`
			}
			t := wire.Trouble{Cause: "node-down", Severity: severity, Text: n.unreachableReason, Fix: cmp.Or(n.unreachableFix, fix)}
			if n.contact != nil {
				t.Cause = "node-not-ready"
				t.Text = "it runs, but tells the other nodes that it isn't ready, and this machine gets no answer: " + t.Text
			} else if n.isSlow {
				t.Cause = "node-not-ready"
				t.Text = "it is slow or hangs: it accepts connections, but doesn't answer in time: " + t.Text
			} else if n.isUnheard {
				t.Text = "it is down: neither this machine nor the cluster hears it: " + t.Text
				t.Fix = `Start it, and see "A node is down" in troubleshooting.md. ` + t.Fix
			}
			all = append(all, n.attributeTrouble(t))
		case len(n.failedChecks) > 0:
			all = append(all, n.attributeTrouble(wire.Trouble{
				Cause: "node-not-ready", Severity: severity, Text: formatFailedChecks(n.failedChecks), Fix: lookUp,
			}))
		}
	}
	return all
}

// describeLostQuorum admits that nodes which nobody here reaches may still have a quorum among themselves.
func (s *clusterStatus) describeLostQuorum() string {
	var voters int
	var silent []string
	for _, n := range s.Nodes {
		if n.Role == "learner" {
			continue
		}
		voters++
		if n.isDown() && n.unreachableFix == "" {
			silent = append(silent, n.ID)
		}
	}

	const text = "the cluster has no quorum, so nobody can sign in"
	if 2*len(silent) <= voters {
		return text
	}
	return text + ", unless " + strings.Join(silent, " and ") + " still run behind a broken network"
}

// troublesReportedByNodes merges the nodes' own lists, without duplicates. A node that isn't ready may have old data or a wrong
// clock. So while others are ready, it is believed only about itself. The leader's word about the whole cluster
// replaces that of others, because it alone knows why notices wait.
func (s *clusterStatus) troublesReportedByNodes() (all []wire.Trouble) {
	places, anyReady := map[[3]string]int{}, s.hasNode(func(n nodeStatus) bool { return n.Ready })
	for _, n := range s.Nodes {
		if n.contact != nil {
			all = append(all, n.contact.Troubles...)
		}
		for _, t := range n.ownView.Troubles {
			if t.Cause == "clock-off" && slices.ContainsFunc(n.failedChecks, func(l wire.FieldError) bool { return l.Field == "clock" }) {
				continue // the check says more. After a step of all clocks, none is off the others'
			}
			id := [3]string{t.Cause, t.Node, t.Subject + t.Due.String()}
			if t.Cause == "machine-fault" { // a machine can have several
				id[2] = t.Text
			}
			isBelieved := n.Ready || !anyReady || t.Node == n.ID
			switch i, isListed := places[id]; {
			case isBelieved && !isListed:
				places[id], all = len(all), append(all, t)
			case isBelieved && n.Role == "leader" && t.Node == "":
				all[i] = t
			}
		}
	}
	return all
}

func (s *clusterStatus) backupTroubles(now time.Time) (all []wire.Trouble) {
	var newest time.Time
	for _, n := range s.Nodes {
		b := n.ownView.Backup
		if b != nil && b.MadeAt.After(newest) {
			newest = b.MadeAt
		}
		if b != nil && b.Problem != "" {
			all = append(all, n.attributeTrouble(wire.Trouble{Cause: "backup-failed", Text: "backups: " + b.Problem}))
		}
	}
	const fix = `See "Make backups" in backup.md.`
	switch {
	case s.hasNode(func(n nodeStatus) bool { return n.ownView.Backup != nil }):
		if now.Sub(newest) > 48*time.Hour && s.hasNode(func(n nodeStatus) bool { return n.ownView.Backup != nil && !n.ownView.Backup.Unknown }) {
			const text = "none of the nodes that answer has found a scheduled backup of the last two days"
			all = append(all, wire.Trouble{Cause: "backup-old", Text: text, Fix: fix})
		}
	case !s.hasNode(func(n nodeStatus) bool { return n.Version == "" }): // a node that hasn't answered may have a schedule
		all = append(all, wire.Trouble{
			Cause: "no-backups", Text: "no node makes backups automatically",
			Fix: "Set backup.to on each node, and run `systemctl reload strongroom`. " + fix,
		})
	}
	return all
}

func (s *clusterStatus) logMismatchTroubles() (all []wire.Trouble) {
	for i, n := range s.Nodes {
		if j := slices.IndexFunc(s.Nodes[:i], func(m nodeStatus) bool {
			return n.logRoot != nil && m.logRoot != nil && m.LogTree == n.LogTree && m.LogSize == n.LogSize && !slices.Equal(m.logRoot, n.logRoot)
		}); j >= 0 {
			all = append(all, wire.Trouble{
				Cause: "logs-differ", Severity: wire.SeverityCritical, Fix: `Change nothing. See "Two histories" in incidents.md.`,
				Text: fmt.Sprintf("nodes %s and %s have different logs (tree %s, size %d)", s.Nodes[j].ID, n.ID, n.LogTree, n.LogSize),
			})
		}
	}
	return all
}

// setupTroubles are weaknesses in how the cluster is set up.
func (s *clusterStatus) setupTroubles() (all []wire.Trouble) {
	add := func(found bool, t wire.Trouble) {
		if t.Cause = cmp.Or(t.Cause, "setup"); found {
			all = append(all, t)
		}
	}
	voters, newest := 0, s.FeatureLevel
	for _, n := range s.Nodes {
		if newest = max(newest, n.KnownLevel); n.Role != "learner" {
			voters++
		}
	}
	add(voters < 3, wire.Trouble{
		Cause: "too-few-nodes", Text: "fewer than three nodes vote, so the cluster stops if one fails",
		Fix: "Pair another server, and run `strongroom node admit CODE`. " + `See "Add a node" in nodes.md.`,
	})
	const operators = "See `strongroom operators change --help`."
	add(s.Approvals == 0, wire.Trouble{Text: "this cluster has no operators with keys: one certificate is enough for everything", Fix: operators})
	add(s.Approvals == 1, wire.Trouble{
		Text: "one operator alone can do everything: read seeds, let anyone in, and send codes elsewhere. This is for a lab",
		Fix:  operators,
	})
	for _, tenant := range s.loneOfficers {
		add(true, wire.Trouble{
			Subject: tenant, Text: "tenant " + tenant + " has officer_approvals=1: one officer alone can take over any of its accounts",
			Fix: "Raise it with `strongroom policy set`.",
		})
	}
	add(len(s.officersWithoutAccount) > 0, wire.Trouble{
		Text: "these officers' entries name no account, so each could approve for an account of their own that has another name: " +
			strings.Join(s.officersWithoutAccount, ", "),
		Fix: `Add account=NAME to each entry. See "Officer keys" in manual-setup.md.`,
	})
	for _, n := range s.Nodes {
		add(n.ModuleStatus != "" && !n.ModuleApart, n.attributeTrouble(wire.Trouble{
			Text: "the module process shares the node's Unix user, so an attacker who takes over the node can read the PIN",
			Fix:  `See "A user for the module" in hardening.md.`,
		}))
		add(n.KnownLevel < newest && s.FeatureLevel < newest, wire.Trouble{
			Node: n.ID, Text: fmt.Sprintf("the feature level can't rise to %d before node %s runs a program that knows it", newest, n.ID),
			Fix: "See upgrade.md.",
		})
		add(n.ownView.ModuleWarning != "", n.attributeTrouble(wire.Trouble{Text: n.ownView.ModuleWarning}))
		add(n.ownView.DayKeyProblem != "", n.attributeTrouble(wire.Trouble{
			Text: "it lacks a key for earlier settings, and most nodes need one to protect an account with earlier_settings: " + n.ownView.DayKeyProblem,
		}))
	}
	return all
}

// maxTroublesPerKind is how many troubles of one cause and severity people are shown. Otherwise, many clients would hide everything
// else.
const maxTroublesPerKind = 7

func abridgeTroubles(all []wire.Trouble) (shown []wire.Trouble) {
	counts, last := map[[2]string]int{}, map[[2]string]int{}
	for _, t := range all {
		kind := [2]string{t.Cause, t.Severity}
		switch counts[kind]++; {
		case counts[kind] <= maxTroublesPerKind || t.Cause == "setup":
			shown = append(shown, t)
			continue
		case counts[kind] == maxTroublesPerKind+1:
			last[kind], shown = len(shown), append(shown, t)
		}
		shown[last[kind]] = wire.Trouble{
			Cause: t.Cause, Severity: t.Severity, Text: fmt.Sprintf("%d more of the kind %s", counts[kind]-maxTroublesPerKind, t.Cause),
			Fix: "`strongroom cluster status --output json` lists them.",
		}
	}
	return shown
}
