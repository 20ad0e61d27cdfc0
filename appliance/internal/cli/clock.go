package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/datadir"
	"strongroom.internal/appliance/internal/term"
	"strongroom.internal/cluster"
)

func newClock(t *term.Terminal) *cobra.Command {
	return onNode(t, &cobra.Command{
		Use:   "clock",
		Short: "Say that the clock of this node is right",
		Long: `When all nodes were off for more than two days, or when the clock was set back, nobody can tell from the log whether the
clocks are right. Codes of another day would be accepted if they are wrong. So the nodes don't answer until somebody has
compared the clock of one of them with a clock that they trust, and runs this command there.`,
		Example: "  strongroom clock --config n1.toml",
	}, func(_ context.Context, cfg *config.Config) (any, error) {
		now := time.Now()
		if !t.Yes {
			question := "It is " + now.UTC().Format("Monday, 2 January 2006, 15:04:05 UTC") + ". Compare this with another clock"
			if answer, err := t.Choose(question, "right", "wrong"); err != nil || answer == "wrong" {
				return nil, errors.Join(err, errors.New("nothing was done; correct the clock, and start the node again"))
			}
		}
		if err := cluster.ConfirmClock(filepath.Join(cfg.Node.DataDir, datadir.ClusterDir), now); err != nil {
			return nil, fmt.Errorf("telling the node: %w", err)
		}
		t.Say("the node believes its clock now")
		return nil, nil
	})
}
