package platform

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"sync"
	"time"
)

const (
	// minContentionInterval is the shortest time over which contention is measured. It spans many time slices.
	minContentionInterval = 500 * time.Millisecond
	// minContendedCores keeps one stall of the machine from making a process look as if it had no CPU time at all.
	minContendedCores = 0.1
)

var processContention = contentionMeter{root: os.DirFS("/")}

// ObtainableCores is like Cores, but excludes the CPU time that other processes take from this one. That happens on a
// shared machine, for example in a container with a CPU request but no limit. The result describes the time between
// the last two samples, which are at least minContentionInterval apart. Only Linux reports contention.
func ObtainableCores() float64 {
	return min(Cores(), processContention.estimateCores(time.Now()))
}

// contentionMeter compares the time for which the threads of the process have run with the time for which they have
// waited for a core. It is safe for concurrent use.
type contentionMeter struct {
	root fs.FS

	mu          sync.Mutex
	sampledAt   time.Time
	ran, waited time.Duration // The totals at sampledAt.
	cores       float64       // The estimate at sampledAt.
}

// estimateCores returns the cores that a starved process has obtained. It returns infinity if the process is not starved.
func (m *contentionMeter) estimateCores(now time.Time) float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	elapsed := now.Sub(m.sampledAt)
	if elapsed.Abs() < minContentionInterval {
		return m.cores
	}
	totalRan, totalWaited := readThreadTimes(m.root)
	ran, waited := totalRan-m.ran, totalWaited-m.waited
	m.cores = math.Inf(1)
	// The threads of an idle process can also wait longer than they run, but only for a small part of the time.
	// The totals fall if a thread has ended, which makes the sample useless.
	if isStarved := elapsed > 0 && ran > 0 && waited > ran && waited > elapsed/2; isStarved {
		m.cores = max(ran.Seconds()/elapsed.Seconds(), minContendedCores)
	}
	m.sampledAt = now
	m.ran, m.waited = totalRan, totalWaited
	return m.cores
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
