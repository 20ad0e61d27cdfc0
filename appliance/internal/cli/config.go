package cli

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/modulecheck"
)

// addConfigFlag adds --config to a command of a node.
func addConfigFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "config", datadir.DefaultConfig, "Configuration of the node (TOML)")
	_ = c.MarkFlagFilename("config", "toml")
}

// withNodeConfig makes a command that works with the configuration of a node, and so with its PINs. It prints the answer if
// there is one.
func withNodeConfig(
	t *term.Terminal, c *cobra.Command, work func(context.Context, *config.Config) (answer any, err error),
) *cobra.Command {
	var path string
	addConfigFlag(c, &path)
	c.RunE = func(c *cobra.Command, _ []string) error {
		t.Warn(config.Warnings(path)...)
		cfg, err := config.Load(path)
		if err != nil {
			return err
		}
		if err := module.Harden(); err != nil {
			t.Say("this process could not be hardened: %v", err)
		}
		if withoutModule, _ := c.Flags().GetBool("without-module"); !withoutModule { // false for a command without that flag
			if err := t.ConfirmPIN(cfg.PINWarning()); err != nil {
				return err
			}
		}
		if err := errors.Join(datadir.CheckLinks(cfg.Node.DataDir), datadir.CheckLinks(datadir.TokenDir(cfg.Module.SoftHSM2Conf))); err != nil {
			return err
		}
		answer, err := work(c.Context(), cfg)
		if err = errors.Join(err, datadir.HandOver(cfg)); err != nil || answer == nil {
			return err
		}
		return t.Print(answer)
	}
	return c
}

func newConfigCommand(t *term.Terminal) *cobra.Command {
	return newCommandGroup("config", "Check a node's configuration, or print an example", "",
		newConfigCheckCommand(t),
		newExampleCommand(t, "Print a commented configuration with every key", "  strongroom config example >n1.toml",
			config.Example))
}

func newConfigCheckCommand(t *term.Terminal) *cobra.Command {
	var withoutModule bool
	c := withNodeConfig(t, &cobra.Command{
		Use:   "check",
		Short: "Check the configuration, the files that it names, and the TPM or HSM",
		Long: `Run it as the service user, or as root if the module has its own user. It logs in to the module, so a
wrong PIN counts towards its lockout. The module isn't changed.

If a TPM holds no cluster keys yet, it also tests whether the TPM can run a node and rotate its keys. For that, it
stores keys and NV indexes in the TPM, and removes them.`,
		Example: "  strongroom config check --config n1.toml",
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		_, err := datadir.ServingIdentity(cfg)
		if errors.Is(err, datadir.ErrNoIdentity) {
			err = nil
		}
		storeErr := backups.CheckStore(ctx, &cfg.Backup)
		if errors.Is(storeErr, backups.ErrFolderStalled) { // a node starts and serves without its backups
			t.Warn(storeErr.Error())
			storeErr = nil
			cfg.Backup.To = "" // otherwise, CheckService would hang there
		}

		err = errors.Join(err, checkListeners(cfg), storeErr)
		if withoutModule {
			if warning := cfg.PINWarning(); warning != "" {
				t.Warn(warning)
			}
			return nil, err
		}
		if err := errors.Join(err, cfg.CheckService()); err != nil {
			return nil, err
		}
		report, err := modulecheck.Check(ctx, cfg, t.Say)
		if err != nil {
			return nil, fmt.Errorf("testing the module: %w", err)
		}
		if report.Warning != "" {
			t.Warn(report.Warning)
		}

		return struct {
			Config  string `json:"config"`
			Node    string `json:"node"`
			Module  string `json:"module"`
			OK      bool   `json:"ok"` // a node starts
			Warning string `json:"module_warning,omitzero"`
		}{cfg.Path(), cfg.Node.ID, report.Module, true, report.Warning}, nil
	})
	c.Flags().BoolVar(&withoutModule, "without-module", false, "Skip the TPM or HSM, try no PIN, and print only problems")
	return c
}

// checkListeners finds addresses that aren't those of this machine. It leaves the ports alone, because the node may be running.
func checkListeners(cfg *config.Config) (problems error) {
	for _, x := range [][2]string{
		{"cluster.listen", cfg.Cluster.Listen},
		{"api.listen", cfg.API.Listen},
		{"api.metrics_listen", cfg.API.MetricsListen},
		{"audit.public_listen", cfg.Audit.PublicListen},
	} {
		if host, _, _ := net.SplitHostPort(x[1]); host != "" {
			l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
			if err != nil {
				problems = errors.Join(problems, fmt.Errorf("%s: %q must be an address of this machine: %w", x[0], host, err))
				continue
			}
			_ = l.Close()
		}
	}
	return problems
}

// newExampleCommand returns a command that prints an example configuration.
func newExampleCommand(t *term.Terminal, short, example, text string) *cobra.Command {
	return &cobra.Command{
		Use:     "example",
		Short:   short,
		Example: example,
		RunE:    func(*cobra.Command, []string) error { return writeFileAnswer(t, fileAnswer{text: []byte(text)}) },
	}
}
