package raftfsm

import "time"

const (
	// throughputWindow is the busy time over which throughput is averaged. It covers some tens of entries on a slow
	// disk, and is short enough to follow changes.
	throughputWindow = 200 * time.Millisecond
	// minBusyTimeForEstimate is the busy time that must be measured before the estimate is used.
	minBusyTimeForEstimate = 10 * time.Millisecond
)

// throughputEstimator measures how fast commands are committed while the shard is busy, which means that more
// commands are queued each time an entry is applied. It discards its estimate when the queue is empty at that
// moment, because no command then waits long enough to need one. The lock of pendingSet guards it.
type throughputEstimator struct {
	decayedCommandCount float64 // The decaying count of commands that were committed while busy.
	decayedBusyTime     time.Duration
	lastAppliedAt       time.Time // The time at which the last entry was applied.
	wasBusy             bool      // Commands were queued at that time.
}

// recordCommit records that an entry with n commands was applied, and whether more commands are queued.
func (p *throughputEstimator) recordCommit(n int, moreQueued bool, now time.Time) {
	if p.wasBusy {
		elapsed := now.Sub(p.lastAppliedAt)
		keep := max(0, 1-float64(elapsed)/float64(throughputWindow))
		p.decayedCommandCount = keep*p.decayedCommandCount + float64(n)
		p.decayedBusyTime = time.Duration(keep*float64(p.decayedBusyTime)) + elapsed
	}
	if !moreQueued {
		p.decayedCommandCount, p.decayedBusyTime = 0, 0
	}
	p.lastAppliedAt, p.wasBusy = now, moreQueued
}

// estimateWait returns the estimated time to commit n commands, or zero if there is no estimate.
func (p *throughputEstimator) estimateWait(n int) time.Duration {
	if p.decayedBusyTime < minBusyTimeForEstimate || p.decayedCommandCount < 1 {
		return 0
	}
	return time.Duration(float64(n) / p.decayedCommandCount * float64(p.decayedBusyTime))
}
