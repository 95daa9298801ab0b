package certs

import (
	"time"

	"stockade/internal/platform"
)

const (
	// guaranteedCPUShare is the share of the process's cores that the handshakes of one port get under any load. More
	// connections do not help a saturated process, but probes, operators and new applications must still get in.
	guaranteedCPUShare = 0.2
	// budgetPeriod is the time over which the shares are averaged. It is the default period of a CPU quota, in which a
	// saturated process first runs at full speed, and then not at all.
	budgetPeriod = 100 * time.Millisecond
)

// cpuSource measures the CPU time that a process has and uses. Tests replace it.
type cpuSource struct {
	cores       func() float64
	processTime func() time.Duration
	threadTime  func() time.Duration
}

var systemCPU = cpuSource{
	cores:       func() float64 { return platform.MeasureCPU().Cores },
	processTime: platform.CPUTime,
	threadTime:  platform.ThreadCPUTime,
}

// cpuBudget holds the CPU time that the handshakes of one port may use, in two token buckets. A handshake may start
// while either balance is positive. A cpuBudget is not safe for concurrent use.
type cpuBudget struct {
	source cpuSource

	guaranteed time.Duration // Only handshakes draw on this balance.
	spare      time.Duration // All work of the process draws on this balance, which ends at saturation.

	refilledAt  time.Time
	processTime time.Duration // The CPU time that the process had used at refilledAt.
	cores       float64
}

func newCPUBudget(source cpuSource) cpuBudget {
	return cpuBudget{source: source, refilledAt: time.Now().Add(-budgetPeriod), processTime: source.processTime()}
}

// refill brings both balances up to date.
func (b *cpuBudget) refill() {
	now, processTime := time.Now(), b.source.processTime()
	b.cores = b.source.cores()
	elapsed, used := now.Sub(b.refilledAt), processTime-b.processTime
	b.refilledAt, b.processTime = now, processTime

	b.guaranteed += b.shareOf(elapsed, guaranteedCPUShare)
	b.guaranteed = min(b.guaranteed, b.shareOf(budgetPeriod, guaranteedCPUShare))

	// The debt is limited too, so that handshakes are fast again soon after a long overload.
	spareLimit := b.shareOf(budgetPeriod, 1)
	b.spare += b.shareOf(elapsed, platform.SaturatedCPUShare) - used
	b.spare = max(-spareLimit, min(b.spare, spareLimit))
}

// shareOf returns a share of the CPU time that the process's cores provide during a period.
func (b *cpuBudget) shareOf(period time.Duration, share float64) time.Duration {
	return time.Duration(float64(period) * b.cores * share)
}
