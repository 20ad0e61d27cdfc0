package server

import (
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"strongroom.internal/api/internal/health"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// reportLogCopy records a keeper's report on its whole copy of the log, and answers with the verdict that status gives.
func (a *API) reportLogCopy(ctx context.Context, c *call, r *wire.LogCopyReport) (*wire.LogCopyVerdict, error) {
	report, err := parseCopyReport(r)
	if err != nil {
		return nil, err
	}
	if err := a.checkCopyReport(ctx, report); err != nil {
		return nil, err
	}
	if err := a.auditorLimit.chargeEntry(c.Identity, a.node.Now()); err != nil {
		return nil, err
	}
	if _, err := a.commitClusterCommand(ctx, c, machine.Command{ReportCopy: report}); err != nil {
		return nil, err
	}

	keeper, err := a.findKeeper(ctx, func(k machine.KeeperStatus) bool { return k.Key == report.Keeper })
	if err != nil {
		return nil, err
	}
	verdict := &wire.LogCopyVerdict{Keeper: describeKeeper(keeper)}
	if problem := health.DescribeCopyProblem(keeper); problem.Text != "" {
		verdict.Problem = problem.Text + ". " + problem.Fix
	}
	return verdict, nil
}

func parseCopyReport(r *wire.LogCopyReport) (*machine.CopyReport, error) {
	switch {
	case len(r.Key) != ed25519.PublicKeySize:
		return nil, invalidField("key", "must have 32 bytes")
	case len(r.Storage) != len(machine.StorageID{}):
		return nil, invalidField("storage", "must have 16 bytes")
	case len(r.Signature) != ed25519.SignatureSize:
		return nil, invalidField("signature", "must have 64 bytes")
	}

	return &machine.CopyReport{
		Keeper: [ed25519.PublicKeySize]byte(r.Key), Checked: account.Time(r.CheckedMS),
		Finding: machine.CopyState(r.Finding), Storage: machine.StorageID(r.Storage),
		Oldest: r.Oldest, Unbroken: r.Unbroken, UnbrokenTime: account.Time(r.UnbrokenMS),
		Signature: [ed25519.SignatureSize]byte(r.Signature),
	}, nil
}

// checkCopyReport gives the reason for which the nodes would reject a report.
func (a *API) checkCopyReport(ctx context.Context, report *machine.CopyReport) error {
	if err := a.node.Sync(ctx); err != nil {
		return err
	}

	now := a.node.Time()
	refusal, err := node.View(a.node, func(s machine.State) (error, error) { return s.CheckCopyReport(report, now) })
	if refusal != nil {
		return detailedError{node.ErrPolicy, refusal.Error()}
	}
	return err
}

var errNoSuchKeeper = detailedError{node.ErrNotFound, "there is no such keeper: `strongroom log get` lists them"}

func (a *API) findKeeper(ctx context.Context, matches func(machine.KeeperStatus) bool) (machine.KeeperStatus, error) {
	if err := a.node.Sync(ctx); err != nil {
		return machine.KeeperStatus{}, err
	}
	keepers, err := node.View(a.node, machine.State.KeeperStatuses)
	if err != nil {
		return machine.KeeperStatus{}, err
	}

	if i := slices.IndexFunc(keepers, matches); i >= 0 {
		return keepers[i], nil
	}
	return machine.KeeperStatus{}, errNoSuchKeeper
}

// putLogCopyRetention proposes the day before which the keepers' copies may lack entries.
func (a *API) putLogCopyRetention(ctx context.Context, c *call, r *wire.LogCopyRetention) (*wire.Proposal, error) {
	day, err := time.Parse(time.DateOnly, r.KeepFrom)
	act := &machine.KeepCopiesFrom{Day: account.Time(day.UnixMilli())}
	if err != nil || act.Day < 0 || act.IsTooLate(a.node.EntryTime()) {
		return nil, invalidField("keep_from", "must be a day such as 2026-04-01, and no later than tomorrow")
	}

	if r.Keeper != "" {
		status, err := a.findKeeper(ctx, func(k machine.KeeperStatus) bool { return k.Name == r.Keeper })
		if err != nil {
			return nil, err
		}
		act.Keeper = &status.Keeper
	}
	return a.proposeToOperators(ctx, c, machine.Command{KeepCopiesFrom: act})
}
