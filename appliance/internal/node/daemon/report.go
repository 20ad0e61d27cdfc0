package daemon

import (
	"context"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/node/nodereport"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// maxReportedTroubles is more than a console has room for.
const maxReportedTroubles = 10

// writeReports keeps the report for the image's supervisor up to date, until ctx ends.
func (n *Node) writeReports(ctx context.Context, handler *api.API) {
	for tick := time.Tick(nodereport.Interval); ; {
		end := n.node.WatchTask("writing the console's report", stallLimit)
		err := n.writeReport(ctx, handler)
		end()
		if err != nil && ctx.Err() == nil {
			n.log.Warn("the console won't show this node's state", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

func (n *Node) writeReport(ctx context.Context, handler *api.API) (err error) {
	report := nodereport.Report{Role: n.Engine.Status().State, Failing: map[string]string{}}
	checking, cancel := context.WithTimeout(ctx, httpserver.ReadyTimeout)
	defer cancel()
	for _, check := range n.node.Ready(checking) {
		if check.Err != nil {
			report.Failing[check.Name] = check.Err.Error()
		}
	}
	// After the check of the quorum, so that a ready node doesn't report an approval that was cancelled while it was away.
	if report.Approved, err = node.View(n.node, machine.State.ApprovedImage); err != nil {
		return err
	}
	handler.SetMachineFaults(nodereport.ReadFaults())
	looking, cancel := context.WithTimeout(ctx, httpserver.ReadyTimeout)
	defer cancel()
	troubles, err := handler.Troubles(looking)
	if err != nil {
		report.Troubles = []string{"Looking for troubles: " + err.Error()}
	}
	if err := n.relayRecoveryKey(ctx, &report); err != nil {
		report.Troubles = append(report.Troubles, "Reporting the recovery key: "+err.Error())
	}
	if last := n.node.LastBackup.Load(); last != nil && last.Err != nil {
		report.Troubles = append(report.Troubles, "backups: "+last.Err.Error())
	}
	for _, trouble := range troubles[:min(len(troubles), maxReportedTroubles)] {
		if trouble.Cause != "machine-fault" { // the console shows those already
			report.Troubles = append(report.Troubles, trouble.Text)
		}
	}
	return report.Write()
}
