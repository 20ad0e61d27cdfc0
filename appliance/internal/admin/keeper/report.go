package keeper

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// Report tells the cluster the condition of the whole copy, and returns the cluster's verdict.
func (k *Keeper) Report(ctx context.Context, status *wire.Cluster, h *Holdings) (*wire.LogCopyVerdict, error) {
	report := machine.CopyReport{
		Finding: machine.CopyIntact, Storage: h.storage,
		Unbroken: h.unbroken.Index, UnbrokenTime: account.Time(h.unbroken.Time.UnixMilli()),
	}
	report.Oldest, _ = h.Range()
	if len(h.Faults) > 0 {
		report.Finding = machine.CopyDamaged
	}

	verdict, err := k.sendReport(ctx, status.TrustDomain, report)
	if err != nil {
		return nil, fmt.Errorf("the copy of the log is checked, but the cluster hasn't recorded that: %w", err)
	}
	return verdict, nil
}

// ReportFailure tells the cluster that this run couldn't verify the copy, unless the run was only interrupted.
func (k *Keeper) ReportFailure(ctx context.Context, status *wire.Cluster, cause error) {
	if isInterrupted(ctx, cause) || errors.Is(cause, platform.ErrLocked) {
		return
	}
	if _, err := k.sendReport(ctx, status.TrustDomain, machine.CopyReport{Finding: machine.CopyUnverified}); err != nil {
		k.Say("the cluster hasn't recorded that this run failed: %v", err)
	}
}

func isInterrupted(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, client.ErrUnavailable)
}

func (k *Keeper) sendReport(ctx context.Context, trustDomain string, r machine.CopyReport) (*wire.LogCopyVerdict, error) {
	r.Checked = account.Time(k.Began.UnixMilli())
	return k.Cluster.ReportLogCopy(ctx, wire.LogCopyReport{
		Key: k.Key.Public().(ed25519.PublicKey), CheckedMS: int64(r.Checked), Finding: string(r.Finding),
		Storage: r.Storage[:], Oldest: r.Oldest, Unbroken: r.Unbroken, UnbrokenMS: int64(r.UnbrokenTime),
		Signature: ed25519.Sign(k.Key, r.Text(trustDomain)),
	})
}
