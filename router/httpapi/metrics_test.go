package httpapi

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"stockade/allocator"
	"stockade/router/console"
	"stockade/router/httpapi/problems"
)

// TestReservationOutcomeCounters checks that a client's own mistake, such as exceeding its rate limit, does not
// count as a failure of the cluster.
func TestReservationOutcomeCounters(t *testing.T) {
	m := NewMetrics(prometheus.NewRegistry())
	for _, code := range []string{codeOK, allocator.CodeInsufficientStock.String(), problems.RateLimited, problems.Overloaded} {
		m.countBatchItems(opReserveBatch, code, 2)
	}
	if got, want := m.ReserveOutcomes(), (console.ReserveOutcomes{Reserved: 2, SoldOut: 2, Rejected: 2, Failed: 2}); got != want {
		t.Errorf("Reservations returned %+v, want %+v", got, want)
	}
}

// TestAlertRulesCoverDataPortOperations checks that the error ratios in the Prometheus rules include exactly the
// data port's API operations, and no probes or administration.
func TestAlertRulesCoverDataPortOperations(t *testing.T) {
	var operations []string
	for _, r := range dataRoutes {
		if r.role != rolePublic {
			operations = append(operations, r.op)
		}
	}
	rules, err := os.ReadFile("../../deploy/prometheus/rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	selectors := regexp.MustCompile(`stockade_http_requests_total\S*`).FindAllString(string(rules), -1)
	want := `stockade_http_requests_total{operation=~"` + strings.Join(operations, "|") + `"}[`
	for _, s := range selectors {
		if !strings.HasPrefix(s, want) {
			t.Errorf("a rule has the selector %s, want %s…", s, want)
		}
	}
	if len(selectors) == 0 {
		t.Error("no rule counts requests")
	}
	var bad []string
	for _, p := range problems.AllExplanations() {
		if p.Status >= http.StatusInternalServerError && !slices.Contains([]string{problems.Overloaded, problems.NotLive, problems.BackupOrRestoreIncomplete}, p.Code) {
			bad = append(bad, p.Code)
		}
	}
	slices.Sort(bad)
	if want := `{code=~"` + strings.Join(bad, "|") + `"}`; strings.Count(string(rules), want) != len(selectors) {
		t.Errorf("some error ratio lacks the selector %s", want)
	}
}

// TestBatchItemSeriesExistAtStart checks that the error series of batch items are created in advance, because
// rate() misses the first increase of a new series.
func TestBatchItemSeriesExistAtStart(t *testing.T) {
	reg := prometheus.NewRegistry()
	newRouteTable(dataRoutes, NewMetrics(reg))
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "stockade_http_batch_items_total" && len(f.GetMetric()) >= 2*7 {
			return
		}
	}
	t.Error("the error series of batch items do not exist before the first failure")
}

// TestDurationBucketResolution checks that every duration from 1 ms to 10 s has a nearby bucket bound, because
// Prometheus interpolates quantiles within a bucket.
func TestDurationBucketResolution(t *testing.T) {
	for took := .001; took < 10; took *= 1.3 {
		var read dto.Metric
		h, _ := NewMetrics(prometheus.NewRegistry()).durations.WithLabelValues(opReserve).(prometheus.Histogram)
		h.Observe(took)
		if err := h.Write(&read); err != nil {
			t.Fatal(err)
		}
		all := read.GetHistogram().GetBucket()
		i := slices.IndexFunc(all, func(b *dto.Bucket) bool { return b.GetCumulativeCount() > 0 })
		if i < 0 || all[i].GetUpperBound() > 2.5*took {
			t.Errorf("%.4f s is in bucket %d of %v, want an upper bound of at most 2.5 times that", took, i, all)
		}
	}
}
