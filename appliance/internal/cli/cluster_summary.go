package cli

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/text"
)

// The ranks of problems, from the worst to the mildest.
const (
	rankOutage = iota
	rankCritical
	rankNodeLost
	rankOutageAhead
	rankWarning
	rankWeakSetup
)

func rankTrouble(t wire.Trouble) int {
	isCritical, isNodeLost := t.Severity == wire.SeverityCritical, t.Cause == "node-down" || t.Cause == "node-not-ready"
	switch {
	case isCritical && (t.StopsSignIns || isNodeLost):
		return rankOutage
	case isCritical:
		return rankCritical
	case isNodeLost:
		return rankNodeLost
	case t.StopsSignIns:
		return rankOutageAhead
	case t.Cause == "setup" || t.Cause == "software-module":
		return rankWeakSetup
	}
	return rankWarning
}

func sortWorstFirst(all []wire.Trouble) {
	slices.SortStableFunc(all, func(a, b wire.Trouble) int { return rankTrouble(a) - rankTrouble(b) })
}

// summariseProblems returns the console's list, which includes the problems of recovery.
func (s *clusterStatus) summariseProblems() []wire.Trouble {
	all := slices.Concat(s.Troubles, listRecoveryProblems(s.Recovery))
	sortWorstFirst(all)
	return abridgeTroubles(mergeAcrossNodes(all))
}

// listRecoveryProblems returns a verdict other than "proved", and the risks.
func listRecoveryProblems(r *wire.DisasterRecovery) []wire.Trouble {
	if r == nil {
		return nil
	}

	verdict := wire.Trouble{Cause: causeRecovery, Fix: r.Next}
	switch r.Verdict {
	case wire.VerdictProved:
		return r.Risks
	case wire.VerdictNo:
		verdict.Severity, verdict.Text = wire.SeverityCritical, "the cluster can't be restored, because "+r.Reason
	default:
		verdict.Severity, verdict.Text = wire.SeverityWarning, "recovery is not proved, because "+r.Reason
	}
	return append([]wire.Trouble{verdict}, r.Risks...)
}

// describeVerdict says in one sentence whether users can sign in, as far as that was checked.
func (s *clusterStatus) describeVerdict() string {
	isReady := func(c wire.Connector) bool { return c.State == wire.ConnectorReady }
	works := "the cluster verifies codes"
	if slices.ContainsFunc(s.Connectors, isReady) {
		works = "users can sign in"
	}

	problems := s.summariseProblems()
	switch {
	case !s.Quorum || !s.hasNode(nodeStatus.isReady):
		return "nobody can sign in"
	case len(problems) == 0:
		return works + ", and no problem was found"
	case problems[0].Severity == wire.SeverityCritical && problems[0].StopsSignIns:
		return "some or all users can't sign in"
	case problems[0].Severity == wire.SeverityCritical:
		return works + ", but a problem is critical"
	}
	return works + ", and there are warnings"
}

// listUncheckedConnectors names the clients of which the cluster doesn't know whether they work.
func (s *clusterStatus) listUncheckedConnectors() []string {
	var names []string
	for _, c := range s.Connectors {
		if c.State == wire.ConnectorNotChecked {
			names = append(names, path.Base(c.Client))
		}
	}
	if more := len(names) - maxTroublesPerKind; more > 0 {
		names = append(names[:maxTroublesPerKind], fmt.Sprintf("and %d more", more))
	}

	switch {
	case len(names) > 0:
		return []string{"not checked: whether these clients work, because they send no reports: " + strings.Join(names, ", ")}
	case s.FeatureLevel < machine.LevelConnectors:
		return []string{"not checked: the connectors, until all nodes are upgraded"}
	}
	return nil
}

// listTheftNotes says what protects the TPM nodes that run the package. No node can tell whether its disk needs a secret.
func (s *clusterStatus) listTheftNotes() []string {
	var names []string
	for _, n := range s.Nodes {
		hasTPM := slices.ContainsFunc(n.ownView.Nodes, func(m wire.Node) bool {
			return m.ID == n.ID && strings.HasPrefix(m.Module, config.TPM+" ") // the maker and the model follow
		})
		if hasTPM && n.Image == "" {
			names = append(names, n.ID)
		}
	}

	if names == nil {
		return nil
	}
	return []string{"not checked: whether a thief of " + strings.Join(names, ", ") + " could use the keys in its TPM. " +
		`A disk that needs a secret to boot prevents that, and so does the image. See "Protect a stolen node" in hardening.md`}
}

// listSteps returns what to do: the problems, worst first, and then the proposals that wait.
func (s *clusterStatus) listSteps() (steps []string) {
	isRisk := func(t wire.Trouble) bool {
		return s.Recovery != nil && slices.ContainsFunc(s.Recovery.Risks, func(r wire.Trouble) bool { return r.Cause == t.Cause })
	}
	for _, t := range s.summariseProblems() {
		switch {
		case t.Cause == causeRecovery:
			steps = append(steps, fmt.Sprintf("recovery: %s, because %s. %s", s.Recovery.Verdict, s.Recovery.Reason, t.Fix))
		case isRisk(t):
			steps = append(steps, fmt.Sprintf("recovery: %s. %s", t.Text, t.Fix))
		default:
			steps = append(steps, t.Severity+": "+strings.TrimSuffix(t.Text+". "+t.Fix, ". "))
		}
	}

	for _, p := range s.WaitingProposals {
		steps = append(steps, fmt.Sprintf("waiting: %s has proposed %s, which expires at %s. "+
			"Operators decide with `strongroom proposal approve %s`, or reject it.",
			p.ProposedBy, p.Act, p.ExpiresAt.UTC().Format(time.RFC3339), p.ID))
	}
	return steps
}

// sayProblems writes the verdict, the numbered steps, and what else there is to know.
func (o *connection) sayProblems(s *clusterStatus) {
	o.Say("%s", s.Verdict)
	for i, step := range s.listSteps() {
		o.Say("%d. %s", i+1, step)
	}

	if r := s.Recovery; r != nil && r.Verdict == wire.VerdictProved {
		o.Say("recovery: proved on %s", r.ProvedAt.UTC().Format(time.DateOnly))
	}
	if r := s.Recovery; r != nil && r.AtRisk != nil {
		o.Say("recovery: %s", r.AtRisk.Text)
	}
	for _, note := range s.Notes {
		o.Say("note: %s", note)
	}
}

// nodeDetails matches what differs between the reports of one problem: numbers, times, addresses and paths.
var nodeDetails = text.NewPattern(`\S*[\d/]\S*`)

func textWithoutNode(t wire.Trouble) string { return strings.TrimPrefix(t.Text, "node "+t.Node+": ") }

func isSameProblem(a, b wire.Trouble) bool {
	wording := func(t wire.Trouble) string { return nodeDetails.ReplaceAllString(textWithoutNode(t), "") }
	isOnTwoNodes := a.Node != "" && b.Node != "" && a.Node != b.Node
	return isOnTwoNodes && a.Cause == b.Cause && a.Severity == b.Severity && a.Fix == b.Fix && wording(a) == wording(b)
}

// mergeAcrossNodes makes one line of each problem that several nodes have.
func mergeAcrossNodes(all []wire.Trouble) (merged []wire.Trouble) {
	var groups [][]wire.Trouble
	for _, t := range all {
		if i := slices.IndexFunc(groups, func(g []wire.Trouble) bool { return isSameProblem(g[0], t) }); i >= 0 {
			groups[i] = append(groups[i], t)
		} else {
			groups = append(groups, []wire.Trouble{t})
		}
	}

	for _, group := range groups {
		merged = append(merged, mergeReports(group))
	}
	return merged
}

// mergeReports keeps the earliest due time, and each node's details if they differ.
func mergeReports(group []wire.Trouble) wire.Trouble {
	merged := group[0]
	if len(group) == 1 {
		return merged
	}

	var nodes, texts []string
	common, isIdentical := textWithoutNode(merged), true
	for _, t := range group {
		nodes, texts = append(nodes, t.Node), append(texts, t.Text)
		isIdentical = isIdentical && textWithoutNode(t) == common
		if t.Due.Before(merged.Due) {
			merged.Due = cmp.Or(t.Due, merged.Due)
		}
	}

	merged.Node, merged.Text = "", strings.Join(texts, "; ")
	if isIdentical {
		merged.Text = "nodes " + strings.Join(nodes, ", ") + ": " + common
	}
	return merged
}
