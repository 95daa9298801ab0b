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
		threadTimes := func() (ran, waited time.Duration) { return readThreadTimes(root) }
		root["proc/self/task/1/schedstat"] = &fstest.MapFile{Data: []byte(test.statistics)}
		root["proc/self/task/2/schedstat"] = &fstest.MapFile{Data: []byte(test.statistics)}
		var c contention
		if got := c.obtainableCores(time.Second, threadTimes); got != test.want {
			t.Errorf("%s: obtainableCores returned %v, want %v", name, got, test.want)
		}
		if got := c.obtainableCores(2*time.Second, threadTimes); got != unlimited {
			t.Errorf("%s: obtainableCores returned %v after a second without waits, want no limit", name, got)
		}
	}
}
