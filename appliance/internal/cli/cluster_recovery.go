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

	// A node that lags must not show a proof that has ended.
	newest := slices.MaxFunc(nodes, func(a, b nodeStatus) int { return cmp.Compare(a.Applied, b.Applied) })
	merged := *newest.ownView.Recovery
	for _, n := range nodes {
		r := n.ownView.Recovery
		hasSameProof := r.Drills == merged.Drills && r.ProvedAt.Equal(merged.ProvedAt)
		if hasSameProof && timeOfBackup(r).After(timeOfBackup(&merged)) {
			merged = *r
		}
	}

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
	return &short
}
