package connect

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/appliance/internal/people/directory"
)

// directoryProbeInterval is how often a connector asks each server. Otherwise, nobody would notice that a spare one has failed.
const directoryProbeInterval = 30 * time.Second

// serverWatch reports which servers of the directory work. Metrics name a server by its place in urls.
type serverWatch struct {
	log      hclog.Logger
	up       *prometheus.GaugeVec
	failures *prometheus.CounterVec

	mu        sync.Mutex
	isFailing map[int]bool
}

// useDirectory adds a directory, unless it is nil, to the health check, the metrics and Try. stripDomains are for Trial.Name.
// Call it after createClusterClient.
func (s *service) useDirectory(d *directory.Directory, stripDomains ...string) {
	if d != nil {
		s.directory, s.stripDomains = d, stripDomains
		d.RecallGroupsFrom(s.config.Credentials)
		s.addHealthCheck("directory", d.Ready)
		s.addAdvisoryProbe(func(context.Context) []error { return d.WarnOfUnsetKind() })
	}
}

// watchServers observes a directory, and adds its metrics to the monitor.
func (m *monitor) watchServers(d *directory.Directory) {
	w := &serverWatch{
		log: m.log, isFailing: map[int]bool{},
		up: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "strongroom_connector_directory_server_up", Help: "1 if this server in urls answered the last question.", ConstLabels: m.labels,
		}, []string{"server"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strongroom_connector_directory_failures_total", Help: "Questions that this server in urls didn't answer.", ConstLabels: m.labels,
		}, []string{"server"}),
	}
	m.collectors = append(m.collectors, w.up, w.failures)

	warnOfKind := sync.OnceFunc(func() {
		for _, warning := range d.WarnOfUnsetKind() {
			m.log.Warn(warning.Error())
		}
	})
	d.Observe(func(status directory.ServerStatus) {
		w.record(status)
		if status.Err == nil { // the product is known once a server has answered
			warnOfKind()
		}
	})
}

func (w *serverWatch) record(status directory.ServerStatus) {
	w.mu.Lock()
	defer w.mu.Unlock()
	server, wasFailing := strconv.Itoa(status.Number), w.isFailing[status.Number]
	w.isFailing[status.Number] = status.Err != nil
	failures := w.failures.WithLabelValues(server) // a rate needs the 0 before the first one
	if status.Err == nil {
		w.up.WithLabelValues(server).Set(1)
		if wasFailing {
			w.log.Info("a directory server answers again", "server", status.Address)
		}
		return
	}
	w.up.WithLabelValues(server).Set(0)
	failures.Inc()
	if !wasFailing {
		w.log.Warn("a directory server has failed; the others in urls are asked", "server", status.Address, "error", status.Err)
	}
}

// keepProbing asks each server until ctx ends.
func keepProbing(ctx context.Context, d *directory.Directory) {
	for {
		d.ProbeServers(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(directoryProbeInterval):
		}
	}
}
