package connect

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// newExpiryCollector exports when the key and the admission expire. It asks the cluster at most once a minute, and keeps the last
// answer while it gets none.
func (s *service) newExpiryCollector() prometheus.Collector {
	key := prometheus.NewDesc("strongroom_connector_key_expiry_timestamp_seconds", "When the key expires.", nil, s.labels)
	admission := prometheus.NewDesc("strongroom_connector_admission_expiry_timestamp_seconds",
		"When the admission expires; +Inf if it has no end date.", nil, s.labels)
	var mu sync.Mutex
	var askedAt time.Time
	var known *wire.Client
	return collectorFunc(func(ch chan<- prometheus.Metric) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(askedAt) > time.Minute {
			ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
			defer cancel()
			if state, err := client.Folder(s.config.Credentials).Describe(ctx, s.cluster); err == nil {
				known = state
			}
			askedAt = time.Now()
		}
		if known != nil {
			ch <- prometheus.MustNewConstMetric(key, prometheus.GaugeValue, float64(known.EndsAt.Unix()))
			ch <- prometheus.MustNewConstMetric(admission, prometheus.GaugeValue, admissionExpirySeconds(known))
		}
	})
}

func admissionExpirySeconds(c *wire.Client) float64 {
	if c.UntilSuspended {
		return math.Inf(1)
	}
	return float64(c.RenewUntil.Unix())
}
