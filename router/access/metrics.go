package access

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var tokenExpiry = prometheus.NewDesc("stockade_token_expiry_timestamp_seconds",
	"Expiry time of an API token, as a Unix timestamp. Tokens that never expire have no series.", []string{"token"}, nil)

// Describe implements prometheus.Collector.
func (c *Authenticator) Describe(descriptions chan<- *prometheus.Desc) { descriptions <- tokenExpiry }

// Collect implements prometheus.Collector.
func (c *Authenticator) Collect(metrics chan<- prometheus.Metric) {
	for _, t := range c.cluster().Tokens {
		if t.ExpiresAtMS != 0 {
			expiry := time.UnixMilli(t.ExpiresAtMS)
			metrics <- prometheus.MustNewConstMetric(tokenExpiry, prometheus.GaugeValue, float64(expiry.Unix()), t.Name)
		}
	}
}
