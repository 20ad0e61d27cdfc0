package bootstrap

import (
	"context"
	"fmt"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/modulecheck"
)

// checkFitness tests a new TPM before anybody signs for it, and shows any warning. The module must not be open yet.
func checkFitness(ctx context.Context, cfg *config.Config, progress func(string, ...any)) (hasWarned bool, _ error) {
	warning, err := modulecheck.CheckNewTPM(ctx, cfg, progress)
	if err != nil {
		return false, fmt.Errorf("testing the module: %w", err)
	}
	if warning != "" {
		progress("warning: %s", warning)
	}
	return warning != "", nil
}

// checkFitnessUnlessPassed doesn't repeat a test that this pairing has passed without a warning. The test writes to
// the TPM's memory, and the image resumes its pairing after each boot and each change of a setting.
func (n *waitingNode) checkFitnessUnlessPassed() (err error) {
	var earlier pairingRecord
	isResumed, err := datadir.ReadRecord(n.cfg.Node.DataDir, pairingFile, &earlier)
	if err != nil || isResumed && !earlier.HasTPMWarning {
		return err
	}
	n.hasTPMWarning, err = checkFitness(n.ctx, n.cfg, n.Progress)
	return err
}
