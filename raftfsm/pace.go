package raftfsm

import "time"

const (
	// throughputWindow is the busy time over which throughput is averaged. It covers some tens of entries on a slow
	// disk, and is short enough to follow changes.
	paceMemory = 200 * time.Millisecond
	// minBusyTime is the busy time that must be measured before the estimate is used.
	paceLeast = 10 * time.Millisecond
)

// throughputEstimator measures how fast commands are committed while more are queued than fit into one entry. It
// has no estimate while every entry empties the queue, because no command then waits long enough to need one. The
// lock of pendingSet guards it.
type pace struct {
	commands float64 // The decaying count of commands that were committed while busy.
	busy     time.Duration
	last     time.Time // The time at which the last entry was applied.
	backlog  bool      // Commands were queued at that time.
}

// recordCommit records that an entry with n commands was applied, and whether more commands are queued.
func (p *pace) committed(n int, backlog bool, now time.Time) {
	if p.backlog {
		elapsed := now.Sub(p.last)
		keep := max(0, 1-float64(elapsed)/float64(paceMemory))
		p.commands = keep*p.commands + float64(n)
		p.busy = time.Duration(keep*float64(p.busy)) + elapsed
	}
	if !backlog {
		p.commands, p.busy = 0, 0
	}
	p.last, p.backlog = now, backlog
}

// estimateWait returns the estimated time to commit n commands, or zero if there is no estimate.
func (p *pace) wait(n int) time.Duration {
	if p.busy < paceLeast || p.commands < 1 {
		return 0
	}
	return time.Duration(float64(n) / p.commands * float64(p.busy))
}
