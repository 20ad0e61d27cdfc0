package connect

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect/sms"
	"strongroom.internal/cluster/text"
)

//go:embed sms.example.toml
var smsExample string

// SMS is a tenant's gateway for text messages and calls.
var SMS = Connector{
	Name: "sms", Example: smsExample, open: openSMS, Keyless: true,
	Short: "Send a tenant's SMS and voice calls through Twilio, Kannel or another provider",
	Long: "Receives the tenant's webhook gateway, " +
		"and sends each SMS or call through a provider's HTTP API. If one provider fails,\n" +
		"it tries the next. It needs the webhook's secret, and no key.",
}

// smsSettings is the TOML file of `strongroom connect sms`.
type smsSettings struct {
	listenerSettings
	monitoringSettings
	// The file with the secret of the tenant's gateway webhook, as `strongroom webhook set` prints it. Limits: mode 600. Required.
	SecretFile string `toml:"secret_file" path:""`
	// The countries whose numbers get codes. Limits: ISO 3166 codes in capitals, or `*` for all. Required.
	Countries []string `toml:"countries" example:"[\"CH\", \"DE\"]"`
	// Codes an hour for one number of one account. Notices are counted apart. Limits: 1 to 1000.
	PerHour int `toml:"per_hour" default:"10"`
	// Codes an hour for all numbers together. It bounds the cost of fraud. The default lets 20,000 users get a code in one hour: half
	// of them at once, and half while the limit refills. Limits: 1 to 1000000.
	TotalPerHour int `toml:"total_per_hour" default:"10000"`
	// The name with which each message begins. It counts towards the 160 letters of one SMS. Default: none. Limits: up to 64 bytes.
	Company string `toml:"company"`
	languageSettings
	// The language for the numbers of a country, for each message but a code that was asked for in a language. Default:
	// `default_language` for all.
	CountryLanguages map[string]string `toml:"country_languages"`
	// The providers, best first. Limits: 1 to 3, each with `text`, `voice` or both. Required.
	Providers []providerSettings `toml:"providers"`
}

type providerSettings struct {
	// The provider's name in logs and metrics. Limits: 1 to 32 letters, digits, hyphens and underscores, unique. Required.
	Name string `toml:"name"`
	// The user for basic authentication. Limits: needs `password_file`.
	User string `toml:"user"`
	// The file with the provider's password or token. Templates can use it as `{password}`. Limits: one line of up to 4,096 bytes, mode 600.
	PasswordFile *string `toml:"password_file" path:""`
	// The template of the request that sends an SMS.
	Text *requestSettings `toml:"text"`
	// The template of the request that makes a call.
	Voice *requestSettings `toml:"voice"`
}

type requestSettings struct {
	// The HTTP method. Default: `POST`. Limits: `GET`, `POST` or `PUT`.
	Method string `toml:"method"`
	// The provider's URL. Redirects aren't followed. Limits: https, or http on loopback. Required.
	URL string `toml:"url"`
	// More headers. Limits: they can't have `{text}`.
	Headers map[string]string `toml:"headers"`
	// The fields of a form; with `GET`, of the query.
	Form map[string]string `toml:"form"`
	// A body in JSON or XML. Limits: neither with `form` nor with `GET`.
	Body string `toml:"body"`
	// A regular expression that the body of a 2xx answer must match. Default: any body.
	Success string `toml:"success"`
}

// smsConfig is what the settings and their files say, after all checks.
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
	s.config.MetricsListen, s.collectors = c.metricsListen, append(s.collectors, c.gateway.Metrics()...)
	s.uncheckedPeers = append(s.uncheckedPeers, "the providers")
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
	var s smsSettings
	report, err := decodeSettings("sms", path, &s)
	if err != nil {
		return nil, err
	}
	c := &smsConfig{metricsListen: s.MetricsListen, listener: s.newListener(report, nil)}
	g := sms.Config{Countries: s.Countries, PerHour: s.PerHour, TotalPerHour: s.TotalPerHour, Log: log}
	if err := g.Countries.Check(); err != nil {
		report.Addf("countries: %w", err)
	}
	g.Languages = sms.Languages{Texts: s.loadTexts(report), ByCountry: s.CountryLanguages, Company: s.Company}
	if len(s.Company) > 64 || strings.ContainsFunc(s.Company, unicode.IsControl) {
		report.Addf("company: must be one line of up to 64 bytes")
	}
	report.Table("country_languages").Add(g.Languages.CheckCountries()...)
	if g.PerHour < 1 || g.PerHour > 1000 {
		report.Addf("per_hour: must be 1 to 1000")
	}
	if g.TotalPerHour < 1 || g.TotalPerHour > 1_000_000 {
		report.Addf("total_per_hour: must be 1 to 1000000")
	}
	for i, settings := range s.Providers {
		report := report.Item("providers", i)
		p := settings.newProvider(report)
		if !providerNamePattern.MatchString(p.Name) || slices.ContainsFunc(g.Providers, func(q *sms.Provider) bool { return q.Name == p.Name }) {
			report.Addf("name: must be 1 to 32 letters, digits, - and _, and differ from the other providers' names")
			continue
		}
		g.Providers = append(g.Providers, p)
	}
	if n := len(s.Providers); n < 1 || n > sms.MaxProviders {
		report.Addf("providers: give 1 to %d tables [[providers]]", sms.MaxProviders)
	}
	c.gateway = sms.New(g)
	file := secretFile{key: "secret_file", path: s.SecretFile, what: "the secret that `strongroom webhook set` printed", least: 1, most: 128}
	if secret := file.readTrimmed(report); secret != nil {
		if c.webhook, err = client.NewWebhookHandler(moveToWireSecret(secret), c.gateway.Take); err != nil {
			report.Addf("secret_file: %w, as `strongroom webhook set` prints it", err)
		}
	}
	if err := report.Err(); err != nil {
		return nil, err
	}
	return c, nil
}

var providerNamePattern = text.NewPattern(`^[\w-]{1,32}$`)

func (s providerSettings) newProvider(report config.Report) *sms.Provider {
	p := &sms.Provider{Name: s.Name, User: s.User, Requests: map[string]sms.Request{}}
	if s.User != "" || s.PasswordFile != nil {
		p.Password = wire.NewSecret("unread") // so that {password} is no second problem
		file := secretFile{key: "password_file", path: stringOrEmpty(s.PasswordFile), what: "the provider's password or token", least: 1, most: 4096}
		if secret := file.read(report); secret != nil {
			p.Password = moveToWireSecret(secret)
		}
	}
	s.Text.addToProvider(report, p, wire.ChannelText)
	s.Voice.addToProvider(report, p, wire.ChannelVoice)
	if len(p.Requests) == 0 {
		report.Addf("needs a table [providers.text], [providers.voice], or both")
	}
	return p
}

// addToProvider validates a request template, and sets it for one channel of the provider.
// It does nothing if the table is absent.
func (s *requestSettings) addToProvider(report config.Report, p *sms.Provider, channel string) {
	if s == nil {
		return
	}
	r := sms.Request{Method: s.Method, URL: s.URL, Headers: s.Headers, Form: s.Form, Body: s.Body}
	var err error
	if s.Success != "" {
		if r.Success, err = regexp.Compile(s.Success); err != nil {
			err = fmt.Errorf("success: must be a regular expression; %s",
				strings.TrimPrefix(err.Error(), "error parsing regexp: "))
		}
	}
	p.Requests[channel] = r
	report.Table(channel).Add(cmp.Or(err, p.Check(channel)))
}
