package connect

import (
	"context"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/httpserver"
)

const (
	// reportInterval is the pause between two reports. The status calls a connector silent after 45 seconds.
	reportInterval = 10 * time.Second
	// lastReportTimeout bounds how much a report delays the connector's end.
	lastReportTimeout = time.Second
	// firstReportDelay keeps a connector that can't listen, and so ends at once, from reporting that it is ready.
	firstReportDelay = 2 * time.Second

	maxReportedProblem = 300 // characters
)

// startReporting tells the cluster whether this connector is ready, until stop is called. A report that fails needs no
// log line: the cluster notices the silence, and one that isn't upgraded yet takes none.
func (s *service) startReporting(ctx context.Context, kind string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.keepReporting(ctx, kind)
	}()

	return func() {
		cancel()
		select {
		case <-ended:
		case <-time.After(lastReportTimeout):
		}
	}
}

func (s *service) keepReporting(ctx context.Context, kind string) {
	var hasFailedBefore, isReportedReady bool
	for pause := firstReportDelay; ; pause = reportInterval {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			if isReportedReady { // a restart then has the whole period of silence
				_ = s.sendReport(context.WithoutCancel(ctx), wire.ConnectorReport{Kind: kind})
			}
			return
		}

		// A single failure isn't reported, because the restart of a node can cause one.
		problem := describeFailedCheck(s.runHealthChecks(ctx))
		if problem == "" || hasFailedBefore {
			err := s.sendReport(ctx, wire.ConnectorReport{Kind: kind, Problem: problem})
			isReportedReady = problem == "" && (err == nil || ctx.Err() != nil)
		}
		hasFailedBefore = problem != ""
	}
}

func (s *service) sendReport(ctx context.Context, report wire.ConnectorReport) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return s.cluster.ReportConnector(ctx, report)
}

// describeFailedCheck returns the first check that has failed, with its cause, or "".
func describeFailedCheck(checks []httpserver.HealthCheck) string {
	for _, c := range checks {
		if c.Err != nil {
			problem := []rune(c.Name + ": " + c.Err.Error())
			return string(problem[:min(len(problem), maxReportedProblem)])
		}
	}
	return ""
}
