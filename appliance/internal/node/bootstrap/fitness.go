package bootstrap

import (
	"context"
	"errors"
	"fmt"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/modulecheck"
)

// checkFitness tests a new TPM before anybody signs for it, and shows any warning. The module must not be open yet.
func checkFitness(ctx context.Context, cfg *config.Config, progress func(string, ...any)) (hasWarned bool, _ error) {
	if err := checkNewTPMHasPIN(cfg); err != nil {
		return false, err
	}

	warning, err := modulecheck.CheckNewTPM(ctx, cfg, progress)
	if err != nil {
		return false, fmt.Errorf("testing the module: %w", err)
	}
	if warning != "" {
		progress("warning: %s", warning)
	}
	return warning != "", nil
}

// checkNewTPMHasPIN refuses to make a node of a TPM without a PIN, because its keys can't get one later. A node that is
// already a member goes on.
func checkNewTPMHasPIN(cfg *config.Config) error {
	if cfg.Module.Kind != config.TPM || cfg.Module.PINFile != "" {
		return nil
	}
	if _, err := datadir.ReadIdentity(cfg.Node.DataDir); !errors.Is(err, datadir.ErrNoIdentity) {
		return nil
	}

	return exit.With(exit.Config, fmt.Errorf("module.pin_file is missing in %s. Without a PIN, any program that can open "+
		"the TPM could use the cluster's keys, and none can be added later. Write the output of `openssl rand -hex 16` "+
		"to a file with mode 600, and name it there", cfg.Path()))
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
