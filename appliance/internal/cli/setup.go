package cli

import (
	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/datadir"
	"strongroom.internal/appliance/internal/setup"
	"strongroom.internal/appliance/internal/term"
)

func newSetupCommand(t *term.Terminal) *cobra.Command {
	var lab bool
	backup := config.Defaults().Backup
	c := &cobra.Command{
		Use:   "setup",
		Short: "Set up this machine as a node, step by step",
		Long: `Finds the token or the TPM, tests it, and writes ` + datadir.DefaultConfig + `. Then it creates a cluster, or asks to
join one, and starts the services. Run it as root. A script can give the answers on stdin, one in each line.

On a terminal, it also asks where backups go. A script says that with --backup; without it, the node makes none.

If it stops, run it again: it keeps the configuration, and continues.

With --lab, it asks nothing. It creates a cluster of one node with tokens in software, and makes an operator, a front-end and an
account. Only this machine reaches it. Don't use it for real accounts.`,
		Example: "  strongroom setup\n  strongroom setup --lab\n" +
			"  strongroom setup --backup s3://backups/main --backup-key-file s3-key",
		RunE: func(c *cobra.Command, _ []string) error { return setup.Run(c.Context(), t, lab, backup) },
	}
	c.Flags().BoolVar(&lab, "lab", false, "Make a cluster to try things out, without hardware and without questions")
	c.Flags().StringVar(&backup.To, "backup", "", "Place for daily backups: /var/backups/strongroom, s3://BUCKET/PREFIX, or none")
	c.Flags().StringVar(&backup.Endpoint, "backup-endpoint", backup.Endpoint, "Address of the S3 service")
	c.Flags().StringVar(&backup.Region, "backup-region", "", "Region of the bucket (default: ask the service)")
	c.Flags().StringVar(&backup.KeyFile, "backup-key-file", "", "File of mode 600 with ACCESS-KEY-ID:SECRET-ACCESS-KEY; the node gets a copy")
	c.MarkFlagsMutuallyExclusive("lab", "backup")
	return c
}
