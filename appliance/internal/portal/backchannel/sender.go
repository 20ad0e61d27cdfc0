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

const (
	pollInterval = time.Second

	// An application that comes back gets its logouts within the sum of these two.
	requestTimeout = 6 * time.Second
	retryPause     = 2 * time.Second

	// tokenReuse is how long one token is offered to an unreachable application. Otherwise, each try would cost a
	// signature and a log entry. It leaves the token 30 seconds for a clock that is ahead.
	tokenReuse = 90 * time.Second
)

// Sender delivers the logouts of a provider's clients. Each client has a worker of its own, so that a dead one delays
// no other.
type Sender struct {
	provider *oidc.Provider
	cluster  *client.Client
	log      hclog.Logger
	web      *http.Transport // which follows no redirect
	requests *prometheus.CounterVec

	signing sync.Mutex // logouts take only one place in the queue of the TPM or HSM, and leave the rest to sign-ins
}

// NewSender returns a Sender that does nothing until Start.
func NewSender(provider *oidc.Provider, cluster *client.Client, log hclog.Logger) *Sender {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strongroom_portal_logouts_total", Help: "Back-channel logout requests, by client and outcome.",
	}, []string{"client", "outcome"})

	web := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeaders}
	return &Sender{provider: provider, cluster: cluster, log: log, web: web, requests: requests}
}

// Metrics counts the requests to applications.
func (s *Sender) Metrics() prometheus.Collector { return s.requests }

// Start delivers logouts in the background until stop is called. It asks nobody if no client takes logouts.
func (s *Sender) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup

	workers := map[string]chan []wire.Logout{}
	for _, application := range s.provider.Clients {
		if application.HasBackChannelLogout() {
			batches := make(chan []wire.Logout)
			workers[application.ID] = batches
			running.Go(func() { s.serveApplication(ctx, application, batches) })
		}
	}
	if len(workers) > 0 {
		running.Go(func() { s.pollCluster(ctx, workers) })
	}

	return func() {
		cancel()
		running.Wait()
	}
}

// pollCluster hands the due logouts to the workers that are idle. The others get theirs with a later poll.
func (s *Sender) pollCluster(ctx context.Context, workers map[string]chan []wire.Logout) {
	warnings := warner{log: s.log}

	for pauseUnlessDone(ctx, pollInterval) {
		list, err := s.cluster.ListLogouts(ctx)
		if err != nil {
			warnings.warnSparingly(ctx,
				"no application gets logouts until the cluster answers and all its nodes are upgraded", err)
			continue
		}

		batches := map[string][]wire.Logout{}
		for _, logout := range list.Logouts {
			batches[logout.Client] = append(batches[logout.Client], logout)
		}
		for id, batch := range batches {
			select {
			case workers[id] <- batch:
			default:
			}
		}
	}
}

// serveApplication is the worker of one client.
func (s *Sender) serveApplication(ctx context.Context, application *oidc.Client, batches <-chan []wire.Logout) {
	for _, result := range []outcome{accepted, rejected, unreachable} {
		s.requests.WithLabelValues(application.ID, string(result)) // a rate needs the 0 before the first one
	}
	warnings := &warner{log: s.log.With("client", application.ID)}

	for {
		select {
		case <-ctx.Done():
			return
		case batch := <-batches:
			for _, logout := range batch {
				if err := s.deliverLogout(ctx, logout, warnings); err != nil {
					warnings.warnSparingly(ctx, "a logout has to wait", err)
					break
				}
			}
		}
	}
}

// deliverLogout takes a logout, sends its token, and reports the answer. Without an answer, the cluster lists it again.
func (s *Sender) deliverLogout(ctx context.Context, logout wire.Logout, warnings *warner) error {
	token, err := s.issueToken(ctx, logout)
	if err != nil || token == "" {
		return err
	}

	application := s.provider.FindClient(logout.Client)
	for signedAt := time.Now(); time.Since(signedAt) < tokenReuse; {
		result, err := s.postToken(ctx, application, token)
		s.requests.WithLabelValues(application.ID, string(result)).Inc()
		if err != nil {
			warnings.warnSparingly(ctx, `an application doesn't take a logout. See "Back-channel logout" in sso.md`, err)
		} else {
			s.log.Info("logout delivered", "client", logout.Client, "sid", logout.SID)
		}

		if result != unreachable {
			report := wire.LogoutReport{Logout: logout.ID, Client: logout.Client, Accepted: result == accepted}
			_, err := s.cluster.ReportLogout(ctx, report)
			return err
		}
		if !pauseUnlessDone(ctx, retryPause) {
			break
		}
	}
	return ctx.Err()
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
