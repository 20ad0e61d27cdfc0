package node

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"strconv"
	"sync"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// The leader posts what is pending, by the Standard Webhooks specification: at least once, and in order for each account.
// Only a rejected notice is retried after later ones. Otherwise, one rejected SMS would block the account's notices.
// A committed command says which were taken. If a leader dies before that, the next one posts them again under the same
// webhook-id.

const (
	deliverEvery = hangsAfter
	// A backlog can take long to read. So the leader rests ten times as long before it reads it again. The other nodes rest for
	// followerRest: otherwise each notice would have them look whether they lead.
	followerRest = 50 * time.Millisecond
	// maxNoticesPerDelivery bounds how many notices of one account are posted before their delivery is committed.
	maxNoticesPerDelivery = 32
	// prepareTimeout bounds the module's part in one notice, with the wait for a busy TPM.
	prepareTimeout = time.Minute
)

// queueKey names the queue of pending notices of one account for one destination.
type queueKey struct {
	tenant, account string
	to              machine.Destination
}

// queueState is what the leader remembers of a queue between two looks; it is lost with the leader, and then every queue
// is tried at once.
type queueState struct {
	busy        bool
	failures    int
	next        time.Time // of the next try
	skippedUpTo uint64    // notices after this one don't wait for next
	ahead       bool      // only such notices are under way
	progress    deliveryProgress
}

// deliveryState is a leader's memory of what it delivers.
type deliveryState struct {
	mu          sync.Mutex // guards what follows
	queues      map[queueKey]*queueState
	lastFailure map[webhookKey]error     // the last failure, until something is taken
	pausedUntil map[webhookKey]time.Time // until when, by Retry-After

	skips skipRequests
}

// webhookKey names the webhook of a tenant and destination.
type webhookKey struct {
	tenant string
	to     machine.Destination
}

func (q queueKey) webhook() webhookKey { return webhookKey{q.tenant, q.to} }

// isFailing reports whether a webhook takes nothing. The caller holds mu.
func (d *deliveryState) isFailing(h webhookKey) bool {
	last := d.lastFailure[h]
	return last != nil && !isNoticeRejected(last)
}

// countPosts returns the places that are taken, and forgets old queues. The caller holds mu.
func (d *deliveryState) countPosts(now time.Time) *places {
	taken := &places{byWebhook: map[webhookKey]postCount{}}
	for q, state := range d.queues {
		if state.busy {
			taken.take(q.webhook(), !state.progress.hangs(now), state.failures > 0 && !state.ahead)
		} else if now.After(state.next.Add(maxRetryDelay)) { // its notices are gone, or they are tried as if they were new
			delete(d.queues, q)
		}
	}
	return taken
}

// chooseDue returns the notices whose delivery begins now, and the webhooks that have any. First tries get their places
// before repeats. It reads each backlog only up to the first account that has to wait for a place: else a long one slows
// down its own delivery. The caller holds mu.
func (d *deliveryState) chooseDue(r machine.State, now time.Time) (map[queueKey][]machine.Numbered, map[webhookKey]bool, error) {
	taken, waits := d.countPosts(now), map[webhookKey]bool{}
	due, repeats := map[queueKey][]machine.Numbered{}, map[webhookKey][]queueKey{}
	err := r.Pending(func(tenant string, to machine.Destination, notice machine.Numbered) bool {
		q := queueKey{tenant, notice.Notice.Account, to}
		h, state := q.webhook(), d.queues[q]
		waits[h] = true

		isRepeat := state != nil && !now.Before(state.next)
		switch {
		case due[q] != nil:
		case !taken.hasRoom(h, d.isFailing(h), false) || !d.pausedUntil[h].IsZero():
			return false
		case state != nil && (state.busy || now.Before(state.next) && notice.Number <= state.skippedUpTo):
			return true
		case isRepeat && len(repeats[h]) == maxRepeatsPerWebhook:
			return true
		case isRepeat:
			repeats[h] = append(repeats[h], q)
		default:
			taken.take(h, true, false)
		}
		if len(due[q]) < maxNoticesPerDelivery {
			due[q] = append(due[q], notice)
		}
		return true
	})

	for h, queues := range repeats {
		for _, q := range queues {
			if taken.hasRoom(h, d.isFailing(h), true) {
				taken.take(h, true, true)
			} else {
				delete(due, q)
			}
		}
	}
	return due, waits, err
}

// runNoticeDelivery posts pending notices while this node leads, until ctx ends.
func (n *Node) runNoticeDelivery(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	again := make(chan struct{}, 1)
	tick := time.Tick(deliverEvery)
	var trouble errorLogger
	for {
		rung, looked := n.Hooks.deliverySignal.waitChannel(), time.Now()
		rest := followerRest
		if n.cluster.Load() != nil && n.isLeader() && n.CheckFloor() == nil {
			const task = "reading the notices that wait"
			end := n.WatchTask(task, stallLimit)
			trouble.warnOnce(ctx, n.Log, task, n.startDeliveries(ctx, &workers, again))
			end()
			rest = min(10*time.Since(looked), deliverEvery)
		}
		select {
		case <-ctx.Done():
		case <-time.After(rest):
		}
		select {
		case <-ctx.Done():
			return
		case <-rung:
		case <-again:
		case <-tick:
		}
	}
}

func (n *Node) isLeader() bool { return n.Members.Status().Leader == n.NodeID }

// startDeliveries starts what is due and not under way.
func (n *Node) startDeliveries(ctx context.Context, workers *sync.WaitGroup, again chan<- struct{}) error {
	d := &n.delivery
	d.mu.Lock() // before reading: a queue whose notices were delivered since would look idle, and get them again
	defer d.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(d.pausedUntil, func(_ webhookKey, until time.Time) bool { return now.After(until) })
	var waits map[webhookKey]bool
	due, err := View(n, func(r machine.State) (due map[queueKey][]machine.Numbered, err error) {
		due, waits, err = d.chooseDue(r, now)
		return due, err
	})
	if err != nil {
		return err
	}
	maps.DeleteFunc(d.lastFailure, func(h webhookKey, _ error) bool { return !waits[h] })
	for q, list := range due {
		if d.queues == nil {
			d.queues, d.lastFailure, d.pausedUntil = map[queueKey]*queueState{}, map[webhookKey]error{}, map[webhookKey]time.Time{}
		}
		if d.queues[q] == nil {
			d.queues[q] = &queueState{}
		}
		state := d.queues[q]
		state.busy, state.ahead = true, now.Before(state.next)
		state.progress.begin(PreparingStep)
		workers.Go(func() {
			err := n.deliverQueue(ctx, q, list, &state.progress)
			n.recordDeliveryResult(q, list[len(list)-1].Number, err)
			select {
			case again <- struct{}{}:
			default:
			}
		})
	}
	return nil
}

// recordDeliveryResult notes how the delivery of a queue's notices went, up to the last one.
func (n *Node) recordDeliveryResult(q queueKey, last uint64, err error) {
	d := &n.delivery
	d.mu.Lock()
	defer d.mu.Unlock()
	state := d.queues[q]
	state.busy = false
	where := q.webhook()
	state.skippedUpTo = last
	switch {
	case err == nil && state.ahead:
		return
	case err == nil:
		if state.failures > 0 || !isNoticeRejected(d.lastFailure[where]) { // else a notice of another account is still refused
			delete(d.lastFailure, where)
		}
		delete(d.queues, q)
		return
	case !isNoticeRejected(err):
		state.skippedUpTo = math.MaxUint64 // so that the order is kept
	}
	if !state.ahead || !isNoticeRejected(err) {
		state.next = time.Now().Add(backoff(state.failures))
		state.failures++
	}
	if a, is := errors.AsType[*webhookStatusError](err); is && a.status == http.StatusGone {
		// The webhook stays, and new notices are tried at once: push services answer 410 about a single device.
		state.next = time.Now().Add(maxRetryDelay)
	} else if is && a.pause > 0 {
		if until := time.Now().Add(a.pause); until.After(d.pausedUntil[where]) {
			d.pausedUntil[where] = until
		}
		state.next = state.next.Add(a.pause) // other accounts go first, in case the answer was about this one
	}
	if before := d.lastFailure[where]; before == nil || before.Error() != err.Error() {
		n.Log.Warn("a notice was not accepted: will try again", "tenant", q.tenant, "destination", q.to, "error", err)
	}
	d.lastFailure[where] = err
}

// deliverQueue posts an account's notices one after the other, and says which were taken. It passes over those that are
// refused, and ends at any other failure.
func (n *Node) deliverQueue(ctx context.Context, q queueKey, list []machine.Numbered, progress *deliveryProgress) error {
	var taken []uint64
	var failed error
	for _, notice := range list {
		if !n.isLeader() || ctx.Err() != nil {
			failed = errors.New("this node is no longer the leader")
			break
		}
		err := progress.annotate(n.postNotice(ctx, q, notice.Notice, progress))
		if err == nil {
			taken = append(taken, notice.Number)
			continue
		}
		if failed = err; !isNoticeRejected(err) {
			break
		}
	}
	if len(taken) == 0 {
		return failed
	}
	failpoint.Hit("notice-posted")
	progress.begin(RecordingStep)
	return errors.Join(failed, progress.annotate(n.removeNotices(ctx, q.webhook(), taken)))
}

// describeDelivery says how a notice waits for a TPM. Nobody could repeat it, so it is never refused. Codes have a lane
// of their own, so that they don't wait behind the tenant's other notices.
func describeDelivery(tenant string, kind account.NoticeKind) *Work {
	w := &Work{Class: ChangeWork, Client: "notices of " + tenant}
	switch {
	case kind == account.NoticeSend:
		w.Class, w.Client = SignInWork, "codes of "+tenant
	case kind.IsSignInProgress():
		w.Class = SignInWork
	}
	return w
}

// postNotice posts one notice to its webhook. It also returns nil for a notice that nobody needs any more.
func (n *Node) postNotice(ctx context.Context, q queueKey, notice account.Notice, progress *deliveryProgress) error {
	progress.begin(PreparingStep)
	preparing, cancel := context.WithTimeout(WithWork(ctx, describeDelivery(q.tenant, notice.Kind)), prepareTimeout)
	defer cancel()
	w, found, err := n.Webhook(q.tenant, q.to)
	if err != nil {
		return err
	}
	if !found {
		return nil // the webhook was removed, together with its pending notices
	}
	if notice.Kind.IsSignInProgress() && n.delivery.skips.isInForce(q.webhook(), w, time.Now()) {
		return nil
	}

	body, err := n.buildNoticeBody(preparing, q.tenant, notice)
	if err != nil || body == nil {
		return err
	}
	id, at := "msg_"+notice.ID, strconv.FormatInt(n.Now().Unix(), 10)
	signature, err := n.signWebhook(preparing, q, w, id+"."+at+"."+string(body))
	if err != nil {
		return err
	}

	ctx, cancel = context.WithTimeout(progress.beginPosting(ctx), postTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("making the request: the URL is not well-formed")
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "Strongroom")
	r.Header.Set("Webhook-Id", id)
	r.Header.Set("Webhook-Timestamp", at)
	r.Header.Set("Webhook-Signature", signature)

	answer, err := n.http.Do(r)
	if err != nil {
		n.delivery.skips.forget(q.webhook())
		// Not the cause as it is: it quotes the URL, whose path may be a secret.
		return fmt.Errorf("posting to %s: %w", w.Host(), errors.Unwrap(err))
	}
	defer answer.Body.Close()

	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, 64<<10)) // so that the connection can be used again
	if answer.StatusCode < 200 || answer.StatusCode > 299 {
		n.delivery.skips.forget(q.webhook())
		return &webhookStatusError{w.Host(), answer.StatusCode, parseRetryAfter(answer, n.Now())}
	}
	n.delivery.skips.recordAnswer(q.webhook(), w, answer.Header, time.Now())
	return nil
}

// webhookStatusError is an answer that doesn't take a notice.
type webhookStatusError struct {
	host   string
	status int
	pause  time.Duration // that it asks for
}

func (e *webhookStatusError) Error() string {
	if e.status == http.StatusGone {
		return "posting to " + e.host + ": it answers 410. If the URL is gone for good, run `strongroom webhook set` or `webhook remove`"
	}
	return fmt.Sprintf("posting to %s: it answers %d", e.host, e.status)
}

// isNoticeRejected reports whether a receiver has refused this one notice, and may take the next.
func isNoticeRejected(err error) bool {
	a, is := errors.AsType[*webhookStatusError](err)
	return is && a.status/100 == 4 && a.status != http.StatusRequestTimeout && a.status != http.StatusTooManyRequests
}

// Webhook reads where a tenant's notices are posted; found is false when they aren't.
func (n *Node) Webhook(tenant string, d machine.Destination) (w machine.Webhook, found bool, err error) {
	w, err = View(n, func(r machine.State) (w machine.Webhook, err error) {
		w, found, err = r.Webhook(tenant, d)
		return w, err
	})
	return w, found, err
}

// signWebhook is the signature of Standard Webhooks, "v1,<base64>", made in the module.
func (n *Node) signWebhook(ctx context.Context, q queueKey, w machine.Webhook, content string) (string, error) {
	var seed hsm.SealedSeed
	if err := machine.Decode(w.Seed, &seed); err != nil {
		return "", fmt.Errorf("decoding a webhook's secret: %w", err)
	}
	mac, err := n.Pool.SignNotice(ctx, machine.WebhookBinding(q.tenant, q.to, w.Version), seed, []byte(content))
	if err != nil {
		return "", ModuleError("signing a notice", err)
	}
	return "v1," + base64.StdEncoding.EncodeToString(mac), nil
}
