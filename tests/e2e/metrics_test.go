package e2e

import (
	"bytes"
	"net/http"
	"slices"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"stockade/tests/harness/apitest"
)

// metricSeries is one series of a counter or a gauge.
type metricSeries struct {
	labels []string // Each label has the form "shard=0".
	value  float64
}

// metricPage holds the series of a /metrics page, by the name of their metric.
type metricPage map[string][]metricSeries

// readMetrics reads the metrics at an address that needs neither TLS nor a token.
func readMetrics(t *testing.T, address string) metricPage {
	t.Helper()
	return readMetricsWith(t, apitest.PatientClient, address)
}

// readMetricsWith is like readMetrics, but uses the given client.
func readMetricsWith(t *testing.T, client *http.Client, address string) metricPage {
	t.Helper()
	resp, err := apitest.CallWith(client, http.MethodGet, address, "/metrics", "", nil)
	if err != nil || resp.Status != http.StatusOK {
		t.Fatalf("GET /metrics at %s returned %d %s (error %v), want 200", address, resp.Status, resp.Body, err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(resp.Body))
	if err != nil {
		t.Fatalf("parse the metrics of %s: %v", address, err)
	}
	page := make(metricPage)
	for name, family := range families {
		for _, metric := range family.GetMetric() {
			// The getters of the types that the metric does not have return 0.
			series := metricSeries{value: metric.GetCounter().GetValue() + metric.GetGauge().GetValue()}
			for _, label := range metric.GetLabel() {
				series.labels = append(series.labels, label.GetName()+"="+label.GetValue())
			}
			page[name] = append(page[name], series)
		}
	}
	return page
}

// sum returns the sum of a metric's series that have all of the given labels. It returns 0 if there are none.
func (p metricPage) sum(name string, labels ...string) (sum float64) {
	for _, series := range p[name] {
		isMissing := func(label string) bool { return !slices.Contains(series.labels, label) }
		if !slices.ContainsFunc(labels, isMissing) {
			sum += series.value
		}
	}
	return sum
}
