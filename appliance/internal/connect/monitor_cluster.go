package connect

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// maxClockOffset is how far a connector's clock may differ from the nodes' before that is reported.
const maxClockOffset = 10 * time.Second

// checkClockOffset returns an error for a clock that differs too much. The connector still works: the nodes judge codes.
func checkClockOffset(nodesAhead time.Duration) error {
	if nodesAhead.Abs() <= maxClockOffset {
		return nil
	}

	direction := "behind"
	if nodesAhead < 0 {
		direction = "ahead of"
	}
	return fmt.Errorf("this machine's clock is %v %s the nodes'. Repair NTP here, or applications may reject sign-ins",
		nodesAhead.Abs().Round(time.Second), direction)
}

// compareWithCluster lists how this machine's clock and its list of nodes differ from the cluster's. It leaves out what it
// can't find out, because the health check reports the cluster.
func (s *service) compareWithCluster(ctx context.Context) (warnings []error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	if offset, err := s.cluster.ClockOffset(ctx); err == nil && checkClockOffset(offset) != nil {
		warnings = append(warnings, checkClockOffset(offset))
	}
	if stale, _ := FindStaleNodes(ctx, s.cluster, s.config.Nodes); stale != nil {
		warnings = append(warnings, stale)
	}
	return warnings
}

// clusterWatch exports and logs what compareWithCluster finds, while a connector runs.
type clusterWatch struct {
	*service
	staleNodes   atomic.Int64
	isClockWrong bool
}

// startWatchingCluster runs a clusterWatch until ctx ends.
func (s *service) startWatchingCluster(ctx context.Context) {
	w := &clusterWatch{service: s}
	s.collectors = append(s.collectors, w.newCollector())
	go s.repeatTask(ctx, "comparing itself with the cluster", stallLimit, w.update)
}

func (w *clusterWatch) update(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	stale, err := FindStaleNodes(ctx, w.cluster, w.config.Nodes)
	if err != nil {
		return
	}
	if stale == nil {
		w.staleNodes.Store(0)
	} else if count := int64(len(stale.Stale)); w.staleNodes.Swap(count) != count {
		w.log.Warn(stale.Error())
	}

	if offset, err := w.cluster.ClockOffset(ctx); err == nil {
		warning := checkClockOffset(offset)
		if warning != nil && !w.isClockWrong {
			w.log.Warn(warning.Error())
		}
		w.isClockWrong = warning != nil
	}
}

func (w *clusterWatch) newCollector() prometheus.Collector {
	stale := prometheus.NewDesc("strongroom_connector_stale_nodes",
		"Addresses in the connector's list of nodes that no longer lead to one.", nil, w.labels)
	clock := prometheus.NewDesc("strongroom_connector_clock_offset_seconds",
		"This machine's clock against the nodes', to within a second.", nil, w.labels)

	return collectorFunc(func(ch chan<- prometheus.Metric) {
		ch <- prometheus.MustNewConstMetric(stale, prometheus.GaugeValue, float64(w.staleNodes.Load()))
		if offset, err := w.cluster.ClockOffset(context.Background()); err == nil {
			ch <- prometheus.MustNewConstMetric(clock, prometheus.GaugeValue, -offset.Round(time.Second).Seconds())
		}
	})
}
