package daemon

import (
	"context"
	"time"
)

// warningPollEvery is how often the node looks at the warning that the module's process has last reported.
const warningPollEvery = time.Second

// logModuleWarnings logs the module's warning and each change of it, until ctx ends.
func (n *Node) logModuleWarnings(ctx context.Context) {
	tick := time.NewTicker(warningPollEvery)
	defer tick.Stop()
	for logged := ""; ; {
		switch warning := n.pool.Info().Warning; warning {
		case logged:
		case "":
			n.log.Info("the warning about the module has ended")
			logged = ""
		default:
			n.log.Warn("the module has a known weakness", "reason", warning)
			logged = warning
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
