package platform

import (
	"fmt"
	"io/fs"
	"math"
	"time"
)

const (
	// minContentionInterval is the shortest time over which contention is measured. It spans many time slices.
	minContentionInterval = 500 * time.Millisecond
	// minContendedCores keeps one stall of the machine from making a process look as if it had no CPU time at all.
	minContendedCores = 0.1
)

// contention compares the time for which the threads of the process have run with the time for which they have waited
// for a core.
type contention struct {
	sampledAt    time.Duration
	ran, waited  time.Duration // The totals at sampledAt.
	starvedCores float64       // The cores that the process obtained before sampledAt, or 0 if it was not starved.
}

// obtainableCores returns the cores that a starved process has obtained. It returns infinity if the process is not starved.
func (c *contention) obtainableCores(now time.Duration, threadTimes func() (ran, waited time.Duration)) float64 {
	if elapsed := now - c.sampledAt; elapsed >= minContentionInterval {
		totalRan, totalWaited := threadTimes()
		c.starvedCores = starvedCores(elapsed, totalRan-c.ran, totalWaited-c.waited)
		c.sampledAt = now
		c.ran, c.waited = totalRan, totalWaited
	}
	if c.starvedCores == 0 {
		return math.Inf(1)
	}
	return c.starvedCores
}

// starvedCores returns the cores that a process has obtained in an interval, or 0 if it was not starved. A starved
// process obtains less than busyCPUShare of the time that it asks for, so its usage alone would not show it as busy.
func starvedCores(elapsed, ran, waited time.Duration) float64 {
	// The totals fall if a thread has ended, which makes the sample useless. The threads of an idle process can also
	// wait longer than they run, but only for a small part of the time.
	if ran <= 0 || waited <= elapsed/2 || ran.Seconds() >= busyCPUShare*(ran+waited).Seconds() {
		return 0
	}
	return max(ran.Seconds()/elapsed.Seconds(), minContendedCores)
}

// readThreadTimes returns how long the threads of the process have run, and how long they have waited for a core. It
// returns zeros if the system does not report that.
func readThreadTimes(root fs.FS) (ran, waited time.Duration) {
	const threadsDir = "proc/self/task"
	threads, _ := fs.ReadDir(root, threadsDir)
	for _, thread := range threads {
		var threadRan, threadWaited time.Duration
		statistics := readOptionalFile(root, threadsDir+"/"+thread.Name()+"/schedstat")
		if _, err := fmt.Sscan(statistics, &threadRan, &threadWaited); err == nil {
			ran += threadRan
			waited += threadWaited
		}
	}
	return ran, waited
}
