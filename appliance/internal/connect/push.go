package connect

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/portal"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/cluster/text"
)

// pushSettings is the portal's table [push].
type pushSettings struct {
	// The file with the VAPID key, the same for all portals. `strongroom connect portal push-key FILE` generates it.
	// Limits: mode 600. Required.
	KeyFile string `toml:"key_file" path:""`
	// How a push service can reach you. Apple rejects a name that isn't public, such as one under `.local`. Default: the portal's `url`.
	// Limits: `mailto:ADDRESS` or an `https` URL.
	Contact string `toml:"contact" example:"\"mailto:it@acme.example\""`
	// The push services that may be used, on port 443 and at public addresses. Default: those of Apple, Google, Mozilla and Microsoft.
	// Limits: each is NAME or *.NAME; up to 32 with `private_hosts`.
	Hosts *[]string `toml:"hosts" example:"[\"*.push.apple.com\", \"fcm.googleapis.com\"]"`
	// Push services that may have a private address or another port. They are reached without the proxy. Limits: each is HOST or
	// HOST:PORT.
	PrivateHosts []string `toml:"private_hosts" example:"[\"push.acme.example:8443\"]"`
	// The proxy for the push services. Default: the environment's `HTTPS_PROXY`. Limits: `http://[USER:PASSWORD@]HOST:PORT`, or the
	// same with `https` or `socks5`.
	Proxy string `toml:"proxy" example:"\"http://proxy.acme.example:3128\""`
	// The CA of the push services' certificates, such as that of a proxy that inspects TLS. Default: those of the system.
	CAFile string `toml:"ca_file" path:""`
}

// newSender builds the Web Push sender from [push]. It returns nil if the table is absent or too faulty to use.
func (s *pushSettings) newSender(file config.Report, portalURL string) *push.Sender {
	if s == nil {
		return nil
	}
	report := file.Table("push")
	c := push.Config{
		Hosts: push.DefaultHosts, PrivateHosts: s.PrivateHosts,
		Authorities: readCAFile(report, s.CAFile),
	}
	if s.Hosts != nil {
		c.Hosts = *s.Hosts
	}
	var err error
	if c.Subject, err = s.chooseContact(portalURL); err != nil {
		report.Addf("contact: %w", err)
	}
	if s.KeyFile == "" {
		report.Addf("key_file: is needed; `strongroom connect portal push-key FILE` makes one")
	} else if c.Key, err = push.ReadKeyFile(s.KeyFile); err != nil {
		report.Addf("key_file: %w", err)
	}
	if proxy := cmp.Or(s.Proxy, os.Getenv("HTTPS_PROXY"), os.Getenv("https_proxy")); proxy != "" {
		if c.Proxy, err = push.ParseProxy(proxy); err != nil {
			report.Addf("proxy: this key, or else HTTPS_PROXY, %w", err)
		}
	}
	report.Add(c.Problems()...)
	sender, _ := push.NewSender(c) // its error has the same problems
	return sender
}

var contactPattern = text.NewPattern(`^(mailto:[^\s<>@]{1,64}@|https://)[^\s<>@/][^\s<>@]{0,252}$`)

// chooseContact returns the subject of the VAPID tokens: RFC 8292, Section 2.1.
func (s *pushSettings) chooseContact(portalURL string) (string, error) {
	if s.Contact != "" && !contactPattern.MatchString(s.Contact) {
		return "", errors.New(`must be like "mailto:it@acme.example" or "https://www.acme.example"`)
	}
	return cmp.Or(s.Contact, strings.TrimSuffix(portalURL, "/")), nil
}

// prepareNotices returns the function with which a portal starts to follow its tenant's notices. stop ends that, and waits for it.
func prepareNotices(s *service, c portal.Config) (follow func(context.Context) (stop func())) {
	onNotice := func(context.Context, wire.Notice) {}
	if c.Push != nil {
		bell := push.NewBell(push.BellConfig{
			Sender: c.Push, Cluster: s.cluster, Company: c.Company, Help: c.Help, Texts: c.Texts,
			AppURL: strings.TrimSuffix(c.URL, "/") + "/key/", Log: s.log,
		})
		onNotice, s.collectors = bell.HandleNotice, append(s.collectors, bell.Metrics())
		s.onClose(c.Push.Close)
		s.onClose(bell.Wait)
	}
	return func(ctx context.Context) (stop func()) {
		ctx, cancel := context.WithCancel(ctx)
		var following sync.WaitGroup
		following.Go(func() { c.Watcher.Follow(ctx, s.cluster, s.log, onNotice) })
		return func() {
			cancel()
			following.Wait()
		}
	}
}
