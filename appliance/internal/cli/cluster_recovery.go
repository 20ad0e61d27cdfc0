package cli

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// mergeRecovery returns the section "recovery" of the status, or nil if no node has one. Each node knows only the backups
// in its own folder, so the one with the newest backup answers. Each adds the risks that are its own.
func (s *clusterStatus) mergeRecovery() *wire.DisasterRecovery {
	nodes := slices.DeleteFunc(slices.Clone(s.Nodes), func(n nodeStatus) bool {
		return n.ownView.Recovery == nil || s.Quorum && !n.hasQuorum
	})
	if len(nodes) == 0 {
		return nil
	}

	merged := mergeVerdicts(nodes)
	merged.Risks = slices.DeleteFunc(slices.Clone(merged.Risks), func(t wire.Trouble) bool { return t.Node != "" })
	for _, n := range nodes {
		for _, risk := range n.ownView.Recovery.Risks {
			if risk.Node == n.ID {
				merged.Risks = append(merged.Risks, risk)
			}
		}
	}
	return &merged
}

// mergeVerdicts returns the answer of the node with the newest backup. It is proved only if no other node objects, so
// that neither a failing schedule nor a proof that has just ended is hidden.
func mergeVerdicts(nodes []nodeStatus) wire.DisasterRecovery {
	newest := slices.MaxFunc(nodes, func(a, b nodeStatus) int { return cmp.Compare(a.Applied, b.Applied) })

	var answers, withSchedule []*wire.DisasterRecovery
	for _, n := range append([]nodeStatus{newest}, nodes...) { // the first one wins a tie
		r := n.ownView.Recovery
		if r.Drills != newest.ownView.Recovery.Drills {
			continue
		}
		answers = append(answers, r)
		if b := n.ownView.Backup; b != nil && !b.Unknown {
			withSchedule = append(withSchedule, r)
		}
	}
	if len(withSchedule) > 0 { // the others can't see those backups
		answers = withSchedule
	}
	isOtherPlace := func(r *wire.DisasterRecovery) bool { return r.LastDrill != nil && r.LastDrill.ReadOtherPlace }
	if ofDrilledPlace := slices.DeleteFunc(slices.Clone(answers), isOtherPlace); len(ofDrilledPlace) > 0 {
		answers = ofDrilledPlace // nodes can have different places, and one is enough
	}

	merged := *slices.MaxFunc(answers, func(a, b *wire.DisasterRecovery) int {
		return timeOfBackup(a).Compare(timeOfBackup(b))
	})
	for _, r := range answers {
		if merged.Verdict == wire.VerdictProved && r.Verdict != wire.VerdictProved {
			merged.Verdict, merged.Reason, merged.Next = wire.VerdictNotProved, r.Reason, r.Next
			merged.ProvedAt, merged.NextDrillBy = time.Time{}, time.Time{}
		}
		if r.AtRisk != nil && (merged.AtRisk == nil || r.AtRisk.Since.After(merged.AtRisk.Since)) {
			merged.AtRisk = r.AtRisk
		}
	}
	return merged
}

func timeOfBackup(r *wire.DisasterRecovery) time.Time {
	if r.Backup == nil {
		return time.Time{}
	}
	return r.Backup.MadeAt
}

// fetchRecovery asks one node. It returns nil if none answers.
func fetchRecovery(ctx context.Context, cluster *client.Client) *wire.DisasterRecovery {
	seen, err := cluster.GetCluster(ctx)
	if err != nil {
		return nil
	}
	return seen.Recovery
}

// sayRecovery writes the verdict and the risks as sentences.
func (o *connection) sayRecovery(r *wire.DisasterRecovery) {
	switch {
	case r == nil:
		return
	case r.Verdict == wire.VerdictProved:
		o.Say("recovery: proved on %s", r.ProvedAt.UTC().Format(time.DateOnly))
	default:
		o.Say("recovery: %s, because %s. %s", r.Verdict, r.Reason, r.Next)
	}

	if r.AtRisk != nil {
		o.Say("recovery: %s", r.AtRisk.Text)
	}
	for _, risk := range r.Risks {
		o.Say("recovery: %s. %s", risk.Text, risk.Fix)
	}
}

// withoutSentences returns what sayRecovery leaves for a table.
func withoutSentences(r *wire.DisasterRecovery) *wire.DisasterRecovery {
	if r == nil {
		return nil
	}

	short := *r
	short.Reason, short.Next, short.Risks = "", "", nil
	short.AtRisk, short.CheckedBackup = nil, nil
	return &short
}
