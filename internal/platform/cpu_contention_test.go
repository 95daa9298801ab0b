package platform

import (
	"math"
	"testing"
	"testing/fstest"
	"time"
)

// TestContentionLowersTheCores measures one second of a process that may use four cores, and has two equal threads.
func TestContentionLowersTheCores(t *testing.T) {
	for name, test := range map[string]struct {
		statistics string // The nanoseconds of running and of waiting, and the number of time slices.
		want       float64
	}{
		"the process is almost idle":        {"1000000 0 5", 4},
		"other processes take 80%":          {"200000000 800000000 5", 0.8},
		"the process uses more than that":   {"200000000 7800000000 5", 0.4},
		"the machine has stalled":           {"1000 999999000 5", minContendedCores},
		"the system reports no such figure": {"", 4},
	} {
		root := fstest.MapFS{}
		m := contentionMeter{root: root}
		start := time.Now()
		m.estimateCores(start, 4)
		root["proc/self/task/1/schedstat"] = &fstest.MapFile{Data: []byte(test.statistics)}
		root["proc/self/task/2/schedstat"] = &fstest.MapFile{Data: []byte(test.statistics)}
		if got := m.estimateCores(start.Add(time.Second), 4); math.Abs(got-test.want) > 0.001 {
			t.Errorf("%s: estimateCores returned %v, want %v", name, got, test.want)
		}
		if got := m.estimateCores(start.Add(2*time.Second), 4); got != 4 {
			t.Errorf("%s: estimateCores returned %v after a second without waits, want 4", name, got)
		}
	}
}
