package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/cluster/engine"
)

// clockTimeout is how long the command waits for a running node. The nodes hear each other every second.
const clockTimeout = 15 * time.Second

func newClockCommand(t *term.Terminal) *cobra.Command {
	return withNodeConfig(t, &cobra.Command{
		Use:   "clock",
		Short: "Confirm this node's clock when the nodes no longer trust their time",
		Long: `The nodes stop answering when they can't tell whether their clocks are right: after all clocks were stepped by more than two
minutes, after all nodes were off for more than 18 days, or when they start at a time before the log's last entry. With wrong
clocks, they would accept codes for the wrong time.

Compare the clock of one node with a clock that you trust, and run this command there. All nodes whose clocks agree with it
resume without a restart. The command fails if this node still doesn't trust its clock after 15 seconds.`,
		Example: "  strongroom clock --config n1.toml",
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		shown := time.Now()
		if !t.Yes {
			question := "It is " + shown.UTC().Format("Monday, 2 January 2006, 15:04:05 UTC") + ". Compare this with another clock"
			if answer, err := t.Choose(question, "right", "wrong"); err != nil || answer == "wrong" {
				return nil, errors.Join(err, errors.New(
					"nothing was done; correct the clock of this machine, and the node resumes by itself"))
			}
		}
		now, dir := shown.Add(time.Since(shown)), filepath.Join(cfg.Node.DataDir, datadir.ClusterDir)
		if err := errors.Join(engine.ConfirmClock(dir, now), datadir.HandOver(cfg)); err != nil {
			return nil, fmt.Errorf("passing the clock's confirmation to the node: %w", err)
		}
		if unlock, err := datadir.Lock(cfg.Node.DataDir); err == nil {
			unlock()
			t.Say("the node isn't running; it will trust its clock if it starts within 10 minutes")
			return nil, nil
		}
		t.Say("waiting for the node")
		ctx, cancel := context.WithTimeout(ctx, clockTimeout)
		defer cancel()
		changed, err := engine.AwaitClock(ctx, dir, now)
		switch {
		case err != nil:
			return nil, err
		case changed:
			t.Say("the node trusts its clock now, and so do the nodes whose clocks agree with it")
		default:
			t.Say("nothing has changed on this node: it trusted its clock already. " +
				"`strongroom cluster status` shows the others")
		}
		return nil, nil
	})
}
