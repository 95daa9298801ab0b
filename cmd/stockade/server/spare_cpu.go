package server

import (
	"sync"
	"time"

	"stockade/internal/platform"
)

const (
	// A node is busy as soon as it uses busyCPUShare of its cores. It stays busy until it has used less than
	// quietCPUShare for quietPeriod. A busy leader sheds HTTP requests, which lowers its usage. The gap between the shares
	// is wide, so that this relief alone does not bring the requests back.
	busyCPUShare  = 0.6
	quietCPUShare = 0.2
	quietPeriod   = 30 * time.Second
	// maxCountedCores limits the cores that the shares refer to. Much of a shard's work is sequential, so the leader can
	// be saturated while further cores are idle.
	maxCountedCores = 2
	// minCPUSamplePeriod spans two default periods of a CPU quota.
	minCPUSamplePeriod = 200 * time.Millisecond
)

// cpuMonitor decides whether the process has spare CPU time. It takes samples only when it is queried, and is safe for
// concurrent use.
type cpuMonitor struct {
	cpuTime func() time.Duration
	cores   func() float64

	mu             sync.Mutex
	sampledAt      time.Time
	sampledCPUTime time.Duration
	busyUntil      time.Time // The process is busy if this is after sampledAt.
}

func newCPUMonitor() *cpuMonitor {
	return &cpuMonitor{cpuTime: platform.CPUTime, cores: countedCores, sampledAt: time.Now(), sampledCPUTime: platform.CPUTime()}
}

func countedCores() float64 { return min(maxCountedCores, platform.Cores()) }

func (m *cpuMonitor) hasSpareCPU() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); now.Sub(m.sampledAt) >= minCPUSamplePeriod {
		m.takeSample(now)
	}
	return !m.isBusy()
}

func (m *cpuMonitor) isBusy() bool { return m.busyUntil.After(m.sampledAt) }

func (m *cpuMonitor) takeSample(now time.Time) {
	cpuTime := m.cpuTime()
	usedCores := (cpuTime - m.sampledCPUTime).Seconds() / now.Sub(m.sampledAt).Seconds()
	share := usedCores / m.cores()
	if share >= busyCPUShare || m.isBusy() && share >= quietCPUShare {
		m.busyUntil = now.Add(quietPeriod)
	}
	m.sampledAt, m.sampledCPUTime = now, cpuTime
}
