// Package sms is a tenant's gateway: it sends the cluster's text messages and calls through providers with an HTTP API.
//
// It has no queue. A message that may succeed later stays with the cluster, which repeats it without holding up others.
//
// A call reads its code to whatever answers. It can't ask for a key press first, because providers have no way to call the connector back.
package sms

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/ratelimit"
)

// Config says who sends, and to whom.
type Config struct {
	Providers []*Provider // best first
	Countries Countries
	Languages Languages
	PerHour   int // codes for one number of one account
	// TotalPerHour bounds the codes for all numbers. It bounds each kind of notice apart, so that nothing else crowds out a warning.
	TotalPerHour int
	Log          hclog.Logger
}

// Gateway sends messages.
type Gateway struct {
	Config
	transport          *http.Transport
	timeout            time.Duration
	limits             *ratelimit.Limiter
	totals             *ratelimit.Limiter // apart from limits, which forgets buckets in a flood
	messages, attempts *prometheus.CounterVec
}

const (
	// MaxProviders leaves each provider 4 seconds of sendTimeout.
	MaxProviders = 3
	// sendTimeout is for all providers together. A node waits 15 seconds.
	sendTimeout = 13 * time.Second
	// accountsPerNumber times PerHour is the limit of a number. So one stranger who adds it to an account can't use it up.
	accountsPerNumber = 3
	// maxUnsureTriesPerHour bounds the tries of a message that may have arrived. Otherwise a slow provider would send it again and again.
	maxUnsureTriesPerHour = 3
	// maxRefusals is the number of tries, each refused by all providers, after which a message is given up. Otherwise the cluster would
	// repeat a notice to a blocked number for a day.
	maxRefusals = 5

	tryLastFor = time.Minute      // a provider that failed is tried last, but by one message in so long
	unreadyFor = 10 * time.Minute // longer than a node waits between two tries
)

// The outcomes of a message. The cluster repeats it after failed, postponed and overTotal.
const (
	sent, failed, postponed                        = "sent", "failed", "postponed"
	expired, otherCountry, overLimit, notSupported = "expired", "country", "limit", "unsupported"
	overTotal, premiumRate, refused                = "total_limit", "premium", "refused"
)

// New returns a gateway for a configuration whose countries and templates were checked.
func New(c Config) *Gateway {
	g := &Gateway{
		Config: c, transport: newTransport(), timeout: sendTimeout, limits: ratelimit.New(), totals: ratelimit.New(),
	}
	g.messages = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strongroom_sms_messages_total", Help: "Texts and calls that the cluster asked for, by outcome.",
	}, []string{"outcome"})
	g.attempts = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "strongroom_sms_attempts_total", Help: "Requests to providers, by outcome.",
	}, []string{"provider", "outcome"})
	for _, outcome := range []string{sent, failed, postponed, expired, otherCountry, overLimit, notSupported, overTotal, premiumRate, refused} {
		g.messages.WithLabelValues(outcome) // a rate needs the 0 before the first one
	}
	for _, p := range c.Providers {
		g.attempts.WithLabelValues(p.Name, sent)
		g.attempts.WithLabelValues(p.Name, failed)
	}
	return g
}

// Metrics returns the counters of messages and delivery attempts. They name no account and no phone number.
func (g *Gateway) Metrics() []prometheus.Collector {
	return []prometheus.Collector{g.messages, g.attempts}
}

// Ready fails while the last try of each provider has failed.
func (g *Gateway) Ready(context.Context) error {
	if slices.ContainsFunc(g.Providers, func(p *Provider) bool { return !p.health.hasFailedWithin(unreadyFor) }) {
		return nil
	}
	return errors.New("no provider has accepted the last message; `strongroom connect sms test` shows their answers")
}

// Take handles the body of a webhook, for client.NewWebhookHandler.
func (g *Gateway) Take(ctx context.Context, body []byte) error {
	var m wire.Message
	outcome := notSupported
	if wire.Unmarshal(body, &m) != nil || m.Type != wire.NoticeCodeSend && m.Type != wire.NoticeTextSend {
		g.Log.Error("dropped a webhook that is not a text or call; " +
			"this connector's URL belongs in the webhook gateway, not frontend")
	} else {
		// If the node hangs up, finish anyway: its next try is then a repetition.
		outcome = g.deliver(context.WithoutCancel(ctx), m)
	}
	if g.messages.WithLabelValues(outcome).Inc(); outcome == failed || outcome == postponed || outcome == overTotal {
		return client.ErrPostponed
	}
	return nil
}

func (g *Gateway) deliver(ctx context.Context, message wire.Message) (outcome string) {
	m, isCode := message.Data, message.Type == wire.NoticeCodeSend
	number, providers := m.To.Reveal(), g.providersForChannel(m.Channel)
	country, admitted := g.Countries.checkNumber(number)
	log := g.Log.With("account", m.Account, "type", message.Type, "channel", m.Channel, "country", country)
	// Notices have a bucket for each kind, so that neither codes nor harmless notices can crowd out a warning.
	limits := []ratelimit.Bucket{hourlyBucket(g.PerHour, [4]string{message.Type, number, m.Account, m.About})}
	if isCode {
		limits = append(limits, hourlyBucket(accountsPerNumber*g.PerHour, [4]string{number}))
	}
	switch {
	case time.Now().After(m.ExpiresAt):
		log.Warn("dropped: it has expired")
		return expired
	case len(providers) == 0:
		log.Warn("dropped: no provider has a table for this channel")
		return notSupported
	case isCode && !admitted: // notices go to confirmed numbers only
		log.Warn("dropped: the number's country is not in countries")
		return otherCountry
	case IsPremiumRate(number):
		log.Warn("dropped: the number is a premium-rate or shared-cost number")
		return premiumRate
	case g.limits.Charge(limits...):
	case isCode:
		log.Warn("dropped: the number has had too many codes (per_hour)")
		return overLimit
	default:
		log.Warn("postponed: the number has had too many notices of this kind (per_hour)")
		return postponed
	}
	message.Data = g.Languages.translate(m, country)
	if outcome = g.sendWithinTotal(ctx, message, providers, log); outcome != sent {
		g.limits.Refund(limits...) // an outage must not use up a person's codes
	}
	return outcome
}

// sendWithinTotal tries a message that its number may get, unless the connector has sent too many, or has tried this one too often.
func (g *Gateway) sendWithinTotal(ctx context.Context, message wire.Message, providers []*Provider, log hclog.Logger) (outcome string) {
	m := message.Data
	content := m.Text.Reveal() + m.Digits.Reveal()
	total := hourlyBucket(g.TotalPerHour, [4]string{message.Type, m.About})
	tries := hourlyBucket(maxUnsureTriesPerHour,
		[4]string{m.Account, m.To.Reveal(), content, message.Timestamp.String()})
	repeats := hourlyBucket(maxRefusals-1,
		[4]string{m.Account, m.To.Reveal(), content, "refused " + message.Timestamp.String()})
	if !g.totals.Charge(total) {
		log.Error("postponed: the connector has sent too many messages (total_per_hour); look for fraud, or raise the limit")
		return overTotal
	}
	if !g.limits.Charge(tries) {
		g.totals.Refund(total)
		log.Warn("postponed: earlier tries may have arrived")
		return postponed
	}
	result := g.sendWithFailover(ctx, providers, m, log)
	if result == taken {
		g.limits.Refund(tries)
		return sent
	}
	if result != maybeTaken {
		g.limits.Refund(tries)
		g.totals.Refund(total)
	}
	if result == refusedByAll && !g.limits.Charge(repeats) {
		log.Warn("dropped: all providers have refused it again and again")
		return refused
	}
	return failed
}

// providersForChannel lists the providers of a channel. Those that have just failed come last.
func (g *Gateway) providersForChannel(channel string) []*Provider {
	var first, last []*Provider
	for _, p := range g.Providers {
		if _, offers := p.Requests[channel]; offers && !p.health.claimTry() {
			last = append(last, p)
		} else if offers {
			first = append(first, p)
		}
	}
	return append(first, last...)
}

// sendResult is how one try of a message went at all providers.
type sendResult int

const (
	notTaken sendResult = iota
	taken
	maybeTaken
	refusedByAll // and each of them works for other numbers, as far as is known
)

// sendWithFailover tries one provider after the other. Each gets an equal share of the time that is left.
func (g *Gateway) sendWithFailover(ctx context.Context, providers []*Provider, m wire.MessageData, log hclog.Logger) sendResult {
	end, result := time.Now().Add(g.timeout), refusedByAll
	for i, p := range providers {
		ctx, cancel := context.WithTimeout(ctx, time.Until(end)/time.Duration(len(providers)-i))
		a := p.send(ctx, g.transport, m)
		cancel()
		hasFailed := p.health.recordAttempt(a, m.To.Reveal())
		if a.err == nil {
			g.attempts.WithLabelValues(p.Name, sent).Inc()
			log.Info("sent", "provider", p.Name)
			return taken
		}
		g.attempts.WithLabelValues(p.Name, failed).Inc()
		log.Warn("not sent", "provider", p.Name, "error", a.err)
		if a.mayHaveArrived {
			result = maybeTaken
		} else if hasFailed && result == refusedByAll {
			result = notTaken
		}
	}
	return result
}
