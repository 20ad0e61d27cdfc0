package server

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/internal/health"
	"strongroom.internal/api/quota"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/memo"
	"strongroom.internal/cluster/node"
)

// Config is the configuration of an API. Node and TrustDomain are required.
type Config struct {
	Node        *node.Node
	TrustDomain string               // of the SPIFFE IDs; callers of another one are strangers
	Log         hclog.Logger         // nil: none
	Registry    *prometheus.Registry // to which the API's metrics are added; nil: one of its own, with the process's
	MaxInFlight int                  // limit on concurrent requests, of which one tenant may use half; 0: 1024
	MaxWrong    int                  // a tenant's wrong codes before answers to guesses are delayed; 0: 100
	ApprovalKey string               // of a node with a TPM, as a line of an SSH public key file
	Image       string               // the version of the appliance's image that the node has booted; empty: none
	// Diagnose returns the node's configuration and its own log, without secrets and names of accounts. It can be nil.
	Diagnose func() wire.Diagnostics
}

// API is the handler of every route. It is safe for concurrent use.
type API struct {
	node           *node.Node
	trustDomain    string
	approvalKey    string
	image          string
	diagnose       func() wire.Diagnostics
	specifications Specifications
	log            hclog.Logger
	logsRequests   bool // log every request
	registry       *prometheus.Registry
	metrics        *metrics
	health         *health.Monitor
	mux            *http.ServeMux
	publicInFlight atomic.Int64
	logStreamQuota quota.Quota     // streams of the log
	backupQuota    quota.Quota     // backups that are being made
	activityTurn   chan struct{}   // holds a value while a request counts entries of the log
	heartbeat      time.Duration   // of streams
	writeTimeout   time.Duration   // for a client that doesn't read its stream
	shutdown       context.Context // ends streams, which would hold up the server's end
	beginShutdown  context.CancelFunc
	caughtUp       atomic.Bool // the state has been up to date once since the node started

	bodyQuota       quota.Quota // requests whose body is on its way
	anonymousQuota  quota.Quota // requests of routes that need no certificate
	longPollQuota   quota.Quota // requests that wait for something to happen
	subscriberQuota quota.Quota // long polls for each account, and streams of notices for each tenant
	requestQuota    quota.Quota // all other requests
	delayQuota      quota.Quota // answers to suspected guesses that are being delayed
	guesses         attempt.GuessCounter
	auditorLimit    auditorRateLimit
	exportLimit     auditorRateLimit // separate from auditorLimit, so that exports can't block a renewal
	readiness       readinessCache
	identityCache   memo.Memo[identityLookup] // by certificate
	lastWarnings    memo.Memo[time.Time]      // see isWarningDue
}

// New makes the handler. It does no I/O.
func New(c Config, specifications Specifications) (*API, error) {
	if c.Node == nil || c.TrustDomain == "" || min(c.MaxInFlight, c.MaxWrong) < 0 {
		return nil, errors.New("making the API: it needs a node, a trust domain, and limits that are not negative")
	}

	a := &API{
		node: c.Node, trustDomain: c.TrustDomain, approvalKey: c.ApprovalKey, image: c.Image, diagnose: c.Diagnose, log: c.Log, registry: c.Registry, mux: http.NewServeMux(),
		heartbeat: streamHeartbeat, writeTimeout: streamWriteTimeout, specifications: specifications,
		bodyQuota:       quota.Quota{Max: maxReceiving},
		anonymousQuota:  quota.Quota{Max: maxAnonymousRequests},
		longPollQuota:   quota.Quota{Max: maxLongPolls},
		subscriberQuota: quota.Quota{Max: 2 * maxLongPolls, MaxPerParty: maxSubscribers},
		requestQuota:    quota.Quota{Max: cmp.Or(c.MaxInFlight, maxInFlight)},
		delayQuota:      quota.Quota{Max: maxPaused},
		logStreamQuota:  quota.Quota{Max: maxLogStreams},
		backupQuota:     quota.Quota{Max: maxBackups},
		activityTurn:    make(chan struct{}, 1),
		guesses:         attempt.GuessCounter{Limit: float64(cmp.Or(c.MaxWrong, maxWrong))},
	}

	a.health = health.NewMonitor(c.Node, a.isWellFormedIdentity)
	if a.log == nil {
		a.log = hclog.NewNullLogger()
	}
	a.logsRequests = a.log.IsDebug()
	if a.registry == nil {
		a.registry = prometheus.NewRegistry()
		a.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}

	a.shutdown, a.beginShutdown = context.WithCancel(context.Background())
	rows := allOperations()
	a.metrics = newMetrics(a, rows)
	for i := range rows {
		a.mux.Handle(rows[i].pattern, a.operationHandler(&rows[i], (*API).guardAndServe))
	}
	a.mux.HandleFunc("/v1/log/{tree}/tile", a.serveNotFound)
	a.mux.HandleFunc("/", a.serveUnknownRoute)
	return a, nil
}

// Close ends the streams, which would otherwise last as long as their readers.
func (a *API) Close() { a.beginShutdown() }
