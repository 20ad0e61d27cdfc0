package company

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/text"
)

// webhookGoal is one of the tenant's webhooks, as a connector receives it.
//
// The cluster never shows a webhook's secret. So the URL ends with its digest, and any later run can tell whether the cluster and
// the servers have the same one.
type webhookGoal struct {
	url       string // without the digest; empty: no connector receives it
	secret    string // empty: no server has made it yet
	formerURL string // at which the connector receives it today
	// isInDoubt is for a URL without a digest: the secret is new to a server, or the server to the cluster.
	isInDoubt     bool
	replacesOther bool
}

var digestInURL = text.NewPattern(`[?&]key=[0-9a-f]{16}$`)

func (g webhookGoal) urlWithDigest() string {
	if strings.Contains(g.url, "?") {
		return g.url + "&key=" + digestOf(g.secret)
	}
	return g.url + "?key=" + digestOf(g.secret)
}

// planWebhook returns nil if the webhook stays. A tenant has one of each kind, so that of another front-end does.
func (p *plan) planWebhook(destination string, want webhookGoal, has present) *wire.Webhook {
	var present string
	if hook := map[string]*wire.Webhook{"frontend": has.tenant.Frontend, "gateway": has.tenant.Gateway}[destination]; hook != nil {
		present = hook.URL
	}
	summary := "a new secret"
	switch plain := digestInURL.ReplaceAllString(present, ""); {
	case want.url == "", present == want.urlWithDigest(), present == want.url && !want.isInDoubt:
		return nil
	case plain == want.url:
	case want.replacesOther, plain == "", plain == want.formerURL:
		summary = cmp.Or(plain, "none") + " -> " + want.url
	default:
		p.warn("the tenant's webhook %s doesn't lead to %s, so people get no messages from there. To change that, add --set-webhook", destination, want.url)
		return nil
	}
	p.summary = append(p.summary, "webhook "+destination+": "+summary)
	p.lines = append(p.lines, "part: set-webhook", has.tenantLine(), "destination: "+destination, fmt.Sprintf("url: %+q -> %+q", present, want.urlWithDigest()))
	return &wire.Webhook{URL: want.urlWithDigest(), Secret: wire.NewSecret(want.secret)}
}

// maxNoticeWait is how long a notice may wait before its webhook counts as failing. Only the leader knows of a failed
// delivery, whereas every node knows what waits.
const maxNoticeWait = 15 * time.Second // as in the cluster's status

// describeFailingWebhooks returns a warning for each webhook that doesn't take its notices.
func describeFailingWebhooks(tenant *wire.Tenant, now time.Time) (warnings []string) {
	check := func(hook *wire.Webhook, destination, effect string) {
		if hook == nil || hook.Failure == "" && (hook.Waiting == 0 || now.Sub(hook.OldestAt) <= maxNoticeWait) {
			return
		}

		cause := cmp.Or(hook.Failure, "it has taken nothing since "+term.FormatTime(hook.OldestAt))
		warnings = append(warnings, fmt.Sprintf("the webhook %s fails, so %s: %s. "+
			"Check that its service runs, and that the nodes can reach %s",
			destination, effect, cause, originOfURL(hook.URL)))
	}

	check(tenant.Frontend, "frontend", "people aren't told of sign-ins and changes")
	check(tenant.Gateway, "gateway", "nobody gets a code by text or call")
	return warnings
}

const noticesPath = "/notices"

// findWebhookGoal is that of the portal, or of the connector for SMS.
func (r *run) findWebhookGoal(p *part) webhookGoal {
	g := webhookGoal{replacesOther: r.SetWebhook || p == smsPart}
	for _, in := range r.instances.of(p) {
		file := stringAt(in.settings, p.webhookSetting)
		if file == "" || in.isRefused {
			continue
		}
		g.secret = cmp.Or(g.secret, strings.TrimSpace(r.supplied[file]), in.state.WebhookSecret)
		g.isInDoubt = g.isInDoubt || g.secret == "" || g.secret != in.state.WebhookSecret || r.hasNewKeys(instances{in})
		if g.url = stringAt(r.tableOf(p), "url"); p == portalPart {
			present, _ := in.readPresentSettings() // a configuration that can't be read has no address
			g.url, g.formerURL = r.originOf(p)+noticesPath, cmp.Or(g.formerURL, originOfURL(stringAt(present, "url"))+noticesPath)
		}
	}
	g.isInDoubt = g.isInDoubt || r.SetWebhook
	return g
}
