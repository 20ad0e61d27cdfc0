// Package backchannel delivers logout tokens to applications: OpenID Connect Back-Channel Logout 1.0.
//
// It stores nothing. The cluster decides which sessions have ended, and keeps each logout until a portal reports the
// application's answer. So any portal can continue the work of one that has stopped.
package backchannel

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/oidc"
)

const pollInterval = time.Second

// Sender delivers the logouts of a provider's clients. Each client has a worker of its own, so that a dead one delays
// no other.
type Sender struct {
	provider *oidc.Provider
	cluster  *client.Client
	log      hclog.Logger
	web      *http.Transport // which follows no redirect
	requests *prometheus.CounterVec
	waits    *prometheus.GaugeVec

	signing sync.Mutex // logouts take only one place in the queue of the TPM or HSM, and leave the rest to sign-ins
}

// NewSender returns a Sender that does nothing until Start.
func NewSender(provider *oidc.Provider, cluster *client.Client, log hclog.Logger) *Sender {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strongroom_portal_logouts_total", Help: "Back-channel logout requests, by client and outcome.",
	}, []string{"client", "outcome"})
	waits := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "strongroom_portal_logout_wait_seconds",
		Help: "Age of the oldest back-channel logout that the client hasn't accepted; 0: there is none.",
	}, []string{"client"})

	web := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeaders}
	return &Sender{provider: provider, cluster: cluster, log: log, web: web, requests: requests, waits: waits}
}

// Metrics count the requests to applications, and say how long their logouts have waited.
func (s *Sender) Metrics() []prometheus.Collector { return []prometheus.Collector{s.requests, s.waits} }

// Start delivers logouts in the background until stop is called. It asks nobody if no client takes logouts.
func (s *Sender) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup

	workers := map[string]*worker{}
	for _, application := range s.provider.Clients {
		if !application.HasBackChannelLogout() {
			continue
		}
		for _, result := range []outcome{accepted, rejected, unreachable} {
			s.requests.WithLabelValues(application.ID, string(result)) // a rate needs the 0 before the first one
		}

		worker := newWorker(s, s.log.With("client", application.ID))
		workers[application.ID] = worker
		running.Go(func() { worker.run(ctx) })
	}
	if len(workers) > 0 {
		running.Go(func() { s.pollCluster(ctx, workers) })
	}

	return func() {
		cancel()
		running.Wait()
	}
}

// pollCluster keeps the workers' lists and the metric of waits up to date.
func (s *Sender) pollCluster(ctx context.Context, workers map[string]*worker) {
	warnings := warner{log: s.log}

	for pauseUnlessDone(ctx, pollInterval) {
		list, err := s.cluster.ListLogouts(ctx)
		if err != nil {
			warnings.warnSparingly(ctx, "no application gets logouts until the cluster answers", err)
			continue
		}

		due := map[string][]wire.Logout{}
		for _, logout := range list.Logouts {
			due[logout.Client] = append(due[logout.Client], logout)
		}
		for id, worker := range workers {
			worker.replaceList(due[id])
			s.recordWait(id, list.Queues)
		}
	}
}

// recordWait sets a client's metric.
func (s *Sender) recordWait(clientID string, queues []wire.LogoutQueue) {
	var seconds int64
	for _, queue := range queues {
		if queue.Client == clientID {
			seconds = queue.WaitSeconds
		}
	}
	s.waits.WithLabelValues(clientID).Set(float64(seconds))
}

// sendToken makes one request, and reports the application's answer. Without a report, the cluster lists the logout
// again.
func (s *Sender) sendToken(ctx context.Context, logout wire.Logout, token string) (outcome, error) {
	result, failure := s.postToken(ctx, s.provider.FindClient(logout.Client), token)
	s.requests.WithLabelValues(logout.Client, string(result)).Inc()
	if result == unreachable {
		return result, failure
	}
	if result == accepted {
		s.log.Info("logout delivered", "client", logout.Client, "sid", logout.SID)
	}

	report := wire.LogoutReport{Logout: logout.ID, Client: logout.Client, Accepted: result == accepted}
	if _, err := s.cluster.ReportLogout(ctx, report); err != nil {
		return result, errors.Join(failure, fmt.Errorf("reporting its answer to the cluster: %w", err))
	}
	return result, failure
}

// issueToken has the cluster log a logout token, and then signs it. It returns "" if another portal has the logout.
func (s *Sender) issueToken(ctx context.Context, logout wire.Logout) (string, error) {
	s.signing.Lock()
	defer s.signing.Unlock()

	release, hasRoom := s.provider.Keys.Reserve()
	defer release()
	if !hasRoom {
		return "", errors.New("the TPM or HSM that signs tokens is busy or unavailable")
	}

	draft, err := s.provider.DraftLogoutToken(logout, time.Now())
	if err != nil {
		return "", err
	}
	answer, err := s.cluster.IssueLogoutToken(ctx, draft.Request)
	if err != nil {
		return "", fmt.Errorf("logging its token: %w", err)
	}
	if answer.Outcome != wire.Done {
		return "", nil
	}
	return draft.Sign()
}

// pauseUnlessDone waits, and returns false if ctx ends first.
func pauseUnlessDone(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(pause):
		return true
	}
}

// warner logs at most one warning a minute, and none while the portal stops.
type warner struct {
	log      hclog.Logger
	warnedAt time.Time
}

func (w *warner) warnSparingly(ctx context.Context, message string, err error) {
	if ctx.Err() == nil && time.Since(w.warnedAt) >= time.Minute {
		w.warnedAt = time.Now()
		w.log.Warn(message, "error", err)
	}
}
