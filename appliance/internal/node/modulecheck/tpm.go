package modulecheck

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/hsm/tpm"
)

// CheckNewTPM refuses a TPM that couldn't run a node or rotate its keys, and returns a warning about lesser problems.
// It tests neither a token nor a TPM that has a cluster's keys. This process must not have the TPM open.
func CheckNewTPM(ctx context.Context, c *config.Config, progress func(string, ...any)) (warning string, _ error) {
	if c.Module.Kind != config.TPM {
		return "", nil
	}
	chip, err := module.TPMConfig(c)
	if err != nil {
		return "", err
	}

	module.LimitWaits()
	trials, err := tpm.CheckNewNode(ctx, chip, func() { progress("testing the TPM, which can take a minute") })
	return joinWarnings(trials), err
}

// checkTPM tests a new TPM. It then opens the TPM, new or not, as a node does.
func checkTPM(ctx context.Context, c *config.Config, progress func(string, ...any)) (*pkcs11.Report, error) {
	warning, err := CheckNewTPM(ctx, c, progress)
	if err != nil {
		return nil, err
	}
	backend, err := module.OpenBackend(ctx, c)
	if err != nil {
		return nil, err
	}

	report := reportFromInfo(backend.Info())
	if report.Warning = warning; warning == "" {
		report.Warning = backend.Info().Warning
	}
	return report, backend.Close()
}

// JudgeUnconfiguredTPM is Judge for a machine that has nothing set up. It tries one TPM both as a node's and as a safe.
// ownerPasswordFile may be empty.
func JudgeUnconfiguredTPM(ctx context.Context, device, ownerPasswordFile string) (*Verdict, error) {
	// On the direct device, a node unloads all that it finds, and that may be another program's.
	if number, isDevice := strings.CutPrefix(device, "/dev/tpm"); isDevice {
		device = "/dev/tpmrm" + strings.TrimPrefix(number, "rm")
	}
	c := config.Defaults()
	c.Module = config.Module{Kind: config.TPM, Path: device, OwnerPasswordFile: ownerPasswordFile}

	safe, err := RehearseSafeTPM(ctx, &c)
	if errors.Is(err, hsm.ErrAnotherPIN) {
		return nil, fmt.Errorf("%s has the keys of a node, which need its PIN. Leave out --tpm, "+
			"so that the check uses the node's configuration", device)
	}
	if err != nil {
		return nil, err
	}
	return Judge(ctx, &c, safe)
}

// describeTPMToCheck is module.TPMConfig. For JudgeUnconfiguredTPM, which has no approval key, it makes a throwaway one.
func describeTPMToCheck(c *config.Config) (tpm.Config, error) {
	if c.Module.ApprovalKey != "" {
		return module.TPMConfig(c)
	}

	approver, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tpm.Config{}, err
	}
	return tpm.Config{Path: c.Module.Path, Approval: &approver.PublicKey, OwnerPassword: c.OwnerPassword}, nil
}

// RehearseSafeTPM is Rehearse for a TPM that is the safe.
func RehearseSafeTPM(ctx context.Context, c *config.Config) (*pkcs11.Report, error) {
	module.LimitWaits()
	return rehearseTPM(ctx, c, tpm.CheckSafe)
}

// tpmCheck is tpm.Check or tpm.CheckSafe.
type tpmCheck func(context.Context, tpm.Config) (hsm.Info, []tpm.Trial, error)

func rehearseTPM(ctx context.Context, c *config.Config, check tpmCheck) (*pkcs11.Report, error) {
	chip, err := describeTPMToCheck(c)
	if err != nil {
		return nil, err
	}

	info, trials, err := check(ctx, chip)
	report := reportFromInfo(info)
	report.Warning = joinWarnings(trials)
	for _, t := range trials {
		if t.IsWarning {
			t.How = "see the warning"
		}
		trial := pkcs11.Trial{What: t.What, For: t.For, OK: t.OK, How: t.How, Cure: t.Cure}
		report.Trials = append(report.Trials, trial)
	}
	if err != nil && formatFailedTrials("", report) == "" {
		return nil, err
	}
	return report, nil
}

func (v *Verdict) measureTPM(ctx context.Context, c *config.Config) error {
	chip, err := describeTPMToCheck(c)
	if err != nil {
		return err
	}
	chip.Borrows = !c.Module.NeverBorrow

	measured, err := tpm.Measure(ctx, chip)
	if err != nil {
		return err
	}
	v.Estimate, v.TPM = estimateForTPM(measured.Timings), newTPMReport(c.Module.Path, measured)
	return nil
}

func reportFromInfo(i hsm.Info) *pkcs11.Report {
	return &pkcs11.Report{Module: i.Manufacturer + " " + i.Model, Firmware: i.Firmware, Serial: i.Serial}
}

func joinWarnings(trials []tpm.Trial) string {
	var warnings []string
	for _, t := range trials {
		if t.IsWarning {
			warnings = append(warnings, t.How)
		}
	}
	return strings.Join(warnings, "; ")
}
