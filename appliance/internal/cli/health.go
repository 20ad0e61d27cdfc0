package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/daemon"
)

const notReadyAdvice = "not every node is ready\n  See \"A node is not ready\" in troubleshooting.md. " +
	"On the node, `journalctl -u strongroom -u strongroom-module` has the reason, or the console of an image"

func newHealthCommand(o *connection) *cobra.Command {
	var path string
	c := &cobra.Command{
		Use:   "health",
		Short: "Check whether nodes can verify codes now",
		Long: `On a node, or with --config, it asks only that node, on api.metrics_listen, which needs no
certificate. Elsewhere, it asks each of --nodes. Exit code 3: a node is not ready.

strongroom cluster status shows the other nodes and the connectors too.`,
		Example: "  strongroom health --config /etc/strongroom/strongroom.toml",
	}
	c.Flags().StringVar(&path, "config", "", nodeConfigHelp)
	c.RunE = func(c *cobra.Command, _ []string) error {
		ctx, cancel := context.WithTimeout(c.Context(), o.timeout)
		defer cancel()
		var all []daemon.Health
		var err error
		if path = o.chooseNodeConfig(path); path != "" {
			all, err = daemon.LocalHealth(ctx, path)
		} else {
			all, err = o.checkNodesHealth(ctx)
		}
		if err != nil {
			return err
		}
		if err := o.Print(all); err != nil {
			return err
		}
		if slices.ContainsFunc(all, func(n daemon.Health) bool { return !n.Ready }) {
			return term.WithExit(term.ExitNoQuorum, errors.New(notReadyAdvice))
		}
		return nil
	}
	return o.addConnectionFlags(c)
}

func (o *connection) checkNodesHealth(ctx context.Context) ([]daemon.Health, error) {
	in, err := o.newInspector()
	if err != nil {
		return nil, err
	}
	defer in.close()
	all := make([]daemon.Health, len(in.nodes))
	for i, address := range in.nodes {
		all[i].Node = address
		lacks, err := in.fetchFailedChecks(ctx, address)
		if err != nil {
			all[i].Problem = err.Error()
			continue
		}
		all[i].Ready, all[i].Problem = len(lacks) == 0, formatFailedChecks(lacks)
	}
	return all, nil
}
