package server

import (
	"context"
	"errors"
	"math"
	"net/http"
	"path"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"strongroom.internal/api/internal/health"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// metrics holds the API's Prometheus metrics. The node's status is added at each scrape. Labels are routes, outcomes
// and names of problems: no account and no tenant is ever among them.
type metrics struct {
	requests          *prometheus.CounterVec
	seconds           *prometheus.HistogramVec
	accepted          *prometheus.CounterVec
	routes            map[string]*routeMetrics // by pattern; complete when New returns, read only after
	page              http.Handler
	refusedHandshakes atomic.Uint64 // failed TLS handshakes
}

// routeMetrics holds one route's metrics, so that the hot path needn't look them up by label.
type routeMetrics struct {
	seconds prometheus.Observer
	ok      prometheus.Counter
}

func newMetrics(a *API, rows []operation) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strongroom_api_requests_total", Help: "Requests by route and outcome: ok, an attempt's outcome, or a problem's name.",
		}, []string{"route", "outcome"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "strongroom_api_request_seconds", Help: "Time from the first byte read to the answer written.",
			Buckets: []float64{.0005, .001, .002, .004, .008, .016, .035, .07, .15, .3, .6, 1.2, 2.5, 5, 10},
		}, []string{"route"}),
		accepted: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strongroom_api_proofs_accepted_total", Help: "Proofs that this node has accepted, by method, such as passkey or otp.",
		}, []string{"method"}),
		routes: make(map[string]*routeMetrics),
		page:   promhttp.HandlerFor(a.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 5 * time.Second}),
	}
	for _, o := range slices.Concat(rows, publicOperations) {
		m.routes[o.pattern] = &routeMetrics{m.seconds.WithLabelValues(o.pattern), m.requests.WithLabelValues(o.pattern, "ok")}
	}

	for _, outcome := range []string{wire.Accepted, wire.Wrong, wire.Locked, "unavailable", "unknown", "unknown-client"} {
		m.requests.WithLabelValues(verificationOperations[0].pattern, outcome) // a rate needs the 0 before the first one
	}
	a.registry.MustRegister(m.requests, m.seconds, m.accepted, &nodeCollector{a})
	return m
}

func (m *metrics) observeRequest(e *exchange, took time.Duration) {
	outcome := "ok"
	switch {
	case e.problem != "":
		outcome = e.problem
	case e.outcome != "":
		outcome = e.outcome
	case e.status >= 400:
		outcome = strconv.Itoa(e.status)
	}

	route := e.route()
	r := m.routes[route]
	if r == nil {
		m.requests.WithLabelValues("none", outcome).Inc()
		return
	}

	if e.operation == nil || e.operation.maxWait == 0 { // the time of others is that of what they wait for
		r.seconds.Observe(took.Seconds())
	}
	if outcome == "ok" {
		r.ok.Inc()
		return
	}
	m.requests.WithLabelValues(route, outcome).Inc()
}

// Metrics serves the registry without asking for a certificate, for a listener of its own.
func (a *API) Metrics() http.Handler { return a.metrics.page }

// nodeCollector shows the status of the node at each scrape.
type nodeCollector struct{ a *API }

type nodeMetric struct {
	name, help string
	kind       prometheus.ValueType
	value      float64
}

func (m nodeMetric) withLabels(labels prometheus.Labels) prometheus.Metric {
	return prometheus.MustNewConstMetric(prometheus.NewDesc("strongroom_"+m.name, m.help, nil, labels), m.kind, m.value)
}

const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue

func (c *nodeCollector) statusMetrics(s node.ClusterStatus, o node.Outlook) []nodeMetric {
	m, engine := s.Module, c.a.node.Members.Status()
	left := func(end time.Time) float64 {
		if end.IsZero() {
			return math.Inf(1)
		}
		return end.Sub(c.a.node.Now()).Seconds()
	}

	return []nodeMetric{
		{"certificate_left_seconds", "Time until the certificate of this node expires.", gauge, left(o.CertificateEnds)},
		{"client_key_left_seconds", "Time until the first key of a client expires; negative if it has.", gauge, left(o.KeyEnds)},
		{
			"client_admission_left_seconds", "The same for admissions. Both are +Inf if nothing expires.", gauge,
			left(o.AdmissionEnds),
		},
		{"disk_free_bytes", "Free space on the disk of the data directory.", gauge, float64(engine.FreeBytes)},
		{"disk_size_bytes", "Size of that disk.", gauge, float64(engine.DiskBytes)},
		{"locked_accounts", "Names that refuse attempts, with or without an account. It can be some minutes old.", gauge, float64(o.Locked)},
		{"api_refused_handshakes_total", "TLS handshakes that failed on the port for clients.", counter, float64(c.a.metrics.refusedHandshakes.Load())},
		{"raft_refused_handshakes_total", "TLS handshakes that failed on the port for nodes.", counter, float64(engine.Refused)},
		{"notices_oldest_seconds", "Age of the oldest notice that waits to be delivered.", gauge, max(0, -left(o.OldestNotice))},
		{"api_in_flight_requests", "Requests under way.", gauge, float64(c.a.requestQuota.Taken())},
		{
			"guessed_tenants", "Tenants with so many wrong codes that somebody may be guessing.",
			gauge, float64(c.a.guesses.CountGuessedTenants(time.Now())),
		},
		{"log_streams", "Clients that follow the audit log on this node.", gauge, float64(c.a.logStreamQuota.Taken())},
		{"module_ready", "1 while the node's module can compute codes.", gauge, boolToFloat(m.Status == hsm.Ready)},
		{"module_check_seconds", "How long the last health check of the module took.", gauge, m.Check.Seconds()},
		{"module_sessions", "Open sessions of the module.", gauge, float64(m.SessionsOpen)},
		{"module_sessions_in_use", "Sessions of the module that compute.", gauge, float64(m.SessionsInUse)},
		{"module_waiting", "Requests that wait for a session.", gauge, float64(m.Waiting)},
		{"module_resident_seeds", "Seeds that are loaded in the module now.", gauge, float64(m.Resident)},
		{"module_resident_hits_total", "MACs that found their seed loaded.", counter, float64(m.Hits)},
		{"module_resident_misses_total", "MACs that had to unseal their seed.", counter, float64(m.Misses)},
		{"module_resident_evictions_total", "Seeds that made room for others.", counter, float64(m.Evictions)},
		{"module_recoveries_total", "How often the module came back.", counter, float64(m.Recoveries)},
		{
			"module_borrow_failures_total", "Uses of a key that took the TPM longer, because /dev/tpm0 was busy or forbidden.",
			counter, float64(m.BorrowFailures),
		},
		{"raft_term", "Raft's term as this node knows it.", gauge, float64(s.Term)},
		{"raft_applied_index", "Last command that this node applied.", gauge, float64(s.Applied)},
		{"raft_is_leader", "1 on the leader.", gauge, boolToFloat(s.Leader != "" && s.Leader == s.Node)},
		{"raft_members", "Nodes in the cluster.", gauge, float64(len(s.Members))},
		{"log_entries", "Entries of the audit log on this node.", gauge, float64(s.LogSize)},
		{"log_signed_entries", "Entries of the audit log up to which a checkpoint counts.", gauge, float64(s.LogSigned)},
		{"log_missing_entries", "Entries of the audit log to fetch from other nodes.", gauge, float64(s.LogMissing)},
		{"clock_offset_seconds", "This node's clock against its peers' median.", gauge, s.Clock.Seconds()},
		{"clock_steps_seconds", "Sum of the clock steps that this node has followed; at most 120 either way.", gauge, engine.ClockSteps.Seconds()},
		{"notices_waiting", "Notices that wait to be delivered, of all tenants.", gauge, float64(s.NoticesWaiting)},
		{
			"backup_age_seconds", "Age of the newest backup, for nodes that make backups by themselves: NaN for others, +Inf if there is none.",
			gauge, backupAgeSeconds(s.LastBackup),
		},
		{"backup_scheduled", "1 if this node makes backups by itself.", gauge, boolToFloat(s.LastBackup != nil)},
		{"backup_failed", "1 if the last try to make a backup has failed.", gauge, boolToFloat(s.LastBackup != nil && s.LastBackup.Err != nil)},
		{"notices_lost_total", "Notices that were dropped, because too many waited.", counter, float64(s.NoticesLost)},
	}
}

// Describe sends nothing, so the registry takes whatever Collect sends.
func (c *nodeCollector) Describe(chan<- *prometheus.Desc) {}

func (c *nodeCollector) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // without a quorum, Ready uses all of this time
	defer cancel()
	s, errStatus := c.a.node.Status(ctx)
	o, errOutlook := c.a.node.Outlook()
	troubles, err := c.a.findTroubles(ctx, &s)
	recovery, errRecovery := c.a.health.JudgeRecovery(&s)
	epoch, errEpoch := node.View(c.a.node, machine.State.Epoch)
	if err = errors.Join(errStatus, errOutlook, errRecovery, errEpoch, err); err != nil {
		ch <- prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
		return
	}

	for _, m := range c.statusMetrics(s, o) {
		ch <- m.withLabels(nil)
	}

	ch <- nodeMetric{
		"restore_timestamp_seconds", "When the old nodes were off, according to the last restore; 0 without a restore.",
		gauge, float64(epoch.Gap) / 1000,
	}.withLabels(nil)
	ch <- nodeMetric{"build_info", "Always 1. The labels name the node and its program.", gauge, 1}.
		withLabels(prometheus.Labels{"node": s.Node, "version": s.Version, "goversion": runtime.Version()})
	for _, m := range moduleMetrics(&s) {
		ch <- m
	}

	for _, m := range listOverloadMetrics(c.a.node.Queue.TotalOverload()) {
		ch <- m
	}

	for _, m := range listRecoveryMetrics(recovery) {
		ch <- m
	}

	counts := map[[2]string]float64{}
	for _, t := range troubles {
		counts[[2]string{t.Cause, t.Severity}]++
	}

	for _, cause := range health.Causes() {
		for _, severity := range []string{wire.SeverityCritical, wire.SeverityWarning} {
			ch <- nodeMetric{"troubles", "Troubles that this node reports to `strongroom cluster status`.", gauge, counts[[2]string{cause, severity}]}.
				withLabels(prometheus.Labels{"cause": cause, "severity": severity})
		}
	}

	for _, check := range c.a.node.Ready(ctx) {
		ch <- nodeMetric{"ready", "1 for each check that passes. A node verifies codes only if all do.", gauge, boolToFloat(check.Err == nil)}.
			withLabels(prometheus.Labels{"check": check.Name})
	}
}

// listOverloadMetrics counts what a TPM had no time for. A client's label is its role and its name, without its tenant.
func listOverloadMetrics(all []node.Overload) (metrics []prometheus.Metric) {
	type series struct{ work, client string }
	counts := map[series]float64{{node.SignInWork.String(), ""}: 0} // so that a node without refusals has the metric too
	for _, o := range all {
		client := ""
		if o.Client != "" {
			client = path.Base(path.Dir(o.Client)) + "/" + path.Base(o.Client)
		}
		counts[series{o.Class.String(), client}] += float64(o.Refused)
	}

	for s, count := range counts {
		m := nodeMetric{"module_refusals_total", "Requests and TLS handshakes for which the node's TPM had no time.", counter, count}
		metrics = append(metrics, m.withLabels(prometheus.Labels{"work": s.work, "client": s.client}))
	}
	return metrics
}

func backupAgeSeconds(b *node.LastBackup) float64 {
	switch {
	case b == nil || b.Unknown:
		return math.NaN()
	case b.Made.IsZero():
		return math.Inf(1)
	}
	return time.Since(b.Made).Seconds()
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
