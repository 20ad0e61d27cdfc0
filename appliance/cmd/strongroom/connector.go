package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/config"
)

// connector is a service between other software and the cluster. For the cluster, it is a client like any other.
type connector struct {
	name, short, long string
	example           string // of its configuration
	run               func(ctx context.Context, configPath string, log hclog.Logger) error
}

func newConnect(o *connection) *cobra.Command {
	return noun("connect", "Connect other software: VPNs, SSH and sudo, single sign-on, a SIEM", `
Each connector is a client of the cluster with a key of its own. It runs on any machine that reaches the nodes.`,
		radiusConnector.command(o.terminal), newPAM(o), lemonLDAPConnector.command(o.terminal), siemConnector.command(o.terminal))
}

func (k connector) command(t *terminal) *cobra.Command {
	var path string
	start := fmt.Sprintf("  strongroom connect %s example >%[1]s.toml", k.name)
	c := &cobra.Command{
		Use: k.name, Short: k.short,
		Long: k.long + "\n\nIt runs until SIGTERM or SIGINT, and renews its key every day. Exit code 78: the configuration is wrong. The " +
			"package\nruns it as the service strongroom-connect@" + k.name + ".",
		Example: fmt.Sprintf("%s\n  strongroom connect %s --config %[2]s.toml", start, k.name),
		RunE: func(c *cobra.Command, _ []string) error {
			log := newLogger(&config.Config{Log: config.Defaults().Log}, t.err).Named(k.name)
			if err := harden(); err != nil {
				log.Warn("this process could not be hardened", "error", err)
			}
			return k.run(c.Context(), path, log)
		},
	}
	c.Flags().StringVar(&path, "config", "/etc/strongroom/"+k.name+".toml", "Configuration of the connector (TOML)")
	_ = c.MarkFlagFilename("config", "toml")
	c.AddCommand(t.printing("Print a commented configuration to start from", start, k.example))
	return c
}

// lasting makes the client of a connector, and renews its key until ctx ends.
func (c clientConfig) lasting(ctx context.Context, log hclog.Logger) (*client.Client, error) {
	if c.Credentials == "" {
		return nil, &exitError{exitConfig, errors.New("credentials: is needed, a folder")}
	}
	folder := client.Folder(c.Credentials)
	credentials, err := folder.TLS()
	if err != nil {
		return nil, &exitError{exitConfig, err}
	}
	cluster, err := client.New(client.Config{Nodes: c.Nodes, TLS: credentials})
	if err != nil {
		return nil, &exitError{exitConfig, err}
	}
	go folder.KeepRenewed(ctx, cluster, func(err error) {
		log.Error("the key of this connector is not renewed; it ends seven days after it was made", "error", err)
	})
	return cluster, nil
}
