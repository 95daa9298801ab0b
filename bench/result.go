package bench

import (
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// ResultFormatVersion is the version of Result as JSON. It is increased when a field changes its
// meaning.
const ResultFormatVersion = 1

// Result is the result of a run.
type Result struct {
	Format      int       `json:"format"`
	Started     time.Time `json:"started"`
	Seconds     float64   `json:"seconds"`     // The duration of the measured phase, until the response to its last reservation.
	Interrupted bool      `json:"interrupted"` // the run ended early

	Settings Settings    `json:"settings"`
	Machine  Machine     `json:"machine"`
	Cluster  ClusterInfo `json:"cluster"`

	Rates      Rates       `json:"rates"`
	Operations []Operation `json:"operations"`
	Windows    []Window    `json:"windows"`
	Driver     DriverUsage `json:"driver"`
	Proof      Proof       `json:"proof"`

	Crowd *CrowdResult `json:"crowd,omitempty"`
}

// HasOnlyFailures reports whether the run has requests, and all of them failed. A sold-out response is not a failure.
func (r *Result) HasOnlyFailures() bool {
	hasFailure := false
	for _, operation := range r.Operations {
		for _, o := range operation.Outcomes {
			if o.Count == 0 {
				continue
			}
			if o.Outcome == Accepted.String() || o.Outcome == SoldOut.String() {
				return false
			}
			hasFailure = true
		}
	}
	return hasFailure
}

// Settings are the settings of the run, including chosen defaults.
type Settings struct {
	Workload           string   `json:"workload"`
	Arrivals           Arrivals `json:"arrivals"`
	Rate               float64  `json:"rate,omitempty"`
	Connections        int      `json:"connections"`
	Duration           float64  `json:"duration_seconds"`
	Warmup             float64  `json:"warmup_seconds"`
	Timeout            float64  `json:"timeout_seconds"`
	MaxConnectionWait  float64  `json:"patience_seconds"`
	Stock              int64    `json:"stock"`
	SKUs               int      `json:"skus"`
	BatchSize          int      `json:"batch"`
	UseIdempotencyKeys bool     `json:"keyed"`
	UseGoClient        bool     `json:"client"`
	RetryFraction      float64  `json:"repeat"`
	Seed               uint64   `json:"seed"`
	Draw               float64  `json:"draw_seconds,omitempty"`
}

// Rates contains reservations per second over Result.Seconds. For the crowd workload, it contains the calls that were
// due during the peak.
type Rates struct {
	Offered   float64 `json:"offered"`  // Reservations that were due.
	Completed float64 `json:"answered"` // Reservations that were sent and have a known outcome.
	Accepted  float64 `json:"accepted"`
}

// Operation is one type of request with its outcomes.
type Operation struct {
	Name     string           `json:"name"`
	Outcomes []OutcomeLatency `json:"outcomes"`
}

// OutcomeLatency contains the latency statistics of the requests that had one outcome.
type OutcomeLatency struct {
	Outcome string            `json:"outcome"`
	Count   int64             `json:"count"`
	Mean    float64           `json:"mean_ms"`
	Min     float64           `json:"min_ms"`
	P50     float64           `json:"p50_ms"`
	P90     float64           `json:"p90_ms"`
	P99     float64           `json:"p99_ms"`
	P999    float64           `json:"p999_ms"`
	Max     float64           `json:"max_ms"`
	Curve   []PercentilePoint `json:"curve,omitempty"`
}

// PercentilePoint is a point on a latency distribution: Percentile percent of the requests took at most Ms
// milliseconds.
type PercentilePoint struct {
	Percentile float64 `json:"percentile"`
	Ms         float64 `json:"ms"`
}

// Window contains the statistics of one second of a run. The latencies are those of accepted reservations, and are
// 0 if there were none.
type Window struct {
	At       float64          `json:"at_seconds"` // The start of the window.
	Seconds  float64          `json:"seconds"`
	Outcomes map[string]int64 `json:"outcomes"` // Reservations, or all of a crowd's calls, by outcome.
	P50      float64          `json:"p50_ms"`
	P99      float64          `json:"p99_ms"`
	P999     float64          `json:"p999_ms"`
	Max      float64          `json:"max_ms"`
}

func microsToMillis(micros int64) float64 { return float64(micros) / 1000 }

// summarizeLatency returns the statistics of a histogram, optionally with its distribution curve.
func summarizeLatency(o Outcome, h *hdrhistogram.Histogram, curve bool) OutcomeLatency {
	l := OutcomeLatency{
		Outcome: o.String(),
		Count:   h.TotalCount(),
		Mean:    math.Round(h.Mean()) / 1000,
		Min:     microsToMillis(h.Min()),
		P50:     microsToMillis(h.ValueAtPercentile(50)),
		P90:     microsToMillis(h.ValueAtPercentile(90)),
		P99:     microsToMillis(h.ValueAtPercentile(99)),
		P999:    microsToMillis(h.ValueAtPercentile(99.9)),
		Max:     microsToMillis(h.Max()),
	}
	if !curve {
		return l
	}
	// The steps shrink toward the 100th percentile, until a step is about one request.
	for rest := 100.0; rest*float64(l.Count) >= 50; rest /= math.Sqrt2 {
		p := 100 - rest
		l.Curve = append(l.Curve, PercentilePoint{p, microsToMillis(h.ValueAtPercentile(p))})
	}
	l.Curve = append(l.Curve, PercentilePoint{100, l.Max})
	return l
}

// summarizeOperations returns the latency statistics of each operation that occurred.
func summarizeOperations(s *histogramSet) (all []Operation) {
	for op := range s {
		var o Operation
		for i, h := range s[op] {
			if h != nil && h.TotalCount() > 0 {
				o.Outcomes = append(o.Outcomes, summarizeLatency(Outcome(i), h, operation(op) == opReserve))
			}
		}
		if o.Outcomes != nil {
			o.Name = operationNames[op]
			all = append(all, o)
		}
	}
	return all
}

// summarizeWindow returns the statistics of one window from the samples that were recorded in it.
func summarizeWindow(s *histogramSet, at, lasted time.Duration) Window {
	w := Window{At: at.Seconds(), Seconds: lasted.Seconds(), Outcomes: make(map[string]int64)}
	for o := range outcomeCount {
		if n := s.offeredCount(o); n > 0 {
			w.Outcomes[o.String()] = n
		}
	}
	if h := s[opReserve][Accepted]; h != nil && h.TotalCount() > 0 {
		w.P50, w.P99 = microsToMillis(h.ValueAtPercentile(50)), microsToMillis(h.ValueAtPercentile(99))
		w.P999, w.Max = microsToMillis(h.ValueAtPercentile(99.9)), microsToMillis(h.Max())
	}
	return w
}
