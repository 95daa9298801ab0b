package platform

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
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
// shared machine, for example in a container with a CPU request but no limit. The result describes the time since the
// previous call. Only Linux reports contention.
func ObtainableCores() float64 {
	return min(Cores(), processContention.estimateCores(time.Now(), float64(runtime.GOMAXPROCS(0))))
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

// estimateCores returns the cores that the process would get if it tried to use maxCores.
func (m *contentionMeter) estimateCores(now time.Time, maxCores float64) float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	elapsed := now.Sub(m.sampledAt)
	if elapsed < minContentionInterval {
		return m.cores
	}
	totalRan, totalWaited := readThreadTimes(m.root)
	ran, waited := totalRan-m.ran, totalWaited-m.waited
	m.cores = maxCores
	// The first sample describes only the start of the process. The totals fall if a thread has ended.
	if !m.sampledAt.IsZero() && ran > 0 && waited > 0 {
		obtainedShare := ran.Seconds() / (ran + waited).Seconds()
		usedCores := ran.Seconds() / elapsed.Seconds() // Threads also wait for each other, which lowers only the share.
		m.cores = max(maxCores*obtainedShare, usedCores, minContendedCores)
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
