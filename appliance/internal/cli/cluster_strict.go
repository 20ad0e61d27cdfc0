package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/exit"
)

// The causes of the problems that only the command line finds.
const (
	causeRecovery   = "recovery"
	causeUnfinished = "unfinished"
)

// listStrictProblems returns all that fails the strict check, in the order in which to fix it: the worst first, and the
// drill last, because other fixes can outdate it. What couldn't be checked counts as a problem.
func (s *clusterStatus) listStrictProblems() []wire.Trouble {
	all := slices.Concat(s.Troubles, listRecoveryProblems(s.Recovery))
	sortWorstFirst(all)

	var others, drill []wire.Trouble
	for _, t := range all {
		if t.Cause == causeRecovery {
			drill = append(drill, t)
		} else {
			others = append(others, t)
		}
	}
	return slices.Concat(others, s.listUnfinished(), drill)
}

// listUnfinished returns what is no problem for the plain status, but keeps it from being a complete one.
func (s *clusterStatus) listUnfinished() (all []wire.Trouble) {
	const askAgain = "Wait a minute, and run `strongroom cluster status`."
	add := func(isFound bool, text, fix string) {
		if isFound {
			all = append(all, wire.Trouble{Cause: causeUnfinished, Text: text, Fix: fix})
		}
	}

	add(s.Recovery == nil, "recovery is not proved", askAgain)
	isUpgrading := s.hasNode(func(n nodeStatus) bool { return n.KnownLevel > s.FeatureLevel })
	add(isUpgrading, "an upgrade is unfinished", "See upgrade.md.")
	for _, n := range s.Nodes {
		add(n.Version == "", "node "+n.ID+" has not reported its status", askAgain)
		add(n.Role == "learner", "node "+n.ID+" doesn't vote yet", askAgain)
	}
	return all
}

// checkNothingIsCritical fails if a problem stops sign-ins or endangers data, as a missing backup does.
func (s *clusterStatus) checkNothingIsCritical() error {
	for _, t := range s.listStrictProblems() {
		if t.Severity == wire.SeverityCritical {
			return exit.With(exit.Problems, fmt.Errorf("a critical problem needs attention: %s", t.Text))
		}
	}
	return nil
}

// checkStrictly fails unless there is no problem at all.
func (s *clusterStatus) checkStrictly() error {
	var reasons []string
	for _, t := range s.listStrictProblems() {
		switch t.Cause {
		case causeUnfinished:
			reasons = append(reasons, t.Text)
		case causeRecovery:
			reasons = append(reasons, "recovery is not proved")
		default:
			reasons = append(reasons, "the problems above need attention")
		}
	}

	if len(reasons) == 0 {
		return nil
	}
	summary := strings.Join(slices.Compact(reasons), "; ")
	return exit.With(exit.Problems, fmt.Errorf("the strict check has failed: %s", summary))
}

// listRemainingSteps returns the problems of a new cluster as numbered steps, each with its fix.
func (s *clusterStatus) listRemainingSteps() (steps []string) {
	for i, t := range abridgeTroubles(mergeAcrossNodes(s.listStrictProblems())) {
		steps = append(steps, strings.TrimSpace(fmt.Sprintf("%d. %s.\n     %s", i+1, t.Text, t.Fix)))
	}
	return steps
}

// sayRemainingSteps ends the creation of a cluster. Whatever happens here, the cluster runs.
func (o *connection) sayRemainingSteps(ctx context.Context, safeFolder string) {
	const strict = "`strongroom cluster status --strict`"
	s, err := o.awaitSettledStatus(ctx)
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		o.Say("the cluster runs. %s lists what is left to do. It can't be asked now: %s", strict, reason)
	} else if steps := s.listRemainingSteps(); len(steps) > 0 {
		o.Say("the cluster runs. %s still wants this, in this order:\n  %s", strict, strings.Join(steps, "\n  "))
	} else {
		o.Say("the cluster runs, and passes %s", strict)
	}

	if err == nil && s.Recovery != nil && s.Recovery.Verdict == wire.VerdictProved {
		o.Say("recovery is proved. Lock the safe in %s away, apart from its secrets", safeFolder)
	} else {
		o.Say("the drill, which tests a restore, needs the safe in %s. "+
			"Keep the safe with you until then, and lock it away afterwards", safeFolder)
	}
}

// settlingPatience is how long new nodes get to become ready, and to make their first backup.
const settlingPatience = 10 * time.Second

// awaitSettledStatus returns the status of a new cluster. It waits briefly for what needs no operator.
func (o *connection) awaitSettledStatus(ctx context.Context) (*clusterStatus, error) {
	in, err := o.newInspector()
	if err != nil {
		return nil, err
	}
	defer in.close()

	ctx, cancel := context.WithTimeout(ctx, settlingPatience+o.timeout)
	defer cancel()
	giveUpAt := time.Now().Add(settlingPatience)
	for {
		s, err := in.fetchClusterStatus(ctx)
		if err != nil || !s.isSettling() || time.Now().After(giveUpAt) {
			return s, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(contactPollInterval):
		}
	}
}

// isSettling reports whether a node is still starting, or the first scheduled backup is still to come.
func (s *clusterStatus) isSettling() bool {
	isStarting := s.hasNode(func(n nodeStatus) bool { return !n.Ready })
	hasSchedule := s.hasNode(func(n nodeStatus) bool { return n.ownView.Backup != nil })
	hasTriedBackup := s.hasNode(func(n nodeStatus) bool {
		b := n.ownView.Backup
		return b != nil && (!b.MadeAt.IsZero() || b.Problem != "")
	})
	return isStarting || (hasSchedule && !hasTriedBackup)
}
