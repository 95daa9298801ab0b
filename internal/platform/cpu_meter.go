package platform

import (
	"os"
	"runtime"
	"sync"
	"time"
)

const (
	// cpuSamplePeriod is the shortest time between two samples. It spans two default periods of a CPU quota.
	cpuSamplePeriod = 200 * time.Millisecond

	// A process is busy as soon as it uses busyCPUShare of its cores. It stays busy until it has used less than
	// quietCPUShare for quietPeriod. A busy leader gets fewer HTTP requests, which lowers its usage. The gap between the
	// shares is wide, so that this relief alone does not bring the requests back.
	busyCPUShare  = 0.6
	quietCPUShare = 0.2
	quietPeriod   = 30 * time.Second
	// maxCountedCores limits the cores that these two shares refer to. Much of a shard's work is sequential, so the
	// leader can be at its limit while further cores are idle.
	maxCountedCores = 2

	// backlogDelay is the scheduling delay from which work piles up in a starved process. A process that only wakes up
	// late on a busy machine has a delay of 1 to 2 ms, and one that cannot keep up mostly has 6 ms or more.
	backlogDelay = 5 * time.Millisecond

	// SaturatedCPUShare is the share of all its cores from which a process is saturated.
	SaturatedCPUShare = 0.9
	// saturationMemory is how long a process then counts as saturated.
	saturationMemory = 5 * time.Second
)

// CPULoad is a result of MeasureCPU.
type CPULoad struct {
	// Cores is the number of cores that the process can obtain, which can be a fraction.
	Cores float64
	// HasSpare is true if the process is not busy, and can take work from others.
	HasSpare bool
	// IsSaturated is true if the process has recently needed nearly all of Cores.
	IsSaturated bool
	// SchedulingDelay is how long a goroutine may have to wait for a core.
	SchedulingDelay time.Duration
}

// MeasureCPU reports whether the process is short of CPU time. Every decision that depends on the CPU load uses this
// one meter:
//
//   - TLS handshakes get a share of Cores (package certs).
//   - Clients send their writes straight to the leader only while it HasSpare (package router).
//   - A leader that IsSaturated balances leadership only to a node that HasSpare (package shard).
//   - A disk does not count as slow if the SchedulingDelay explains its latency (package shard).
//
// The meter compares the CPU time that the process uses with the time that it can obtain. GOMAXPROCS and a CPU quota
// limit the obtainable time. So do other processes on a shared machine, for example in a container with a CPU request
// but no limit. A process that they starve obtains only what it uses. It is therefore saturated as soon as its work piles
// up. Only Linux reports quotas and starvation.
//
// The meter has no goroutine. A call takes a sample if the last one is older than cpuSamplePeriod, and the result
// describes the time between the last two samples. That is real time, so code that runs in virtual time must take the
// function as a setting. MeasureCPU is safe for concurrent use.
func MeasureCPU() CPULoad { return processCPUMeter.measure() }

var processCPUMeter = newCPUMeter(cpuSource{
	now:             Monotonic,
	usedTime:        CPUTime,
	allowedCores:    func() float64 { return min(float64(runtime.GOMAXPROCS(0)), cpuQuota(os.DirFS("/"))) },
	threadTimes:     func() (ran, waited time.Duration) { return readThreadTimes(os.DirFS("/")) },
	schedulingDelay: new(schedulingDelays).sinceLastCall,
})

// cpuSource provides the figures that a cpuMeter samples. Tests replace it.
type cpuSource struct {
	now             func() time.Duration
	usedTime        func() time.Duration
	allowedCores    func() float64 // The result changes if a container is resized while it runs.
	threadTimes     func() (ran, waited time.Duration)
	schedulingDelay func() time.Duration
}

// cpuMeter implements MeasureCPU.
type cpuMeter struct {
	source cpuSource

	mu             sync.Mutex // Guards the following fields.
	contention     contention
	sampledAt      time.Duration
	usedTime       time.Duration // The total at sampledAt.
	busyUntil      time.Duration
	saturatedUntil time.Duration
	load           CPULoad // The result at sampledAt.
}

func newCPUMeter(source cpuSource) *cpuMeter {
	now := source.now()
	return &cpuMeter{source: source, contention: contention{sampledAt: now}, sampledAt: now, usedTime: source.usedTime()}
}

func (m *cpuMeter) measure() CPULoad {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := m.source.now(); now-m.sampledAt >= cpuSamplePeriod {
		m.sample(now)
	} else if m.load.Cores == 0 { // It is too early for the first sample.
		m.load = CPULoad{Cores: m.source.allowedCores(), HasSpare: true}
	}
	return m.load
}

func (m *cpuMeter) sample(now time.Duration) {
	usedTime := m.source.usedTime()
	usedCores := (usedTime - m.usedTime).Seconds() / (now - m.sampledAt).Seconds()
	allowedCores, delay := m.source.allowedCores(), m.source.schedulingDelay()
	cores := min(allowedCores, m.contention.obtainableCores(now, m.source.threadTimes))
	limit := allowedCores
	if delay >= backlogDelay {
		limit = cores
	}
	if usedCores >= SaturatedCPUShare*limit {
		m.saturatedUntil = now + saturationMemory
	}
	share := usedCores / min(limit, maxCountedCores)
	wasBusy := m.busyUntil > m.sampledAt
	if share >= busyCPUShare || wasBusy && share >= quietCPUShare {
		m.busyUntil = now + quietPeriod
	}
	m.sampledAt, m.usedTime = now, usedTime
	m.load = CPULoad{
		Cores:           cores,
		HasSpare:        now >= m.busyUntil,
		IsSaturated:     now < m.saturatedUntil,
		SchedulingDelay: delay,
	}
}
