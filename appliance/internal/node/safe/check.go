package safe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/modulecheck"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
)

// CheckCommand is what this program calls itself with; see CheckFor.
const CheckCommand = "check-safe"

// CheckFor rehearses ceremonies for a node, in a process of its own: this one is going to work with the node's module. That
// process asks for the officer's PIN. A failed trial is in the report, and is no error.
func (s *Safe) CheckFor(ctx context.Context, node *config.Config) (*pkcs11.Report, error) {
	cfg, err := config.LoadSafe(s.Path)
	if err != nil {
		return nil, err
	}
	if err := checkCompatibleWithNode(cfg, node); err != nil {
		return nil, err
	}
	c, err := s.newSubprocess(ctx, CheckCommand, "--output", "json")
	if err != nil {
		return nil, err
	}
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) } // so that it destroys its keys
	var out bytes.Buffer
	c.Stdin, c.Stdout, c.Stderr = s.In, &out, s.Err
	if err := exit.FromChild(c.Run()); err != nil {
		return nil, term.WithExit(term.ExitFailure, fmt.Errorf("the safe could not be tested: %w", err))
	}
	var report pkcs11.Report
	return &report, wire.UnmarshalStrict(out.Bytes(), &report)
}

// checkCompatibleWithNode refuses a safe that can't be that of the node, whatever its hardware can do.
func checkCompatibleWithNode(safe, node *config.Config) error {
	if safe.Module.Kind != node.Module.Kind {
		return fmt.Errorf("module.kind is %q for the node and %q for the safe; a cluster has one kind", node.Module.Kind, safe.Module.Kind)
	}
	if safe.Module.Kind != config.TPM {
		return nil
	}
	ours, err := safe.ApprovalKey()
	if err != nil {
		return err
	}
	theirs, err := node.ApprovalKey()
	if err == nil && !ours.Equal(theirs) {
		err = fmt.Errorf("module.approval_key: %s and %s differ; copy the safe's to the node", node.Module.ApprovalKey, safe.Module.ApprovalKey)
	}
	return err
}

// Check is the process that CheckFor starts. A wrong PIN says nothing about the hardware, so it is an error.
func (s *Safe) Check(ctx context.Context) (*pkcs11.Report, error) {
	cfg, err := s.loadConfigAndHarden(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.askOfficerPIN(); err != nil {
		return nil, err
	}
	if cfg.Module.Kind == config.TPM {
		return s.checkTPM(ctx, cfg)
	}
	var officer error
	report, err := modulecheck.Rehearse(ctx, cfg, pkcs11.Rehearsal{Trust: func(pkix []byte) error {
		_, officer = s.AsOfficer(ctx, pkix, giveNothing)
		return officer
	}})
	if errors.Is(officer, hsm.ErrPIN) {
		return nil, officer
	}
	return report, errors.Join(err, ctx.Err())
}

// checkTPM also opens the private approval key, which is a TPM's security officer.
func (s *Safe) checkTPM(ctx context.Context, cfg *config.Config) (*pkcs11.Report, error) {
	public, err := cfg.ApprovalKey()
	if err != nil {
		return nil, err
	}
	approver, err := cfg.Approver(s.pin)
	if err != nil {
		return nil, err
	}
	if !public.Equal(approver.Public()) {
		return nil, fmt.Errorf("module.approval_key: %s is not the public half of the private key beside it", cfg.Module.ApprovalKey)
	}
	return modulecheck.RehearseSafeTPM(ctx, cfg)
}
