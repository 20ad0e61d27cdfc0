package connect

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/sms"
	"strongroom.internal/appliance/internal/term"
)

//go:embed sms.example.toml
var smsExample string

// SMS is a tenant's gateway for text messages and calls.
var SMS = Connector{
	Name: "sms", Example: smsExample, open: openSMS, Keyless: true,
	Short: "Send a tenant's text messages and calls through Twilio, Kannel or another provider",
	Long: "Receives the tenant's webhook gateway, and sends each text or call through a provider's HTTP API. If one provider fails,\n" +
		"it tries the next. It needs the webhook's secret, and no key.",
}

// defaultTotalPerHour lets 20,000 people get a code in a morning's busiest hour: half of them at once, and half while the limit refills.
const defaultTotalPerHour = 10_000

// smsConfig is the TOML file of the connector; see sms.example.toml.
type smsConfig struct {
	metricsListen string
	listener      *listener
	gateway       *sms.Gateway
	webhook       http.Handler
}

func openSMS(s *service, path string) (func(context.Context) error, error) {
	c, err := readSMS(path, s.log)
	if err != nil {
		return nil, err
	}
	s.config.MetricsListen, s.collectors = c.metricsListen, c.gateway.Metrics()
	s.addHealthCheck("provider", c.gateway.Ready)
	return func(ctx context.Context) error { return c.listener.serve(ctx, s, c.webhook) }, s.config.checkMetricsListen()
}

// TrySMS reads a configuration, and sends a test message through each of its providers.
func TrySMS(ctx context.Context, path string, m wire.MessageData, report func(line string)) error {
	c, err := readSMS(path, hclog.NewNullLogger())
	if err != nil {
		return term.WithExit(term.ExitConfig, err)
	}
	return c.gateway.Test(ctx, m.Channel, m.To.Reveal(), report)
}

func readSMS(path string, log hclog.Logger) (*smsConfig, error) {
	k, err := config.Parse(path)
	if err != nil {
		return nil, fmt.Errorf("%w; `strongroom connect sms example` prints one to start from", err)
	}
	t := newTable(path, k, "listen", "tls_cert_file", "tls_key_file", "metrics_listen", "secret_file", "countries", "per_hour", "total_per_hour", "providers")
	c := &smsConfig{metricsListen: t.text("metrics_listen"), listener: readListener(t)}
	g := sms.Config{Countries: t.rawList("countries"), PerHour: int(value(t, "per_hour", int64(10), "a whole number")), Log: log}
	if err := g.Countries.Check(); err != nil {
		t.problem("countries: %w", err)
	}
	if g.PerHour < 1 || g.PerHour > 1000 {
		t.problem("per_hour: must be 1 to 1000")
	}
	g.TotalPerHour = int(value(t, "total_per_hour", int64(defaultTotalPerHour), "a whole number"))
	if g.TotalPerHour < 1 || g.TotalPerHour > 1_000_000 {
		t.problem("total_per_hour: must be 1 to 1000000")
	}
	for _, t := range t.tables("providers", "name", "user", "password_file", wire.ChannelText, wire.ChannelVoice) {
		p := readProvider(t)
		if !providerNamePattern.MatchString(p.Name) || slices.ContainsFunc(g.Providers, func(q *sms.Provider) bool { return q.Name == p.Name }) {
			t.problem("name: must be 1 to 32 letters, digits, - and _, and differ from the other providers' names")
			continue
		}
		g.Providers = append(g.Providers, p)
	}
	if n := len(k.Slices("providers")); n < 1 || n > sms.MaxProviders {
		t.problem("providers: give 1 to %d tables [[providers]]", sms.MaxProviders)
	}
	c.gateway = sms.New(g)
	if secret := t.word("secret_file", "the secret that `strongroom webhook set` printed", 1, 128); secret != nil {
		if c.webhook, err = client.NewWebhookHandler(wireSecret(secret), c.gateway.Take); err != nil {
			t.problem("secret_file: %w, as `strongroom webhook set` prints it", err)
		}
	}
	if len(*t.problems) > 0 {
		return nil, &config.Error{Path: path, Problems: *t.problems}
	}
	return c, nil
}

var providerNamePattern = regexp.MustCompile(`^[\w-]{1,32}$`)

func readProvider(t table) *sms.Provider {
	p := &sms.Provider{Name: t.text("name"), User: t.text("user"), Requests: map[string]sms.Request{}}
	if p.User != "" || t.keys.Exists("password_file") {
		p.Password = wire.NewSecret("unread") // so that {password} is no second problem
		if secret := t.secret("password_file", "the provider's password or token", 1, 4096); secret != nil {
			p.Password = wireSecret(secret)
		}
	}
	for _, channel := range []string{wire.ChannelText, wire.ChannelVoice} {
		if !t.keys.Exists(channel) {
			continue
		}
		t := t.table(channel, "method", "url", "headers", "form", "body", "success")
		r := sms.Request{Method: t.text("method"), URL: t.text("url"), Headers: texts(t, "headers"), Form: texts(t, "form"), Body: t.text("body")}
		var err error
		if pattern := t.text("success"); pattern != "" {
			if r.Success, err = regexp.Compile(pattern); err != nil {
				err = fmt.Errorf("success: %w", err)
			}
		}
		p.Requests[channel] = r
		t.report(cmp.Or(err, p.Check(channel)))
	}
	if len(p.Requests) == 0 {
		t.problem("needs a table [providers.text], [providers.voice], or both")
	}
	return p
}

// texts reads a table of strings with any names.
func texts(t table, key string) map[string]string {
	all := map[string]string{}
	for name, v := range value(t, key, map[string]any{}, `a table, such as { name = "value" }`) {
		var ok bool
		if all[name], ok = v.(string); !ok {
			t.problem("%s: %q must be a string in quotes; a name with a dot needs quotes too", key, name)
		}
	}
	return all
}
