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
	// A node is saturated for saturationMemory after it has used saturatedCPUShare of all its cores.
	saturatedCPUShare = 0.9
	saturationMemory  = 5 * time.Second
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
	saturatedUntil time.Time
}

func newCPUMonitor() *cpuMonitor {
	return &cpuMonitor{cpuTime: platform.CPUTime, cores: platform.Cores, sampledAt: time.Now(), sampledCPUTime: platform.CPUTime()}
}

func (m *cpuMonitor) hasSpareCPU() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sampleIfDue(time.Now())
	return !m.isBusy()
}

func (m *cpuMonitor) isSaturated() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sampleIfDue(time.Now())
	return m.saturatedUntil.After(m.sampledAt)
}

func (m *cpuMonitor) isBusy() bool { return m.busyUntil.After(m.sampledAt) }

func (m *cpuMonitor) sampleIfDue(now time.Time) {
	if now.Sub(m.sampledAt) < minCPUSamplePeriod {
		return
	}
	cpuTime := m.cpuTime()
	usedCores := (cpuTime - m.sampledCPUTime).Seconds() / now.Sub(m.sampledAt).Seconds()
	cores := m.cores()
	if usedCores >= saturatedCPUShare*cores {
		m.saturatedUntil = now.Add(saturationMemory)
	}
	share := usedCores / min(cores, maxCountedCores)
	if share >= busyCPUShare || m.isBusy() && share >= quietCPUShare {
		m.busyUntil = now.Add(quietPeriod)
	}
	m.sampledAt, m.sampledCPUTime = now, cpuTime
}
