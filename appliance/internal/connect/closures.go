package connect

import (
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/appliance/internal/people/access"
)

// fetchClosures names the connector's applications that the tenant's rules and policy close to everybody.
func (a accessSettings) fetchClosures(ctx context.Context) ([]access.Closure, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	list, err := a.gate.FetchRules(ctx)
	if err != nil {
		return nil, err
	}
	policy, err := a.gate.FetchPolicy(ctx)
	if err != nil {
		return nil, err
	}
	return access.ListClosures(list, policy, a.applications), nil
}

// closureWatch exports and logs closures while a connector runs, because the policy changes without a restart.
type closureWatch struct {
	*service
	gauge    *prometheus.GaugeVec
	reported []access.Closure
}

// startWatchingClosures runs a closureWatch until ctx ends.
func (s *service) startWatchingClosures(ctx context.Context) {
	w := &closureWatch{service: s, gauge: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "strongroom_connector_application_closed", ConstLabels: s.labels,
		Help: "1 if the policy or the access rules let nobody sign in to this application.",
	}, []string{"application"})}
	s.collectors = append(s.collectors, w.gauge)

	go s.repeatTask(ctx, "reading the access rules", stallLimit, w.updateGauge)
}

func (w *closureWatch) updateGauge(ctx context.Context) {
	closures, err := w.access.fetchClosures(ctx)
	if err != nil {
		return // the health check reports the cluster
	}

	isClosed := map[string]float64{}
	for _, closure := range closures {
		isClosed[closure.Application] = 1
		if !slices.Contains(w.reported, closure) {
			w.log.Error(closure.Error())
		}
	}
	for _, application := range w.access.applications {
		w.gauge.WithLabelValues(application.Name).Set(isClosed[application.Name])
	}
	w.reported = closures
}
