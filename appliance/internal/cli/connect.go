package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/module"
	"strongroom.internal/appliance/internal/term"
)

func newConnect(o *connection) *cobra.Command {
	return noun("connect", "Connect other software: VPNs, SSH and sudo, single sign-on, a SIEM", `
Each connector is a client of the cluster with a key of its own. It runs on any machine that reaches the nodes.`,
		newConnector(o.Terminal, connect.RADIUS), newPAM(o), newConnector(o.Terminal, connect.LemonLDAP), newConnector(o.Terminal, connect.SIEM))
}

func newConnector(t *term.Terminal, k connect.Connector) *cobra.Command {
	var path string
	start := fmt.Sprintf("  strongroom connect %s example >%[1]s.toml", k.Name)
	c := &cobra.Command{
		Use: k.Name, Short: k.Short,
		Long: k.Long + "\n\nIt runs until SIGTERM or SIGINT, and renews its key every day. Exit code 78: the configuration is wrong. The " +
			"package\nruns it as the service strongroom-connect@" + k.Name + ".",
		Example: fmt.Sprintf("%s\n  strongroom connect %s --config %[2]s.toml", start, k.Name),
		RunE: func(c *cobra.Command, _ []string) error {
			defaults := config.Defaults()
			log := defaults.Logger(t.Err).Named(k.Name)
			if err := module.Harden(); err != nil {
				log.Warn("this process could not be hardened", "error", err)
			}
			return k.Run(c.Context(), path, log)
		},
	}
	c.Flags().StringVar(&path, "config", "/etc/strongroom/"+k.Name+".toml", "Configuration of the connector (TOML)")
	_ = c.MarkFlagFilename("config", "toml")
	c.AddCommand(newExample(t, "Print a commented configuration to start from", start, k.Example))
	return c
}
