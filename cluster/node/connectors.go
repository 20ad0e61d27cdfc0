package node

import (
	"context"

	"strongroom.internal/cluster/machine"
)

// ReportConnector records whether a connector is ready. That writes no log entry, and needs nothing of the module.
func (n *Node) ReportConnector(ctx context.Context, report *machine.ConnectorReport) error {
	state := n.newestState()
	isKnown, err := state.AtLeast(machine.LevelConnectors)
	if err != nil {
		return err
	}
	if !isKnown {
		return ErrLevel
	}

	isNews, err := report.IsNews(state, n.Time())
	if err != nil || !isNews {
		return err
	}
	return n.commitReport(ctx, machine.ReportCommand{Connector: report})
}
