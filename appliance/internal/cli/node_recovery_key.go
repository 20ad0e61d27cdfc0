package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/recoverykey"
	"strongroom.internal/appliance/internal/node/safe"
)

func newNodeRecoveryKeyCommand(t *term.Terminal) *cobra.Command {
	s := &safe.Safe{Terminal: t}
	c := &cobra.Command{
		Use:   "recovery-key NODE CODE --safe FOLDER",
		Short: "Print the recovery key that unlocks a node on the disk image",
		Long: `A change of Secure Boot's keys or revocations locks the disk of a node on the image. Type recover at its console, which
then shows NODE and CODE. This command needs the safe and all its secrets, and no cluster.

The key and the machine's console together give root on that node. So find out first why Secure Boot has changed, and
replace the node if others have seen its key. See "Unlock a node" in image-recovery.md.`,
		Example: "  strongroom node recovery-key rack1-abcd CODE --safe /media/stick/safe",
		RunE: func(c *cobra.Command, args []string) (err error) {
			code, err := recoverykey.ParseCode(args[0], args[1])
			if err != nil {
				return usageError(c, err)
			}

			defer func() { err = errors.Join(err, s.Close()) }()
			if err := s.Open(c.Context()); err != nil {
				return err
			}
			key, err := s.FindRecoveryKey(c.Context(), code)
			if err != nil {
				return err
			}
			defer key.Destroy()

			t.Say("type this key only at the console of node %s, and keep no copy. If others see it, replace the node", args[0])
			return t.Print(struct {
				RecoveryKey string `json:"recovery_key"`
			}{string(key.Grouped().Reveal())})
		},
	}
	addSafeFlag(c, &s.Path)
	return c
}

// provideRecoveryKeys ends the creation or the restore of a cluster. Whatever happens here, the cluster runs.
func (o *connection) provideRecoveryKeys(ctx context.Context, s *safe.Safe) {
	provide := func() error {
		cluster, _, err := o.connect()
		if err != nil {
			return err
		}
		defer cluster.Close()

		seen, err := cluster.GetCluster(ctx)
		if err != nil {
			return err
		}
		if err := s.Open(ctx); err != nil {
			return err
		}
		return s.ProvideRecoveryKeys(ctx, cluster, seen)
	}

	if err := provide(); err != nil {
		o.Warn(fmt.Sprintf("nodes on the image get their recovery keys only in the next ceremony: %v", err))
	}
}
