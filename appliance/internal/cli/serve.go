package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/daemon"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func newServeCommand(t *term.Terminal, version string) *cobra.Command {
	var path string
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run this node",
		Long: `Runs this node until SIGTERM or SIGINT. Then it transfers leadership, finishes the requests that are
in flight, and exits.

On SIGUSR1, it first waits until all other nodes are ready, and none of them is about to stop. So you can restart all nodes
at once with systemctl reload strongroom, and they take turns.

The TPM or HSM driver runs in a separate process. Unless module.socket is set, this command starts it: strongroom-module from
the same folder, or else strongroom module run.

The node starts without its module, and waits for it. Meanwhile only api.metrics_listen answers, with /livez and
/readyz.

A node that a restore has replaced serves no requests. It keeps its data, and waits for strongroom node resume.

Under systemd, use Type=notify, Restart=always and RestartPreventExitStatus=78. WatchdogSec= works too. Exit code 78:
the configuration, the PIN, the module or the release is wrong, and a restart can't help; a wrong PIN that is tried
again locks the token. Exit code 70: the node must not continue, because its disk failed, or because its state was damaged or rolled
back. The log says which.`,
		Example: "  strongroom serve --config n1.toml",
		RunE: func(c *cobra.Command, _ []string) error {
			t.QueueMessages()
			t.Warn(config.Warnings(path)...)
			cfg, err := config.Load(path)
			if err == nil {
				err = datadir.CheckNotRoot(cfg.Node.DataDir)
			}
			if err != nil {
				return term.WithExit(term.ExitConfig, err)
			}
			log := cfg.Logger(t.Err)
			if err := module.Harden(); err != nil {
				log.Warn("this process could not be hardened", "error", err)
			}
			err = daemon.Serve(c.Context(), cfg, log, version)
			if errors.Is(err, hsm.ErrPIN) || errors.Is(err, hsm.ErrUnfit) || errors.Is(err, datadir.ErrNoIdentity) || errors.Is(err, machine.ErrOldProgram) {
				err = term.WithExit(term.ExitConfig, errors.New(term.Explain(err)))
			}
			_, isDamaged := errors.AsType[*durable.DamagedError](err)
			if isDamaged || errors.Is(err, node.ErrRolledBack) || errors.Is(err, engine.ErrSetBack) {
				err = term.WithExit(term.ExitFatal, err)
			}
			return err
		},
	}
	addConfigFlag(c, &path)
	return c
}
