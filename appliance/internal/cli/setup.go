package cli

import (
	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/datadir"
	"strongroom.internal/appliance/internal/setup"
	"strongroom.internal/appliance/internal/term"
)

func newSetup(t *term.Terminal) *cobra.Command {
	var lab bool
	c := &cobra.Command{
		Use:   "setup",
		Short: "Set up this machine as a node, step by step",
		Long: `Finds the token or the TPM, tests it, and writes ` + datadir.DefaultConfig + `. Then it creates a cluster, or asks to
join one, and starts the services. Run it as root. A script can give the answers on stdin, one in each line.

If it stops, run it again: it keeps the configuration, and continues.

With --lab, it asks nothing. It creates a cluster of one node with tokens in software, and makes an operator, a front-end and an
account. Only this machine reaches it. Don't use it for real accounts.`,
		Example: "  strongroom setup\n  strongroom setup --lab",
		RunE:    func(c *cobra.Command, _ []string) error { return setup.Run(c.Context(), t, lab) },
	}
	c.Flags().BoolVar(&lab, "lab", false, "Make a cluster to try things out, without hardware and without questions")
	return c
}
