package module

import (
	"context"
	"errors"
	"io"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/boot"
)

// Service is the process that holds the PIN. Its fields are the flags of strongroom-module and `strongroom module run`.
type Service struct {
	ConfigPath  string
	IsInherited bool // answer on file descriptor 3, instead of module.socket
}

// Run opens the module, and answers the node. It confines this process for good.
func (s Service) Run(ctx context.Context, stderr io.Writer) error {
	cfg, err := config.Load(s.ConfigPath)
	if err != nil {
		return exit.With(exit.Config, err)
	}

	log := cfg.Logger(stderr).Named("module")
	if err := Harden(); err != nil { // before the PIN is read
		log.Warn("this process could not be hardened", "error", err)
	}
	if warning := cfg.PINWarning(); warning != "" {
		log.Warn(warning)
	}

	if s.IsInherited {
		// The node ends this process by hanging up. A signal to both must not end the module first.
		return serveInherited(context.WithoutCancel(ctx), cfg)
	}

	err = listen(ctx, cfg, log)
	isSealClosed := errors.Is(err, boot.ErrOther) || errors.Is(err, boot.ErrOtherTPM) // no restart opens it
	if errors.Is(err, hsm.ErrPIN) || errors.Is(err, hsm.ErrUnfit) || isSealClosed {
		return exit.With(exit.Config, errors.New(exit.Explain(err, exit.Advice(err))))
	}
	return err
}
