package module

import (
	"context"
	"fmt"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/hsm/tpm"
)

// OpenBackend opens the configured module for a command.
func OpenBackend(ctx context.Context, c *config.Config) (hsm.Backend, error) {
	return openBackend(ctx, c, false)
}

// openBackendOfService opens the module of a serving node. Only that borrows a TPM's direct device, because nobody would
// unload the key of a command that was killed.
func openBackendOfService(ctx context.Context, c *config.Config) (hsm.Backend, error) {
	return openBackend(ctx, c, !c.Module.NeverBorrow)
}

func openBackend(ctx context.Context, c *config.Config, borrows bool) (hsm.Backend, error) {
	if c.Module.Kind == config.TPM {
		t, err := TPMConfig(c)
		if err != nil {
			return nil, err
		}
		t.Borrows = borrows
		return tpm.Open(ctx, t)
	}
	if err := SetSoftHSMEnv(c); err != nil {
		return nil, err
	}
	return pkcs11.Open(ctx, PKCS11Config(c))
}

// PKCS11Config names the token of a configuration.
func PKCS11Config(c *config.Config) pkcs11.Config {
	return pkcs11.Config{
		Module: c.Module.Path, InitArgs: c.Module.InitArgs,
		TokenLabel: c.Module.TokenLabel, TokenSerial: c.Module.Serial, PIN: c.PIN,
	}
}

// TPMConfig names the TPM of a configuration.
func TPMConfig(c *config.Config) (tpm.Config, error) {
	approval, err := c.ApprovalKey()
	if err != nil {
		return tpm.Config{}, fmt.Errorf("module.approval_key: %w", err)
	}
	t := tpm.Config{Path: c.Module.Path, Approval: approval, OwnerPassword: c.OwnerPassword}
	if c.Module.PINFile != "" {
		t.PIN = c.PIN
	}
	return t, nil
}

// TrustTransportKey is the security officer's act. On a token, the secret is the officer's PIN. For a TPM it is the passphrase
// of the approval key.
func TrustTransportKey(ctx context.Context, c *config.Config, secret *hsm.Secret, pkix []byte) error {
	LimitWaits()

	if c.Module.Kind == config.TPM {
		t, err := TPMConfig(c)
		if err != nil {
			return err
		}
		approver, err := c.Approver(secret)
		if err != nil {
			return err
		}
		return tpm.TrustTransportKey(ctx, t, approver, pkix)
	}
	if err := SetSoftHSMEnv(c); err != nil {
		return err
	}
	officer := PKCS11Config(c)
	officer.PIN = func() (*hsm.Secret, error) { return secret, nil }
	return pkcs11.TrustTransportKey(ctx, officer, pkix)
}
