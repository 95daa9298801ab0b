package platform

import (
	"math"
	"runtime/metrics"
	"testing"
	"time"
)

func TestSchedulingDelayDescribesRecentWaits(t *testing.T) {
	buckets := []float64{math.Inf(-1), 0, 0.001, 0.04, math.Inf(1)}
	var delays schedulingDelays
	for _, step := range []struct {
		name   string
		totals []uint64
		want   time.Duration
	}{
		{"one outlier", []uint64{0, 900, 99, 1}, time.Millisecond},
		{"overload", []uint64{0, 990, 99, 11}, 40 * time.Millisecond},
		{"no waits", []uint64{0, 990, 99, 11}, 0},
		{"short waits", []uint64{0, 1000, 99, 11}, 0},
	} {
		if got := delays.quantileOfNewWaits(&metrics.Float64Histogram{Counts: step.totals, Buckets: buckets}); got != step.want {
			t.Errorf("%s: the delay is %v, want %v", step.name, got, step.want)
		}
	}
}
