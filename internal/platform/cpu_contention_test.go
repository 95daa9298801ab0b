package platform

import (
	"math"
	"testing"
	"testing/fstest"
	"time"
)

// TestContentionLowersTheCores measures one second of a process that has two equal threads.
func TestContentionLowersTheCores(t *testing.T) {
	unlimited := math.Inf(1)
	for name, test := range map[string]struct {
		statistics string // The nanoseconds of running and of waiting, and the number of time slices.
		want       float64
	}{
		"an idle process wakes up late":     {"1000000 9000000 5", unlimited},
		"a busy process mostly runs":        {"700000000 300000000 5", unlimited},
		"other processes take 80%":          {"200000000 800000000 5", 0.4},
		"the machine has stalled":           {"1000 999999000 5", minContendedCores},
		"the system reports no such figure": {"", unlimited},
	} {
		root := fstest.MapFS{}
		m := contentionMeter{root: root}
		start := time.Now()
		m.estimateCores(start)
		root["proc/self/task/1/schedstat"] = &fstest.MapFile{Data: []byte(test.statistics)}
		root["proc/self/task/2/schedstat"] = &fstest.MapFile{Data: []byte(test.statistics)}
		if got := m.estimateCores(start.Add(time.Second)); got != test.want {
			t.Errorf("%s: estimateCores returned %v, want %v", name, got, test.want)
		}
		if got := m.estimateCores(start.Add(2 * time.Second)); got != unlimited {
			t.Errorf("%s: estimateCores returned %v after a second without waits, want no limit", name, got)
		}
	}
}
