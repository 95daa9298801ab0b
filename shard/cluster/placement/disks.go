package placement

import (
	"slices"
	"time"
)

// A commit waits for the leader's own fsync, but only for the fastest followers. A node whose disk is much slower
// than those of the other nodes therefore harms sales only while it leads. This file decides when that is the case.
const (
	// A disk is slow if its latency exceeds both SlowFsync and slowFactor times the baseline, for slowAfter.
	SlowFsync  = 30 * time.Millisecond
	slowFactor = 4
	slowAfter  = 3 * time.Second

	// A slow disk has recovered if its latency stays at or below fastFsync for fastAfter.
	fastFsync = 20 * time.Millisecond
	fastAfter = 10 * time.Second

	// A slow disk has also recovered if its latency stays within equalFactor times the baseline for equalAfter. That
	// is needed where no disk is ever fast. The long wait keeps leadership in place while all disks are briefly slow.
	equalFactor = 2
	equalAfter  = 5 * time.Minute
)

// DiskSampleInterval is the time between two samples for DiskState.Next.
const DiskSampleInterval = time.Second

// DiskSample is one measurement of a node's disk.
type DiskSample struct {
	// Latency is the node's fsync latency.
	Latency time.Duration
	// Baseline is the fsync latency of a quorum without the node. It is 0 if there is no such quorum.
	Baseline time.Duration
	// SchedulingDelay is how long the node's goroutines wait for a core. On an overloaded node, this delay makes every
	// fsync appear slower.
	SchedulingDelay time.Duration
}

// IsSlow reports whether commits would be much faster without the node's disk.
func (s DiskSample) IsSlow() bool {
	return s.Baseline > 0 && s.Latency > max(SlowFsync, slowFactor*s.Baseline, slowFactor*s.SchedulingDelay)
}

// DiskState says whether a node should avoid leading because of its disk. The zero value is a disk that is not slow.
type DiskState struct {
	Slow bool
	// These fields hold how long each condition has been true without interruption.
	slowFor, fastFor, equalFor time.Duration
}

// Next returns the state after another sample.
func (s DiskState) Next(sample DiskSample) DiskState {
	s.slowFor = extendIf(s.slowFor, sample.IsSlow())
	s.fastFor = extendIf(s.fastFor, sample.Latency <= fastFsync)
	s.equalFor = extendIf(s.equalFor, sample.Latency <= equalFactor*sample.Baseline)
	switch {
	case s.slowFor >= slowAfter:
		s.Slow = true
	case s.fastFor >= fastAfter, s.equalFor >= equalAfter:
		s.Slow = false
	}
	return s
}

// extendIf returns the length of a streak after another sample, which continues or ends the streak.
func extendIf(streak time.Duration, continues bool) time.Duration {
	if !continues {
		return 0
	}
	return streak + DiskSampleInterval
}

// QuorumLatency returns the fsync latency of the fastest quorum of a shard with the given number of replicas. The
// argument latencies has an element for each replica that may be part of that quorum. The result is 0 if there are too
// few of them.
func QuorumLatency(latencies []time.Duration, replicas int) time.Duration {
	quorum := replicas/2 + 1
	if len(latencies) < quorum {
		return 0
	}
	return slices.Sorted(slices.Values(latencies))[quorum-1]
}
