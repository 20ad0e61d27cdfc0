package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// A leader can't tell by itself whether it or a receiver is at fault. So when notices are late, it tries to connect to
// their webhook, and tells the other nodes if that fails. They then try too. If one of them gets through, the engine hands
// leadership to it. A probe is only a TCP connection, and needs nothing of the module.

const (
	// noticeLateAfter is how long a notice waits before the leader probes its webhook.
	noticeLateAfter = 2 * time.Second
	// webhookProbeTimeout plus reconcileEvery stays below the time in which the engine acts on another node's success.
	// Otherwise, a receiver that has just come back would look like the leader's fault.
	webhookProbeTimeout = 1500 * time.Millisecond
	// relaxedProbeInterval is for a webhook that has no backlog, or that this node reaches.
	relaxedProbeInterval = 5 * time.Second
	// probesToCount is how many probes in a row must agree.
	probesToCount = 2
)

// webhookProbes is what a node has found out about webhooks.
type webhookProbes struct {
	results map[webhookKey]probeStreak // of probeWebhooks's goroutine alone
	report  atomic.Pointer[engine.Fitness]
}

// probeStreak counts the probes of a webhook that had the same outcome.
type probeStreak struct {
	err   error // of the last one
	count int
	at    time.Time
}

func (s probeStreak) add(err error, now time.Time) probeStreak {
	if (err == nil) != (s.err == nil) {
		s.count = 0
	}
	return probeStreak{err: err, count: s.count + 1, at: now}
}

func (s probeStreak) isDue(hasBacklog bool, now time.Time) bool {
	isUrgent := s.count < probesToCount || hasBacklog && s.err != nil
	return isUrgent || now.Sub(s.at) >= relaxedProbeInterval
}

func (k webhookKey) String() string { return k.tenant + "/" + k.to.String() }

func parseWebhookKey(name string) webhookKey {
	tenant, destination, _ := strings.Cut(name, "/")
	return webhookKey{tenant, machine.ParseDestination(destination)}
}

// Fitness describes this node's module and webhooks, for engine.Config.
func (n *Node) Fitness() (f engine.Fitness) {
	if report := n.probes.report.Load(); report != nil {
		f = *report
	}

	module := n.Pool.State()
	f.Module = engine.Latency{Usual: module.Command, Worst: max(module.Command, module.Check)}
	return f
}

// probeWebhooks probes the webhooks that are in doubt, and publishes the results for Fitness.
func (n *Node) probeWebhooks(ctx context.Context) error {
	oldest, err := View(n, readOldestNotices)
	if err != nil {
		return err
	}
	status, now := n.Members.Status(), n.Now()
	if status.Leader != n.NodeID { // the leader does this when it starts deliveries
		n.delivery.forgetFailuresExcept(oldest)
	}
	hasBacklog := func(k webhookKey) bool { return !oldest[k].IsZero() && now.Sub(oldest[k]) >= noticeLateAfter }

	results := map[webhookKey]probeStreak{}
	for _, k := range listBlockedWebhooks(status) {
		results[k] = n.probes.results[k]
	}
	for k := range oldest {
		if status.Leader == n.NodeID && hasBacklog(k) {
			results[k] = n.probes.results[k]
		}
	}

	n.runDueProbes(ctx, results, hasBacklog)
	n.probes.results = results
	n.probes.report.Store(summariseProbes(results, hasBacklog))
	return nil
}

// readOldestNotices returns the time of the oldest notice that waits for each webhook.
func readOldestNotices(s machine.State) (map[webhookKey]time.Time, error) {
	oldest := map[webhookKey]time.Time{}
	err := s.Pending(func(tenant string, to machine.Destination, first machine.Numbered) bool {
		oldest[webhookKey{tenant, to}] = Moment(first.Notice.Time)
		return false
	})
	return oldest, err
}

// listBlockedWebhooks returns those that any member can't deliver to, including this node.
func listBlockedWebhooks(status engine.Status) (blocked []webhookKey) {
	for _, m := range status.Members {
		if m.Fitness == nil {
			continue
		}
		for _, b := range m.Fitness.Blocked {
			blocked = append(blocked, parseWebhookKey(b.Name))
		}
	}
	return blocked
}

// runDueProbes updates the results. It deletes those of webhooks that don't exist.
func (n *Node) runDueProbes(ctx context.Context, results map[webhookKey]probeStreak, hasBacklog func(webhookKey) bool) {
	var probing sync.WaitGroup
	var mu sync.Mutex // guards results
	places := make(chan struct{}, maxPromptPosts)

	for k, streak := range maps.Clone(results) {
		probing.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			webhook, exists, _ := n.Webhook(k.tenant, k.to) // other tasks report a state that can't be read
			if exists && streak.isDue(hasBacklog(k), time.Now()) {
				streak = streak.add(n.probeWebhook(ctx, k, webhook), time.Now())
			}

			mu.Lock()
			defer mu.Unlock()
			results[k] = streak
			if !exists {
				delete(results, k)
			}
		})
	}
	probing.Wait()
}

// probeWebhook returns an error if this node's module has failed at a notice that still waits, or if it can't connect.
func (n *Node) probeWebhook(ctx context.Context, k webhookKey, webhook machine.Webhook) error {
	if err := n.delivery.findModuleFailure(k); err != nil {
		return err
	}
	address, err := findFirstHop(webhook.URL)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, webhookProbeTimeout)
	defer cancel()
	conn, err := n.Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	_ = conn.Close()
	return nil
}

// findFirstHop returns the host and the port of a URL, or of the proxy for it.
func findFirstHop(address string) (string, error) {
	request, err := http.NewRequest(http.MethodPost, address, nil)
	if err != nil {
		return "", errors.New("the URL is not well-formed") // without the cause, because the path may be a secret
	}
	proxy, err := http.ProxyFromEnvironment(request)
	if err != nil {
		return "", errors.New("the proxy in the environment is not well-formed")
	}

	hop := cmp.Or(proxy, request.URL)
	defaultPorts := map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}
	return net.JoinHostPort(hop.Hostname(), cmp.Or(hop.Port(), defaultPorts[hop.Scheme])), nil
}

// summariseProbes lists the webhooks with a backlog first, because the engine passes on only a few.
func summariseProbes(results map[webhookKey]probeStreak, hasBacklog func(webhookKey) bool) *engine.Fitness {
	keys := slices.SortedFunc(maps.Keys(results), func(a, b webhookKey) int {
		return cmp.Or(cmp.Compare(oneIf(hasBacklog(b)), oneIf(hasBacklog(a))), cmp.Compare(a.String(), b.String()))
	})

	var report engine.Fitness
	for _, k := range keys {
		switch streak := results[k]; {
		case streak.count < probesToCount:
		case streak.err == nil:
			report.Open = append(report.Open, k.String())
		default:
			blocked := engine.BlockedWebhook{Name: k.String(), Reason: streak.err.Error(), HasBacklog: hasBacklog(k)}
			report.Blocked = append(report.Blocked, blocked)
		}
	}
	return &report
}

// findModuleFailure returns a webhook's last failure, if another node's module may not have it. A busy TPM and a damaged
// record don't count.
func (d *deliveryState) findModuleFailure(k webhookKey) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	last := d.lastFailure[k]
	isCause := func(target error) bool { return errors.Is(last, target) }
	if slices.ContainsFunc([]error{hsm.ErrFull, hsm.ErrNoKey, hsm.ErrSession}, isCause) {
		return last
	}
	return nil
}

// forgetFailuresExcept forgets the failures of webhooks for which nothing waits any more. A former leader keeps the others,
// so that a notice at which all modules fail doesn't pass the lead round.
func (d *deliveryState) forgetFailuresExcept(waiting map[webhookKey]time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.lastFailure, func(k webhookKey, _ error) bool { return waiting[k].IsZero() })
}
