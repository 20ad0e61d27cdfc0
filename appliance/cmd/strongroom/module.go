package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/hsm/process"
)

// openModule opens the configured module and the pool over it. A refused PIN is hsm.ErrPIN, a module that can't keep a
// promise hsm.ErrUnfit, one that is not there hsm.ErrGone.
func openModule(ctx context.Context, c *config.Config, log hclog.Logger) (*hsm.Pool, error) {
	backend, err := openBackend(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("opening the module: %w", err)
	}
	pool := hsm.NewPool(backend, hsm.PoolConfig{
		Sessions: c.Module.Sessions, Resident: c.Module.Resident, OnChange: logChange(log),
		OnHang: func() {
			log.Error("the library of the module hangs, and only the end of this process helps")
			os.Exit(exitFailure)
		},
	})
	if err := pool.Start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the module: %w", err), pool.Close())
	}
	return pool, nil
}

func newModule(t *terminal) *cobra.Command {
	var path string
	check := &cobra.Command{
		Use:   "check",
		Short: "Show what the module can and can't do, and how fast it is",
		Long: `Do this before you found a cluster, and before you buy many modules. It tries everything that Strongroom needs,
with temporary keys, and leaves nothing on the token. It logs in, so a wrong PIN costs one of the tries. The
configuration can be that of a safe too: only the table [module] counts.

Speeds are per second, with one session and with as many as a node uses. They load the module for a second. A TPM is
tested, and not measured.`,
		Example: "  strongroom module check --config n1.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := config.LoadSafe(path)
			if err != nil {
				return err
			}
			if err := harden(); err != nil {
				t.say("this process could not be hardened: %v", err)
			}
			report, err := checkModule(c.Context(), cfg)
			if err == nil && cfg.Module.Kind == config.PKCS11 {
				report.Speeds, err = pkcs11.Measure(c.Context(), pkcs11Config(cfg))
			}
			if report != nil {
				err = errors.Join(t.print(report), err)
			}
			return err
		},
	}
	configFlag(check, &path)
	return noun("module", "Test the hardware module, or run it in a process of its own", "", check, newSealPIN(t),
		newRunModule(t))
}

func logChange(log hclog.Logger) func(hsm.State) {
	return func(s hsm.State) {
		if s.Status == hsm.Ready {
			log.Info("the module is ready")
			return
		}
		fields := []any{"status", s.Status, "reason", s.Reason}
		if strings.Contains(s.Reason, hsm.ErrPIN.Error()) {
			fields = append(fields, "advice", advise(hsm.ErrPIN))
		}
		log.Error("the module can't be used", fields...)
	}
}

// errModuleUsed: the token belongs to a cluster, or to a founding or joining that was interrupted.
var errModuleUsed = errors.New("the module holds a cluster's wrapping key already; if an interrupted init or join left " +
	"it there, and no node uses it, initialise the token again, or clear the TPM")

// moduleUnused refuses a token that holds a wrapping key: errModuleUsed.
func moduleUnused(ctx context.Context, pool *hsm.Pool) error {
	checks, err := pool.KeyChecks(ctx)
	switch {
	case errors.Is(err, hsm.ErrNoKey) || err == nil && len(checks) == 0:
		return nil
	case err != nil:
		return fmt.Errorf("looking for keys on the token: %w", err)
	}
	return errModuleUsed
}

// setSoftHSM sets SOFTHSM2_CONF, for C as well: the library reads it when it is loaded, which is once.
func setSoftHSM(c *config.Config) error {
	if c.Module.SoftHSM2Conf == "" {
		return nil
	}
	if err := os.Setenv("SOFTHSM2_CONF", c.Module.SoftHSM2Conf); err != nil {
		return fmt.Errorf("setting SOFTHSM2_CONF: %w", err)
	}
	return nil
}

// Waiting for a module that is not there.
const (
	firstRetry = time.Second
	lastRetry  = 10 * time.Second
)

// awaitModule opens the module in its process, and waits while it is not there: a node whose module comes back late
// must not need anybody's hand. A refused PIN is final at once: trying again would lock it.
func awaitModule(
	ctx context.Context, c *config.Config, log hclog.Logger, waiting func(error),
) (*process.Client, error) {
	start := startModule(c)
	if c.Module.Socket != "" {
		start = func(ctx context.Context) (io.ReadWriteCloser, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "unix", c.Module.Socket)
			if err != nil && c.Module.Socket == moduleSocket {
				err = fmt.Errorf("%w; see `systemctl status strongroom-module`, and start that service", err)
			}
			return conn, err
		}
	}
	for wait := firstRetry; ; wait = min(2*wait, lastRetry) {
		module, err := process.Open(ctx, process.Config{Start: start, OnChange: logChange(log)})
		if err == nil || !errors.Is(err, hsm.ErrGone) || ctx.Err() != nil {
			return module, err
		}
		waiting(err)
		log.Warn("the module is not there; will try again", "in", wait, "error", err)
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(wait):
		}
	}
}

// credentials are the node's certificate, with its key in the module, and the cluster's root.
func (p *parts) credentials() (func() (*tls.Certificate, error), *x509.Certificate, error) {
	chain, authority, err := p.id.certificates()
	if err != nil {
		return nil, nil, err
	}
	p.chain.Store(&chain)
	return func() (*tls.Certificate, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		signer, err := p.pool.Signer(ctx, hsm.KeyIdentity)
		if err != nil {
			return nil, fmt.Errorf("finding the identity key: %w", err)
		}
		return &tls.Certificate{Certificate: *p.chain.Load(), PrivateKey: signer}, nil
	}, authority, nil
}

// keepChain replaces the node's certificate, for all connections from now on.
func (p *parts) keepChain(chain []byte) error {
	id, err := readIdentity(p.config.Node.DataDir) // KeepLevel has changed it since the start
	if err != nil {
		return err
	}
	id.Chain = chain
	if err := id.write(p.config.Node.DataDir); err != nil {
		return err
	}
	next, _, err := id.certificates()
	if err == nil {
		p.id.Chain = chain
		p.chain.Store(&next)
	}
	return err
}
