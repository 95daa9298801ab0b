package httpapi

import (
	"context"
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
	"stockade/router/problems"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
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
		if r.role != rolePublic && r.body != bodyBatch { // The rules count the items of a batch instead.
			operations = append(operations, r.op)
		}
	}
	rules, err := os.ReadFile("../../deploy/prometheus/rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	selectors := regexp.MustCompile(`stockade_http_requests_total\S*`).FindAllString(string(rules), -1)
	slices.Sort(operations)
	for _, s := range selectors {
		list, hasPrefix := strings.CutPrefix(s, `stockade_http_requests_total{operation=~"`)
		list, _, hasSuffix := strings.Cut(list, `"}[`)
		if got := slices.Sorted(strings.SplitSeq(list, "|")); !hasPrefix || !hasSuffix || !slices.Equal(got, operations) {
			t.Errorf("a rule has the selector %s, want one with exactly the operations %q", s, operations)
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

// wantMetricLines checks that /metrics has the given lines.
func wantMetricLines(t *testing.T, h *harness, lines ...string) {
	t.Helper()
	page := string(h.do("GET", "/metrics", "").wantStatus(http.StatusOK).body)
	for _, line := range lines {
		if !strings.Contains(page, line+"\n") {
			t.Errorf("/metrics lacks %s", line)
		}
	}
}

func TestStorefrontSeriesStartAtZero(t *testing.T) {
	wantMetricLines(t, newHarness(t),
		`stockade_http_requests_total{code="ok",operation="reserve",status="201"} 0`,
		`stockade_http_requests_total{code="sale-not-open",operation="reserve",status="409"} 0`,
		`stockade_http_requests_total{code="client-gone",operation="reserve",status="499"} 0`,
		`stockade_http_requests_total{code="unauthorized",operation="confirm",status="401"} 0`,
		`stockade_http_requests_total{code="ok",operation="availability",status="200"} 0`,
		`stockade_http_requests_total{code="overloaded",operation="availability",status="503"} 0`,
		`stockade_http_batch_items_total{code="insufficient-stock",operation="reserve_batch"} 0`,
		`stockade_http_batch_items_total{code="memory-full",operation="reserve_batch"} 0`,
		`stockade_http_batch_items_total{code="reservation-expired",operation="actions_batch"} 0`,
		`stockade_http_reserve_duration_seconds_count 0`,
	)
}

func TestEachBatchItemCountsOnce(t *testing.T) {
	h := newHarness(t)
	h.do("POST", "/v1/reservations", reserveOneDemo).wantStatus(http.StatusCreated)
	h.do("POST", "/v1/reservations/batch", `{"reservations":[`+reserveOneDemo+`,`+reserveOneDemo+`]}`).wantStatus(http.StatusOK)
	h.do("POST", "/v1/reservations/batch", `{`).wantStatus(http.StatusBadRequest)
	wantMetricLines(t, h,
		`stockade_http_batch_items_total{code="ok",operation="reserve_batch"} 2`,
		`stockade_http_batch_items_total{code="invalid-request",operation="reserve_batch"} 1`,
		`stockade_http_reserve_duration_seconds_count 4`,
	)
}

func TestFailedBatchCountsAllItsItems(t *testing.T) {
	m := NewMetrics(prometheus.NewRegistry())
	batch, _, _ := newRouteTable(dataRoutes, m).find("POST", "/v1/reservations/batch")
	m.recordRequest(batch, http.StatusInternalServerError, problems.Internal, 0, 3)
	if got := m.ReserveOutcomes().Failed; got != 3 {
		t.Errorf("%d items count as failed, want 3", got)
	}
}

func TestAbandonedBatchItemIsNoServerError(t *testing.T) {
	h := newHarness(t)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	h.shards.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault {
		disconnect()
		return fakeshards.HoldProposal
	})
	h.send(newRequest("POST", "/v1/reservations/batch", `{"reservations":[`+reserveOneDemo+`]}`).WithContext(ctx))
	wantMetricLines(t, h,
		`stockade_http_batch_items_total{code="client-gone",operation="reserve_batch"} 1`,
		`stockade_http_batch_items_total{code="outcome-unknown",operation="reserve_batch"} 0`,
	)
}

// TestAbandonedReadIsAServerErrorOnlyInAnOutage lets the client disconnect before the shard has responded.
func TestAbandonedReadIsAServerErrorOnlyInAnOutage(t *testing.T) {
	for _, isOutage := range []bool{false, true} {
		h := newHarness(t)
		order := h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated)
		for _, id := range []shardrpc.NodeID{"n1", "n2", "n3"} {
			h.shards.SetDown(id, true)
		}
		if isOutage {
			h.do("GET", "/v1/reservations/"+order.ID, "", "X-Timeout-Ms: 20").wantStatus(http.StatusServiceUnavailable)
		}
		ctx, disconnect := context.WithCancel(t.Context())
		disconnect()
		h.send(newRequest("GET", "/v1/reservations/"+order.ID, "").WithContext(ctx))
		want := `stockade_http_requests_total{code="client-gone",operation="get_reservation",status="499"} 1`
		if isOutage {
			want = `stockade_http_requests_total{code="deadline-exceeded",operation="get_reservation",status="503"} 1`
		}
		wantMetricLines(t, h, want)
	}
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
