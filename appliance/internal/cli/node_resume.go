package cli

import (
	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/fence"
)

const overrideHelp = "Restore even while most old nodes run; they stop, and their changes are lost. Valid for one day"

func newNodeResumeCommand(t *term.Terminal) *cobra.Command {
	o := &fence.Resume{Terminal: t}
	c := &cobra.Command{
		Use:   "resume ADDRESS...",
		Short: "Resume nodes that a restore has stopped",
		Long: `Do this only if the restore was a mistake. Switch the restored nodes off first: all that they have done is lost.

Give the cluster address of each stopped node, as HOST:PORT. The command needs no credentials, so you can run it on one
of the nodes. The first time, it writes resume.txt. The required number of operators read and sign it:

  ssh-keygen -Y sign -n strongroom-act-v1 -f ~/.config/strongroom/alice/operator <resume.txt >alice.sig

Then run it again, with each signature as --approval. The nodes start automatically.`,
		Example: `  strongroom node resume n2.example:7301 n3.example:7301
  strongroom node resume n2.example:7301 n3.example:7301 --approval alice.sig --approval bob.sig`,
		RunE: func(c *cobra.Command, args []string) error {
			o.Addresses = args
			return o.Run(c.Context())
		},
	}
	c.Flags().StringArrayVar(&o.Approvals, "approval", nil, "File with the signature of an operator; can be repeated")
	return c
}
