package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/base/logqueue"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/text"
)

// healthServer answers monitoring in clear on api.metrics_listen, from the first moment on: it needs no key, so it also
// answers while the module is gone. It tells nothing that has to be kept from who can reach it.
type healthServer struct {
	server *http.Server
	mux    atomic.Pointer[http.ServeMux]
}

// maxMonitorConnections is how many connections may be open. Anybody who reaches the port can connect.
const maxMonitorConnections = 64

// startHealthServer starts the server if one is configured.
func startHealthServer(cfg *config.Config, log hclog.Logger) (*healthServer, error) {
	h := &healthServer{}
	h.setStarting()
	if cfg.API.MetricsListen == "" {
		return h, nil
	}
	if err := h.listen(cfg.API.MetricsListen, log); err != nil {
		return nil, fmt.Errorf("listening for monitoring (api.metrics_listen): %w", err)
	}
	return h, nil
}

func (h *healthServer) listen(address string, log hclog.Logger) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	h.server = &http.Server{
		Handler:     http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.mux.Load().ServeHTTP(w, r) }),
		ReadTimeout: 5 * time.Second, WriteTimeout: 10 * time.Second, IdleTimeout: time.Minute,
		MaxHeaderBytes: 8 << 10,
	}
	go func() {
		if err := h.server.Serve(api.LimitListener(listener, maxMonitorConnections)); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the monitoring endpoint has stopped", "error", err)
		}
	}()
	return nil
}

// setStarting answers for a node that isn't up yet.
func (h *healthServer) setStarting() {
	h.setHandlers(http.NotFoundHandler(), func(context.Context) []node.Check {
		return []node.Check{{Name: "module", Err: errors.New("the node is not up yet")}}
	})
}

// setHandlers replaces the metrics and the readiness checks. They are those of the node once it is up.
func (h *healthServer) setHandlers(metrics http.Handler, ready func(context.Context) []node.Check) {
	h.mux.Store(httpserver.NewHealthHandler(metrics, func(ctx context.Context) (checks []httpserver.HealthCheck) {
		for _, c := range ready(ctx) {
			checks = append(checks, httpserver.HealthCheck{Name: c.Name, Err: c.Err, PublicReason: formatPublicReason(c)})
		}
		return checks
	}))
}

// publicReasons finds the fixed phrases and the error codes in the reason why a module or an address can't be used.
// The rest may have labels and paths, and anybody may ask for /readyz.
var publicReasons = text.NewPattern(strings.Join([]string{
	`the test of [\w /-]+ fails`, `it computes wrong \w+`, `it can't open what it has just sealed`,
	`it has closed the session`, `it has not answered`, `its process (has ended|doesn't answer)`,
	`finding the token`, `cleared or replaced`, `(CKR_|CKR 0x|TPM_RC_)\w+`,
	`clients refuse its certificate`, `another member still has its new address`,
	`it has moved, and reaches no majority`, `nodes that have all moved need cluster\.peers`,
}, "|"))

// formatPublicReason returns the second line of /readyz for a check that has failed, or nothing.
func formatPublicReason(c node.Check) string {
	if c.Name == restoreCheck && c.Err != nil {
		return c.Err.Error()
	}
	if floorError, isBelowFloor := errors.AsType[node.FloorError](c.Err); isBelowFloor {
		return floorError.Error()
	}
	if c.Name != "module" && c.Name != "address" || c.Err == nil {
		return ""
	}
	return strings.Join(publicReasons.FindAllString(c.Err.Error(), -1), ": ")
}

func (h *healthServer) close() {
	if h.server != nil {
		_ = h.server.Close()
	}
}

// Health is one node's readiness.
type Health struct {
	Node    string `json:"node"`
	Ready   bool   `json:"ready"`
	Problem string `json:"problem,omitzero"`
	Reason  string `json:"reason,omitzero"` // why the check fails, as far as /readyz tells
}

// LocalHealth asks in clear on the machine itself.
func LocalHealth(ctx context.Context, path string) ([]Health, error) {
	cfg, err := config.Read(path)
	if err != nil {
		return nil, err
	}
	if cfg.API.MetricsListen == "" {
		return nil, errors.New("api.metrics_listen: is needed to check this node's health locally; " +
			"or give --nodes and --credentials")
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+cfg.API.MetricsListen+"/readyz", nil)
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", cfg.API.MetricsListen, err)
	}
	answer, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return []Health{{Node: cfg.Node.ID, Problem: err.Error()}}, nil
	}
	defer answer.Body.Close()
	said, err := io.ReadAll(io.LimitReader(answer.Body, 4096))
	if err != nil {
		return nil, fmt.Errorf("reading the answer of %s: %w", cfg.API.MetricsListen, err)
	}
	n := Health{Node: cfg.Node.ID, Ready: answer.StatusCode == http.StatusOK}
	if !n.Ready {
		n.Problem, n.Reason, _ = strings.Cut(strings.TrimPrefix(strings.TrimSpace(string(said)), "not ready: "), "\n")
	}
	return []Health{n}, nil
}

// newRegistry returns the metrics of the process, to which the API adds the node's.
func newRegistry() *prometheus.Registry {
	droppedLines := prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "strongroom_journal_dropped_lines_total", Help: "Lines of the node's own log that a blocked journal has cost.",
	}, func() float64 { return float64(logqueue.OfProcess().Dropped()) })

	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), droppedLines)
	return registry
}
