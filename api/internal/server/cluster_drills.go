package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/api/internal/health"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func (a *API) reportSafes(ctx context.Context, c *call, r *wire.SafeStatements) (none, error) {
	var keys []hsm.KeyCheck
	if machine.Decode(r.Keys, &keys) != nil {
		return none{}, invalidField("keys", "must be the safe's output, unchanged")
	}
	var statements []machine.SafeStatement
	if machine.Decode(r.Statements, &statements) != nil || len(statements) > machine.MaxSafes {
		return none{}, invalidField("statements",
			fmt.Sprintf("must be the signed statements of at most %d safes", machine.MaxSafes))
	}

	var custody []machine.Custody
	if len(r.Custody) > 0 && (machine.Decode(r.Custody, &custody) != nil || len(custody) > machine.MaxSafes) {
		return none{}, invalidField("custody", fmt.Sprintf("must be the signed records of at most %d safes", machine.MaxSafes))
	}

	if err := a.node.ReportSafes(ctx, c.Identity, keys, statements); err != nil {
		return none{}, err
	}
	return none{}, a.node.ReportCustody(ctx, c.Identity, custody)
}

func (a *API) getSafeHistory(ctx context.Context, _ *call, _ *none) (*wire.SafeHistory, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	history, err := node.View(a.node, machine.State.SafeHistory)
	return &wire.SafeHistory{History: machine.Encode(history)}, err
}

func (a *API) setRecoveryRecipient(ctx context.Context, c *call, r *wire.RecoveryRecipient) (none, error) {
	unsigned := invalidField("recipient", "must be what the approved safe has signed")
	var recipient machine.RecoveryRecipient
	if machine.Decode(r.Recipient, &recipient) != nil || recipient.Validate() != nil {
		return none{}, unsigned
	}

	_, err := a.node.CommitCluster(ctx, machine.Command{Actor: c.Identity, SetRecoveryRecipient: &recipient})
	if errors.Is(err, node.ErrSignature) {
		return none{}, unsigned
	}
	return none{}, err
}

func (a *API) reportBackup(ctx context.Context, c *call, r *wire.BackupReceipt) (none, error) {
	var receipt machine.BackupReceipt
	if machine.Decode(r.Receipt, &receipt) != nil || receipt.Validate() != nil {
		return none{}, invalidField("receipt", "must be what `strongroom backup make` sends")
	}

	_, err := a.node.CommitCluster(ctx, machine.Command{Actor: c.Identity, StoreBackup: &receipt})
	return none{}, err
}

func (a *API) reportDrill(ctx context.Context, c *call, r *wire.DrillResult) (none, error) {
	var drill machine.Drill
	if machine.Decode(r.Result, &drill) != nil || drill.Validate() != nil {
		return none{}, invalidField("result", "must be what the safe has signed")
	}

	_, err := a.node.CommitCluster(ctx, machine.Command{Actor: c.Identity, Drill: &drill})
	if errors.Is(err, node.ErrSignature) {
		return none{}, invalidField("result", "must be signed by a safe that the cluster knows. Run `strongroom key copy` from "+
			"the approved safe to this one. If that safe is lost, run `strongroom key rotate` with this one")
	}
	return none{}, err
}

// listRecoveryMetrics returns the metrics about whether the cluster could be restored after a disaster. Each possible
// verdict and each cause of risk always has a series, even at 0, so that an alert sees when the condition ends.
func listRecoveryMetrics(r *wire.DisasterRecovery) (all []prometheus.Metric) {
	for _, verdict := range []string{wire.VerdictProved, wire.VerdictNotProved, wire.VerdictNo} {
		const help = "1 for the verdict on whether the cluster could be restored."
		m := nodeMetric{"recovery_verdict", help, gauge, boolToFloat(r.Verdict == verdict)}
		all = append(all, m.withLabels(prometheus.Labels{"verdict": verdict}))
	}

	counts := map[string]float64{}
	for _, risk := range r.Risks {
		counts[risk.Cause]++
	}
	for _, cause := range health.RiskCauses() {
		m := nodeMetric{"recovery_risks", "What puts a recovery at risk, as the status lists it.", gauge, counts[cause]}
		all = append(all, m.withLabels(prometheus.Labels{"cause": cause}))
	}

	var provedAt float64
	if !r.ProvedAt.IsZero() {
		provedAt = float64(r.ProvedAt.Unix())
	}
	const help = "When a drill has proved the recovery; 0 unless the verdict is proved."
	return append(all, nodeMetric{"recovery_proved_timestamp_seconds", help, gauge, provedAt}.withLabels(nil))
}
