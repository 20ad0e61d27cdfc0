package connect

import (
	"context"
	"errors"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/base/term"
)

// monitor has the metrics and the health checks of a connector. They name no account, no tenant and no address.
type monitor struct {
	log      hclog.Logger
	labels   prometheus.Labels
	requests *prometheus.CounterVec
	refusals *refusalCounter
	tasks    taskWatch
	// These two are complete before the connector serves.
	probes     []healthProbe
	collectors []prometheus.Collector

	mu        sync.Mutex
	checkedAt time.Time
	checks    []httpserver.HealthCheck
	failing   string // the first check that failed then
}

type healthProbe struct {
	name string
	run  func(context.Context) error
}

// The outcomes of a request.
const (
	outcomeDone    = "done"    // it got a decision, yes or no
	outcomeFailed  = "failed"  // it got none, and the fault is not the sender's
	outcomeInvalid = "invalid" // it is malformed, or its sender may not ask
)

// One question to the cluster decides these two checks.
const checkKey, checkCluster = "key", "cluster"

const (
	// maxReadinessAge bounds how old an answer of /readyz may be. Anybody who reaches the port may ask, and each probe costs the cluster.
	maxReadinessAge = time.Second
	// probeTimeout leaves time for a second node or directory server if the first one hangs.
	probeTimeout = 4 * time.Second
)

func newMonitor(connector string, log hclog.Logger) *monitor {
	m := &monitor{log: log, labels: prometheus.Labels{"connector": connector}}
	m.requests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strongroom_connector_requests_total", Help: "Requests, or events for a SIEM, by outcome.", ConstLabels: m.labels,
	}, []string{"outcome"})
	m.refusals = newRefusalCounter(m.labels, log)
	for _, outcome := range []string{outcomeDone, outcomeFailed, outcomeInvalid} {
		m.countRequests(outcome, 0) // a rate needs the 0 before the first one
	}
	return m
}

// addHealthCheck adds a check. The connector is ready while all pass.
func (m *monitor) addHealthCheck(name string, ask func(context.Context) error) {
	m.probes = append(m.probes, healthProbe{name, ask})
}

func (m *monitor) countRequests(outcome string, n int) {
	m.requests.WithLabelValues(outcome).Add(float64(n))
}

// withRequestCounting counts the requests of a connector that speaks HTTP, by their status.
func (m *monitor) withRequestCounting(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := &statusWriter{ResponseWriter: w}
		h.ServeHTTP(answer, r)
		switch {
		case answer.status >= 500, answer.status == http.StatusFailedDependency:
			m.countRequests(outcomeFailed, 1)
		case answer.status >= 400:
			m.countRequests(outcomeInvalid, 1)
		default:
			m.countRequests(outcomeDone, 1)
		}
	})
}

type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// runHealthChecks runs all probes at once, unless they have just run. The answer is for everybody who waits, so it doesn't end with ctx.
func (m *monitor) runHealthChecks(ctx context.Context) []httpserver.HealthCheck {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.checkedAt) < maxReadinessAge {
		return m.checks
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	checks := make([]httpserver.HealthCheck, 1+len(m.probes))
	checks[0].Name = checkKey
	var all sync.WaitGroup
	for i, p := range m.probes {
		all.Go(func() {
			err := p.run(ctx)
			if errors.Is(err, client.ErrOverloaded) { // every other connector has the same busy TPMs
				err = nil
			}
			if problem, is := errors.AsType[*client.Problem](err); is && p.name == checkCluster && problem.Status == http.StatusForbidden {
				checks[0].Err, err = err, nil
			}
			checks[1+i] = httpserver.HealthCheck{Name: p.name, Err: err}
		})
	}
	all.Wait()
	if !slices.ContainsFunc(m.probes, func(p healthProbe) bool { return p.name == checkCluster }) {
		checks = checks[1:] // it has no key
	}
	m.checks, m.checkedAt = checks, time.Now()
	m.logReadinessChange()
	return checks
}

// logReadinessChange says why the connector isn't ready. /readyz doesn't, because anybody may ask it.
func (m *monitor) logReadinessChange() {
	before := m.failing
	for _, c := range m.checks {
		if c.Err != nil {
			if m.failing = c.Name; c.Name != before {
				m.log.Error("not ready", "check", c.Name, "error", term.Explain(c.Err))
			}
			return
		}
	}
	if m.failing = ""; before != "" {
		m.log.Info("ready again")
	}
}

// serveMonitoring answers /metrics, /livez and /readyz until stop is called. That includes the time in which the connector shuts down.
func (m *monitor) serveMonitoring(address string, credentials client.Folder) (stop func(), err error) {
	socket, err := listenTCP(address)
	if err != nil {
		return nil, err
	}
	server := httpserver.Server{
		Handler: httpserver.NewHealthHandler(m.newMetricsHandler(credentials), m.runHealthChecks),
		Limits:  httpserver.MonitoringLimits(), OnRefusal: m.refusals.newRecorder(metricsListener),
	}
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(ctx, socket); err != nil {
			m.log.Error("the monitoring endpoint has stopped", "error", err)
		}
	})
	return func() { cancel(); serving.Wait() }, nil
}

// newMetricsHandler returns the page for Prometheus.
func (m *monitor) newMetricsHandler(credentials client.Folder) http.Handler {
	ready := prometheus.NewDesc("strongroom_connector_ready", "1 for each check that passes.", []string{"check"}, m.labels)
	age := prometheus.NewDesc("strongroom_connector_key_age_seconds", "Time since the key was renewed; +Inf if it is gone.", nil, m.labels)
	registry := prometheus.NewRegistry()
	registry.MustRegister(m.collectors...)
	registry.MustRegister(m.requests, m.refusals.counter, m.newTaskCollector(), collectorFunc(func(ch chan<- prometheus.Metric) {
		for _, c := range m.runHealthChecks(context.Background()) {
			ch <- prometheus.MustNewConstMetric(ready, prometheus.GaugeValue, oneIf(c.Err == nil), c.Name)
		}
		if credentials == "" {
			return
		}
		seconds := math.Inf(1)
		if key, err := os.Stat(filepath.Join(string(credentials), client.KeyFile)); err == nil {
			seconds = time.Since(key.ModTime()).Seconds()
		}
		ch <- prometheus.MustNewConstMetric(age, prometheus.GaugeValue, seconds)
	}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4})
}

// collectorFunc is a prometheus.Collector that describes nothing, so that registering it runs no probe.
type collectorFunc func(chan<- prometheus.Metric)

func (collectorFunc) Describe(chan<- *prometheus.Desc) {}

func (f collectorFunc) Collect(ch chan<- prometheus.Metric) { f(ch) }
