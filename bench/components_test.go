package bench

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

// TestArrivals checks the number of requests in each kind of schedule, and their distribution over a run.
func TestArrivals(t *testing.T) {
	all := func(s schedule) (due []time.Duration) {
		for a, ok := s.next(0); ok; a, ok = s.next(0) {
			if a.sequence != int64(len(due)) {
				t.Fatalf("arrival %d has the sequence number %d, want its index", len(due), a.sequence)
			}
			due = append(due, a.due)
		}
		return due
	}
	random := rand.New(rand.NewPCG(1, 2))
	even := all(newOpenLoop(random, Constant, 1000, 2*time.Second, nil))
	if len(even) != 1999 || even[0] != time.Millisecond || even[999] != time.Second {
		t.Errorf("got %d constant arrivals starting at %v, want 1999, one every millisecond", len(even), even[0])
	}
	poisson := all(newOpenLoop(random, Poisson, 10_000, 10*time.Second, nil))
	var sum, squares float64
	for i := 1; i < len(poisson); i++ {
		gap := (poisson[i] - poisson[i-1]).Seconds()
		sum, squares = sum+gap, squares+gap*gap
	}
	n := float64(len(poisson) - 1)
	mean := sum / n
	if spread := math.Sqrt(squares/n-mean*mean) / mean; math.Abs(mean*10_000-1) > 0.02 || math.Abs(spread-1) > 0.03 {
		t.Errorf("got %d gaps with a mean of %.6f s and a relative spread of %.3f, want 0.0001 s and 1", len(poisson), mean, spread)
	}
	rising := all(newOpenLoop(random, Constant, 12_200, 10*time.Second, saleOpeningProfile))
	part := func(from, to time.Duration) (n int) {
		for _, at := range rising {
			if from <= at && at < to {
				n++
			}
		}
		return n
	}
	if before, after := part(0, time.Second), part(5*time.Second, 6*time.Second); before < 99 || before > 101 || after < 12_190 || after > 12_210 {
		t.Errorf("got %d requests per second before the sale opens and %d after, want 100 and 12,200", before, after)
	}
	if long := time.Minute; saleOpeningProfile(long/5, long) > 0.01 || saleOpeningProfile(long/5+time.Second/2, long) < 0.4 || saleOpeningProfile(long/5+time.Second, long) != 1 {
		t.Error("the rate does not rise within a second")
	}
	if want := expectedRequests(12_200, 10*time.Second, saleOpeningProfile); math.Abs(float64(len(rising))-want) > 2 {
		t.Errorf("got %d requests with a rising rate, want %.0f", len(rising), want)
	}
	c := &closedLoop{duration: time.Second}
	if a, ok := c.next(time.Millisecond); !ok || a.due != time.Millisecond {
		t.Error("a closed loop returned no arrival at the current time, want one")
	}
	if _, ok := c.next(time.Second); ok {
		t.Error("a closed loop returned an arrival after its end, want none")
	}
}

// TestRequestEncoding checks that the driver's hand-written JSON decodes into the API's types.
func TestRequestEncoding(t *testing.T) {
	var c conn
	cart := []api.Line{{SKU: "a", Quantity: 1}, {SKU: "b", Quantity: 2}}
	c.encodeBatch(2, func(i int) (string, []api.Line) { return []string{"k-1", ""}[i], cart[:i+1] }, time.Minute)
	var got api.ReserveBatchRequest
	if err := json.Unmarshal(c.requestBody, &got); err != nil {
		t.Fatalf("cannot decode the batch %s: %v", c.requestBody, err)
	}
	first, second := got.Reservations[0], got.Reservations[1]
	if first.IdempotencyKey != "k-1" || first.SKU != "a" || first.Quantity != 1 || first.TTLSeconds != 60 || second.IdempotencyKey != "" || !slices.Equal(second.Lines, cart) {
		t.Errorf("got the batch %s, want one line with the key k-1, and then %v without a key", c.requestBody, cart)
	}
}

// TestParseBatchOutcomes checks the outcomes of valid and invalid batch responses.
func TestParseBatchOutcomes(t *testing.T) {
	reserved := api.BatchResult{Status: 201, Reservation: &api.Reservation{ID: "r", Status: "reserved", Reference: `{"status":409`}}
	responseBody := func(rs ...api.BatchResult) []byte {
		b, err := json.Marshal(api.BatchAnswer{Results: rs})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	refused := func(status int, code string) api.BatchResult {
		return api.BatchResult{Status: status, Problem: &api.Problem{Type: "/problems/x", Status: status, Code: code}}
	}
	var c conn
	got := c.parseBatchOutcomes(responseBody(reserved, refused(409, "insufficient-stock"), refused(409, "sku-paused"), refused(503, "overloaded"), refused(504, "outcome-unknown")), 5)
	if want := []Outcome{Accepted, SoldOut, Rejected, NotExecuted, Unknown}; !slices.Equal(got.outcomes, want) {
		t.Errorf("got the outcomes %v, want %v", got.outcomes, want)
	}
	for _, body := range [][]byte{nil, []byte(`{"results":[]}`), responseBody(reserved), []byte(`{"results":[{"status":`), []byte(`{"status":x}{"status":201`)} {
		if got := c.parseBatchOutcomes(body, 2); !slices.Equal(got.outcomes, []Outcome{Unknown, Unknown}) {
			t.Errorf("parsing %s returned %v, want two unknown outcomes", body, got.outcomes)
		}
	}
}

// TestProofComparesAccountWithAudit checks each discrepancy that the stock verification can find in one SKU.
func TestProofComparesAccountWithAudit(t *testing.T) {
	now := time.Now()
	for _, row := range []struct {
		name  string
		books func(a *skuAccount)
		sums  api.Sums
		want  Proof
	}{
		{"right", func(a *skuAccount) { a.acceptedUnits.Store(7); a.releasedUnits.Store(2); a.confirmedUnits.Store(1) },
			api.Sums{OnHand: 10, Available: 5, Reserved: 4, Committed: 1}, Proof{OnHand: 10, Sold: 5}},
		{"over", func(a *skuAccount) { a.acceptedUnits.Store(11) }, api.Sums{OnHand: 10, Reserved: 11}, Proof{OnHand: 10, Sold: 11, Oversold: 1}},
		{"lost", func(a *skuAccount) { a.acceptedUnits.Store(5) }, api.Sums{OnHand: 10, Available: 6, Reserved: 4}, Proof{OnHand: 10, Sold: 4, Lost: 1}},
		{"a lost confirmation", func(a *skuAccount) { a.acceptedUnits.Store(5); a.confirmedUnits.Store(3) },
			api.Sums{OnHand: 10, Available: 5, Reserved: 3, Committed: 2}, Proof{OnHand: 10, Sold: 5, Lost: 1}},
		{"reserved without a successful response", func(a *skuAccount) { a.acceptedUnits.Store(3) }, api.Sums{OnHand: 10, Available: 6, Reserved: 4}, Proof{OnHand: 10, Sold: 4, Duplicates: 1}},
		{"unknown, done", func(a *skuAccount) { a.acceptedUnits.Store(3); a.unknownReserves.Store(1) },
			api.Sums{OnHand: 10, Available: 6, Reserved: 4}, Proof{OnHand: 10, Sold: 4, Unknown: 1}},
		{"unknown, not done", func(a *skuAccount) { a.acceptedUnits.Store(3); a.unknownReserves.Store(1) },
			api.Sums{OnHand: 10, Available: 7, Reserved: 3}, Proof{OnHand: 10, Sold: 3, Unknown: 1}},
		{"a cancellation that may be done", func(a *skuAccount) { a.acceptedUnits.Store(3); a.unknownFollowUps.Store(1) },
			api.Sums{OnHand: 10, Available: 8, Reserved: 2}, Proof{OnHand: 10, Sold: 2, Unknown: 1}},
		{"stranded", func(a *skuAccount) { a.acceptedUnits.Store(8); a.recordSoldOut(now) },
			api.Sums{OnHand: 10, Available: 2, Reserved: 8}, Proof{OnHand: 10, Sold: 8, Stranded: 2}},
		{"available, but released after the last rejection", func(a *skuAccount) { a.acceptedUnits.Store(8); a.recordSoldOut(now); a.recordUnitsAdded(now.Add(1)) },
			api.Sums{OnHand: 10, Available: 2, Reserved: 8}, Proof{OnHand: 10, Sold: 8}},
	} {
		var a skuAccount
		row.books(&a)
		var p Proof
		p.verifyAndAddSKU(&a, &api.Audit{SKU: "s", Balanced: true, Sums: row.sums})
		holds := row.want.Oversold+row.want.Lost+row.want.Duplicates+row.want.Stranded == 0
		if p.Oversold != row.want.Oversold || p.Lost != row.want.Lost || p.Duplicates != row.want.Duplicates || p.Stranded != row.want.Stranded ||
			p.Sold != row.want.Sold || p.OnHand != row.want.OnHand || p.Unknown != row.want.Unknown || p.Holds() != holds {
			t.Errorf("%s: got the proof %+v, want %+v", row.name, p, row.want)
		}
	}
}

// TestLatencyStatistics checks the percentiles and the distribution curve of known latencies.
func TestLatencyStatistics(t *testing.T) {
	r := newRecorder()
	for i := 1; i <= 1000; i++ {
		r.record(i, opReserve, Accepted, time.Duration(i)*time.Millisecond, 1)
	}
	r.record(0, opReserve, SoldOut, time.Hour, 3)
	set := r.drain()
	all := summarizeOperations(set)
	l := all[0].Outcomes[0]
	near := func(got, want float64) bool { return math.Abs(got-want) <= want/500 }
	if l.Count != 1000 || !near(l.P50, 500) || !near(l.P90, 900) || !near(l.P99, 990) || !near(l.P999, 999) || !near(l.Max, 1000) || !near(l.Min, 1) || !near(l.Mean, 500.5) {
		t.Errorf("got the statistics %+v, want those of 1,000 latencies from 1 to 1,000 ms", l)
	}
	if !slices.IsSortedFunc(l.Curve, func(a, b PercentilePoint) int { return int(1e9 * (a.Percentile - b.Percentile)) }) || l.Curve[0].Percentile != 0 || l.Curve[len(l.Curve)-1].Percentile != 100 {
		t.Errorf("got the curve %v, want ascending percentiles from 0 to 100", l.Curve)
	}
	if o := all[0].Outcomes[1]; o.Outcome != "sold_out" || o.Count != 3 || o.Max > 60_100 || o.Max < 60_000 {
		t.Errorf("got %+v, want 3 sold-out requests with their latency capped at a minute", o)
	}
	if again := r.drain(); again.offeredCount(Accepted) != 0 {
		t.Error("the second drain returned the samples of the first, want none")
	}
	w := summarizeWindow(set, time.Second, time.Second)
	if w.Outcomes["accepted"] != 1000 || w.Outcomes["sold_out"] != 3 || len(w.Outcomes) != 2 || !near(w.P99, 990) {
		t.Errorf("got the window %+v, want 1,000 accepted, 3 sold out and a p99 of 990 ms", w)
	}
}

// TestDriverDetectsBottleneck checks the thresholds for CPU usage and for wake-up delay.
func TestDriverDetectsBottleneck(t *testing.T) {
	for _, row := range []struct {
		d       DriverUsage
		limited bool
	}{{DriverUsage{CPU: 1, CPUs: 2, WakeDelayP99Ms: 0.2}, false}, {DriverUsage{CPU: 1.9, CPUs: 2}, true}, {DriverUsage{CPU: 0.1, CPUs: 2, WakeDelayP99Ms: 6}, true}} {
		row.d.detectBottleneck(bottleneckWakeDelayMillis)
		if (row.d.Bottleneck != "") != row.limited {
			t.Errorf("got %+v, want a bottleneck: %v", row.d, row.limited)
		}
		if row.limited && !strings.Contains(row.d.Bottleneck, fmt.Sprintf("it used %.1f of 2 cores", row.d.CPU)) {
			t.Errorf("the bottleneck is %q, want it to state the load generator's own CPU usage", row.d.Bottleneck)
		}
	}
}

// TestTinyRateHasNoArrivals checks that a gap that is too long for a time.Duration does not make requests due at once.
func TestTinyRateHasNoArrivals(t *testing.T) {
	if a, ok := newOpenLoop(nil, Constant, 1e-12, time.Minute, nil).next(0); ok {
		t.Errorf("got the arrival %+v, want none", a)
	}
}
