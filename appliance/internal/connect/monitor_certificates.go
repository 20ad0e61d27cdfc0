package connect

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/appliance/internal/base/certfile"
	"strongroom.internal/appliance/internal/base/config"
)

// findOwnCertificates returns the files of a connector's own TLS certificates, by the setting that names each. Their
// paths are empty if the setting is missing.
func findOwnCertificates(configPath string) map[string]certfile.PairFiles {
	settings := map[string]config.Setting{}
	for _, setting := range config.ReadSettings(configPath) {
		settings[setting.Key] = setting
	}

	pairs := map[string]certfile.PairFiles{}
	for certificate, key := range map[string]string{"tls_cert_file": "tls_key_file", "syslog_certificate": "syslog_key"} {
		pairs[certificate] = certfile.PairFiles{Certificates: settings[certificate].Path(), Key: settings[key].Path()}
	}
	return pairs
}

// newCertificateCollector exports when those certificates expire. It reads the files each time, to follow renewals.
func (m *monitor) newCertificateCollector(pairs map[string]certfile.PairFiles) prometheus.Collector {
	description := prometheus.NewDesc("strongroom_connector_certificate_left_seconds",
		"Time until the TLS certificate of this setting expires; negative if it has.", []string{"setting"}, m.labels)

	return collectorFunc(func(metrics chan<- prometheus.Metric) {
		for setting, files := range pairs {
			if pair, err := files.Read(); err == nil {
				left := time.Until(pair.TLS().Leaf.NotAfter).Seconds()
				metrics <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, left, setting)
			}
		}
	})
}
