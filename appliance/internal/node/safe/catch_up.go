package safe

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/machine"
)

// catchUpWithCluster begins a ceremony. It returns the safe's RosterFile, which it writes again if it is lost, and adds a
// restore that the safe has missed.
func (s *Safe) catchUpWithCluster(ctx context.Context, cluster *client.Client, seen *wire.Cluster) (*TrustedRoster, error) {
	known, err := s.ReadRoster()
	if err != nil {
		return nil, err
	}
	history, err := fetchHistory(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if known == nil {
		return s.confirmRoster(seen, history)
	}

	isSigned, err := known.verifyChain(s.own.key)
	if err != nil {
		return nil, err
	}
	if present, _ := known.Present(); !isSigned {
		s.Say("this safe hasn't signed its %s yet. Stop now unless these are or were the operators: %s",
			RosterFile, present)
	}

	switch wasMissed, err := known.countRestore(history); {
	case err != nil:
		s.Warn(fmt.Sprintf("the safe doesn't count the restore that the cluster reports: %v. %s", err, replaceFileAdvice))
	case wasMissed:
		s.Say("the cluster was restored without this safe, and is in epoch %d", known.Epoch)
		return known, s.KeepRoster(known)
	}
	return known, nil
}

func fetchHistory(ctx context.Context, cluster *client.Client) (history machine.SafeHistory, err error) {
	answer, err := cluster.GetSafeHistory(ctx)
	if err == nil {
		err = machine.Decode(answer.History, &history)
	}
	return history, err
}

// countRestore takes the epoch of a restore that the file lacks, if operators have signed it. A node's word isn't enough:
// with a high number, the next restore would move all HOTP counters out of their owners' reach.
func (r *TrustedRoster) countRestore(history machine.SafeHistory) (wasMissed bool, err error) {
	order := history.Restore
	if order == nil || order.Act.BeginEpoch == nil || order.Act.BeginEpoch.Number <= r.Epoch {
		return false, nil
	}

	later := *r
	later.Former = maps.Clone(r.Former)
	_ = later.followChanges(history.Changes) // if it stops early, the signatures below don't fit
	signers, err := later.Present()
	if former, isKnown := later.Former[order.Roster]; isKnown {
		signers, err = parseRoster(former, order.Roster)
	}
	if err == nil {
		err = signers.Verify(r.ClusterID, order)
	}
	if err != nil {
		return true, err
	}

	r.Epoch = order.Act.BeginEpoch.Number
	return true, nil
}

// confirmRoster writes the file from what the cluster says. Somebody who knows the operators has to confirm them.
func (s *Safe) confirmRoster(seen *wire.Cluster, history machine.SafeHistory) (*TrustedRoster, error) {
	if len(seen.Operators) == 0 {
		return nil, errors.New("this cluster has no operators with keys. Name them first: " +
			"see `strongroom operators change --help`")
	}

	known := &TrustedRoster{
		ClusterID: seen.ID, Number: seen.Roster, Roster: wire.Roster{Operators: seen.Operators, Approvals: seen.Approvals},
		Safes: history.Statements, Changes: history.Changes,
	}
	if own := machine.FindStatement(known.Safes, s.own.key); own != nil {
		known.Epoch = own.Epoch
	}
	if _, err := known.verifyChain(s.own.key); err != nil {
		s.Warn("the cluster's operators don't follow from any that this safe has signed. Compare each key")
		known.Safes, known.Changes, known.Epoch = nil, nil, 0
	}
	if seen.Recovery != nil && seen.Recovery.Epoch > 0 { // otherwise, the next restore could get this number again
		known.Epoch = max(known.Epoch, seen.Recovery.Epoch)
		s.Say("the cluster says that it was restored, and is in epoch %d", seen.Recovery.Epoch)
	}

	s.Say("the safe doesn't know the operators yet. The cluster says that %d of these must approve:", known.Approvals)
	for _, o := range known.Operators {
		s.Say("  %s %s", o.Name, o.Key)
	}
	if !s.Yes {
		refused := term.WithExit(term.ExitRefused,
			errors.New("nothing was done. If the operators listed above are the real ones, "+
				"run this command again with --yes"))
		if !term.IsTerminal(s.In) {
			return nil, refused
		}
		if answer, err := s.Choose("Are these the operators", "yes", "no"); err != nil || answer != "yes" {
			return nil, refused
		}
	}
	return known, s.KeepRoster(known)
}
