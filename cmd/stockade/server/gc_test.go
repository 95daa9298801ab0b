package server

import (
	"math"
	"runtime/debug"
	"testing"
)

func TestGCPercent(t *testing.T) {
	for name, c := range map[string]struct {
		baseBytes  uint64
		limitBytes int64
		want       int
	}{
		"an empty heap":            {0, math.MaxInt64, 2400},
		"a small heap":             {12 << 20, 1 << 30, 800},
		"a large heap":             {200 << 20, 1 << 30, 100},
		"a low limit":              {8 << 20, 128 << 20, 200},
		"a low limit that is near": {40 << 20, 128 << 20, 100},
	} {
		if got := gcPercentFor(c.baseBytes, c.limitBytes); got != c.want {
			t.Errorf("%s: GOGC is %d, want %d", name, got, c.want)
		}
	}
}

func TestGarbageAllowanceRespectsGOGC(t *testing.T) {
	before := debug.SetGCPercent(defaultGCPercent)
	defer debug.SetGCPercent(before)
	for setting, wantRaised := range map[string]bool{"": true, "100": false} {
		t.Setenv("GOGC", setting)
		applyGarbageAllowance(minHeapBytes, math.MaxInt64)
		if got := debug.SetGCPercent(defaultGCPercent); (got > defaultGCPercent) != wantRaised {
			t.Errorf("GOGC=%s: the percentage is %d, want it raised: %v", setting, got, wantRaised)
		}
	}
}
