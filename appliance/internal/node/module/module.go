// Package module opens the hardware module that a configuration names, a PKCS#11 token or a TPM, and runs it in a confined
// process of its own.
//
// The program strongroom-module consists of this package, so all that it imports runs beside the PIN.
package module

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/hsm"
)

// Open opens the configured module for a command or a ceremony, which waits for slow hardware: see LimitWaits. A
// refused PIN is hsm.ErrPIN, a module that can't keep a promise hsm.ErrUnfit, one that is not there hsm.ErrGone.
func Open(ctx context.Context, c *config.Config, log hclog.Logger) (*hsm.Pool, error) {
	LimitWaits()

	settings := hsm.PoolConfig{Patient: true}
	if c.Module.Kind == config.TPM {
		// A TPM has no sessions to keep alive, and attestation needs all of its room.
		settings.PingEvery = math.MaxInt64
	}

	backend, err := OpenBackend(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("opening the module: %w", err)
	}
	return startPool(ctx, backend, completePoolConfig(settings, c, log))
}

// openForService opens the module of a serving node. It gives up on silent hardware, because other nodes can take over.
func openForService(ctx context.Context, c *config.Config, log hclog.Logger) (*hsm.Pool, error) {
	settings := hsm.PoolConfig{OnHang: func() {
		log.Error("the module's library hangs, so this process has to exit")
		os.Exit(exit.Failure)
	}}

	backend, err := openBackendOfService(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("opening the module: %w", err)
	}
	return startPool(ctx, backend, completePoolConfig(settings, c, log))
}

func completePoolConfig(settings hsm.PoolConfig, c *config.Config, log hclog.Logger) hsm.PoolConfig {
	settings.Sessions, settings.Resident, settings.OnChange = c.Module.Sessions, c.Module.Resident, newStateLogger(log)
	return settings
}

func startPool(ctx context.Context, backend hsm.Backend, settings hsm.PoolConfig) (*hsm.Pool, error) {
	pool := hsm.NewPool(backend, settings)
	if err := pool.Start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the module: %w", err), pool.Close())
	}
	return pool, nil
}

func newStateLogger(log hclog.Logger) func(hsm.State) {
	return func(s hsm.State) {
		if s.Status == hsm.Ready {
			log.Info("the module is ready")
			return
		}
		fields := []any{"status", s.Status, "reason", s.Reason}
		if s.Status == hsm.PINRefused {
			fields = append(fields, "advice", exit.Advice(hsm.ErrPIN))
		}
		log.Error("the module can't be used", fields...)
	}
}

// ErrUsed says that the token belongs to a cluster, or to an init or a join that was interrupted.
var ErrUsed = errors.New("the module holds a cluster's wrapping key already, so it may be a safe or a node: use another one. " +
	"Only if an interrupted init or join left the key there, " +
	"or that cluster is gone for good, initialise the token again, or clear the TPM. " +
	"Clearing also destroys other programs' keys, such as those of encrypted disks")

// CheckUnused refuses a token that holds a wrapping key: ErrUsed.
func CheckUnused(ctx context.Context, pool *hsm.Pool) error {
	checks, err := pool.KeyChecks(ctx)
	switch {
	case errors.Is(err, hsm.ErrNoKey) || err == nil && len(checks) == 0:
		return nil
	case err != nil:
		return fmt.Errorf("looking for keys on the token: %w", err)
	}
	return ErrUsed
}

// SetSoftHSMEnv sets SOFTHSM2_CONF, for C as well: the library reads it when it is loaded, which is once.
func SetSoftHSMEnv(c *config.Config) error {
	if c.Module.SoftHSM2Conf == "" {
		return nil
	}
	if err := os.Setenv("SOFTHSM2_CONF", c.Module.SoftHSM2Conf); err != nil {
		return fmt.Errorf("setting SOFTHSM2_CONF: %w", err)
	}
	return nil
}

// WrappingVersions are the versions of the wrapping key in a module, oldest first.
func WrappingVersions(ctx context.Context, pool *hsm.Pool) ([]uint32, error) {
	checks, err := pool.KeyChecks(ctx)
	versions := []uint32{}
	for _, c := range checks {
		if c.Name == hsm.KeyWrapping {
			versions = append(versions, c.Version)
		}
	}
	slices.Sort(versions)
	return versions, err
}

// IdentityKey returns the key with which a safe or a node signs (PKIX DER). The first call makes it.
func IdentityKey(ctx context.Context, pool *hsm.Pool) ([]byte, error) {
	key, err := pool.CreateNodeKey(ctx, hsm.KeyIdentity)
	if err != nil {
		return nil, err
	}
	return x509.MarshalPKIXPublicKey(key)
}
