package node

import (
	"net/http"
	"testing"
	"time"

	"strongroom.internal/cluster/machine"
)

func TestSkipRequestCountsForOneWebhookAndForAWhile(t *testing.T) {
	key, hook := webhookKey{"acme", machine.ToFrontend}, machine.Webhook{URL: "https://portal.example/notices", Version: 2}
	now := time.Now()
	var skips skipRequests
	skips.recordAnswer(key, hook, http.Header{skipHeader: {skipSignInProgress}}, now)

	for name, c := range map[string]struct {
		key  webhookKey
		hook machine.Webhook
		at   time.Time
		want bool
	}{
		"the same":       {key, hook, now.Add(skipLifetime - 1), true},
		"too late":       {key, hook, now.Add(skipLifetime), false},
		"another tenant": {webhookKey{"other", machine.ToFrontend}, hook, now, false},
		"a new secret":   {key, machine.Webhook{URL: hook.URL, Version: 3}, now, false},
		"a new URL":      {key, machine.Webhook{URL: "https://site.example", Version: 2}, now, false},
	} {
		if got := skips.isInForce(c.key, c.hook, c.at); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
