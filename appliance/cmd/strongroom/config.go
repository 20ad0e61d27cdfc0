package main

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
)

// nodeConfig is where the services look for the configuration.
const nodeConfig = "/etc/strongroom/strongroom.toml"

// configFlag adds --config to a command of a node.
func configFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "config", nodeConfig, "Configuration of the node (TOML)")
	_ = c.MarkFlagFilename("config", "toml")
}

// onNode makes a command that works with the configuration of a node, and so with its PINs. It prints the answer if
// there is one.
func onNode(
	t *terminal, c *cobra.Command, work func(context.Context, *config.Config) (answer any, err error),
) *cobra.Command {
	var path string
	configFlag(c, &path)
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := config.Load(path)
		if err != nil {
			return err
		}
		if err := harden(); err != nil {
			t.say("this process could not be hardened: %v", err)
		}
		if err := errors.Join(checkLinks(cfg.Node.DataDir), checkLinks(tokenDir(cfg.Module.SoftHSM2Conf))); err != nil {
			return err
		}
		answer, err := work(c.Context(), cfg)
		if err = errors.Join(err, handOver(cfg)); err != nil || answer == nil {
			return err
		}
		return t.print(answer)
	}
	return c
}

func newConfig(t *terminal) *cobra.Command {
	return noun("config", "Check the configuration of a node, or print one to start from", "",
		newConfigCheck(t),
		t.printing("Print a commented configuration with every key", "  strongroom config example >n1.toml",
			config.Example))
}

func newConfigCheck(t *terminal) *cobra.Command {
	var withoutModule bool
	c := onNode(t, &cobra.Command{
		Use:   "check",
		Short: "Check the configuration, the files that it names, and the module",
		Long: `Run it as the user of the service, or as root if the module has a user of its own. It logs in to the module, so a
wrong PIN costs one of the tries. The module is left as it is.`,
		Example: "  strongroom config check --config n1.toml",
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		_, err := servable(cfg)
		if errors.Is(err, errNoIdentity) {
			err = nil
		}
		err = errors.Join(err, checkListeners(cfg), checkStore(&cfg.Backup))
		if withoutModule {
			return nil, err
		}
		if err := errors.Join(err, cfg.CheckService()); err != nil {
			return nil, err
		}
		report, err := checkModule(ctx, cfg)
		if err != nil {
			return nil, fmt.Errorf("testing the module: %w", err)
		}
		return struct {
			Config string `json:"config"`
			Node   string `json:"node"`
			Module string `json:"module"`
			OK     bool   `json:"ok"`
		}{cfg.Path(), cfg.Node.ID, report.Module, true}, nil
	})
	c.Flags().BoolVar(&withoutModule, "without-module", false, "Leave out the module and its PIN, and print only problems")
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

// printing is a command that prints a text to start from.
func (t *terminal) printing(short, example, text string) *cobra.Command {
	return &cobra.Command{
		Use:     "example",
		Short:   short,
		Example: example,
		RunE:    func(*cobra.Command, []string) error { return t.keep(newFile{text: []byte(text)}) },
	}
}

// howToStart says how the node of a configuration is started.
func howToStart(cfg *config.Config) string {
	if cfg.Module.Socket == moduleSocket {
		return "`strongroom setup` starts the services of the node"
	}
	return "start the node with `strongroom serve --config " + cfg.Path() + "`"
}
