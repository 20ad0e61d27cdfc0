package connect

import (
	"strconv"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/appliance/internal/people/directory"
)

// serverWatch reports which servers of the directory work. Metrics name a server by its place in urls.
type serverWatch struct {
	log      hclog.Logger
	up       *prometheus.GaugeVec
	failures *prometheus.CounterVec

	mu     sync.Mutex
	states map[int]serverState // by the server's number
}

// serverState is what the log has last said about a server.
type serverState int

const (
	serverWorks serverState = iota // also before its first answer
	serverIsSlow
	serverFails
)

// useDirectory adds a directory, unless it is nil, to the health check, the metrics and Try. stripDomains are for Trial.Name.
// Call it after createClusterClient.
func (s *service) useDirectory(d *directory.Directory, stripDomains ...string) {
	s.names.StripDomains = stripDomains
	if d != nil {
		s.directory = d
		d.RecallGroupsFrom(s.config.Credentials)
		s.addHealthCheck("directory", d.Ready)
	}
}

// watchServers observes a directory, and adds its metrics to the monitor.
func (m *monitor) watchServers(d *directory.Directory) {
	w := &serverWatch{
		log: m.log, states: map[int]serverState{},
		up: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name:        "strongroom_connector_directory_server_up",
			Help:        "1 if this server in urls answered the last question, and is fast enough for sign-ins.",
			ConstLabels: m.labels,
		}, []string{"server"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strongroom_connector_directory_failures_total", Help: "Questions that this server in urls didn't answer.", ConstLabels: m.labels,
		}, []string{"server"}),
	}
	m.collectors = append(m.collectors, w.up, w.failures)

	warnOfKind := sync.OnceFunc(func() {
		if err := d.CheckDetectedKind(); err != nil {
			m.log.Warn(err.Error())
		}
	})
	d.Observe(func(status directory.ServerStatus) {
		w.record(status)
		if status.Err == nil { // the product is known once a server has answered
			warnOfKind()
		}
	})
}

// record updates the metrics, and logs a change of the server's state.
func (w *serverWatch) record(status directory.ServerStatus) {
	w.mu.Lock()
	defer w.mu.Unlock()
	server := strconv.Itoa(status.Number)
	failures := w.failures.WithLabelValues(server) // a rate needs the 0 before the first one

	state, up := serverWorks, 1.0
	if status.Err != nil {
		state, up = serverFails, 0
		failures.Inc()
	} else if status.Slowness != nil {
		state, up = serverIsSlow, 0
	}
	w.up.WithLabelValues(server).Set(up)
	if state == w.states[status.Number] {
		return
	}

	w.states[status.Number] = state
	switch state {
	case serverWorks:
		w.log.Info("a directory server answers again", "server", status.Address)
	case serverIsSlow:
		w.log.Warn("a directory server is slow; faster ones in urls are asked first",
			"server", status.Address, "error", status.Slowness)
	case serverFails:
		w.log.Warn("a directory server has failed; the others in urls are asked", "server", status.Address, "error", status.Err)
	}
}
