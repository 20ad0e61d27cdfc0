package connect

import (
	"net/url"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/certfile"
	"strongroom.internal/appliance/internal/base/config"
)

// Warnings lists what is probably wrong with the configuration of any connector, but doesn't keep it from starting. It goes by
// the names of the settings. Files that can't be read are left to the connector, which reports them as errors.
func Warnings(path string) []string {
	warnings, now := config.Warnings(path), time.Now()
	add := func(key string, problems []string) {
		for _, problem := range problems {
			warnings = append(warnings, key+": "+problem)
		}
	}
	settings := map[string]config.Setting{}
	for _, s := range config.ReadSettings(path) {
		settings[s.Key] = s
		if strings.HasSuffix(s.Key, "ca_file") || s.Key == "syslog_authority" {
			if bundle, err := certfile.Read(s.Path()); err == nil {
				add(s.Key, bundle.AuthorityWarnings(now))
			}
		}
	}

	own := findOwnCertificates(path)
	if pair, err := own["tls_cert_file"].Read(); err == nil {
		var host string
		if u, err := url.Parse(settings["url"].Value); err == nil {
			host = u.Hostname()
		}
		add("tls_cert_file", pair.ServerWarnings(host, now))
	}
	if pair, err := own["syslog_certificate"].Read(); err == nil {
		add("syslog_certificate", pair.ChainWarnings(now))
	}
	return warnings
}
