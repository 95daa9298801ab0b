package wal

import (
	"slices"
	"sync"
	"time"
)

const (
	// latencyWindow is the period whose fsyncs determine the typical latency, and maxLatencySamples limits their number.
	latencyWindow     = 2 * time.Second
	maxLatencySamples = 32

	// minPendingAge is the age from which an unfinished write counts toward the latency. A busy WAL nearly always has
	// an unfinished write, and that write is more likely to be an outlier than a typical one.
	minPendingAge = 500 * time.Millisecond

	// idleAfter is how long after its last fsync the WAL counts as idle.
	idleAfter = 500 * time.Millisecond
)

// recentFsyncs records the durations of the latest fsyncs. The zero value is ready to use.
type recentFsyncs struct {
	mu      sync.Mutex
	samples [maxLatencySamples]fsyncSample // a ring buffer
	newest  int
}

type fsyncSample struct {
	endedAt  time.Time
	duration time.Duration
}

func (r *recentFsyncs) record(duration time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest = (r.newest + 1) % maxLatencySamples
	r.samples[r.newest] = fsyncSample{time.Now(), duration}
}

// lastEndedAt returns when the latest fsync ended, or the zero time if there was none.
func (r *recentFsyncs) lastEndedAt() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.samples[r.newest].endedAt
}

// median returns the median duration of the fsyncs within latencyWindow. Without any, it returns the duration of
// the latest fsync.
func (r *recentFsyncs) median() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	durations := make([]time.Duration, 0, maxLatencySamples)
	for i, s := range r.samples {
		if i == r.newest || now.Sub(s.endedAt) < latencyWindow {
			durations = append(durations, s.duration)
		}
	}
	slices.Sort(durations)
	return durations[(len(durations)-1)/2]
}

// recordWrite records a completed write with one fsync.
func (wal *WAL) recordWrite(total, fsync time.Duration) {
	wal.recentFsyncs.record(fsync)
	wal.cfg.OnWrite(total, fsync)
}

// FsyncLatency returns the typical duration of the recent fsyncs, or the age of a write that has been pending for
// longer. It returns 0 before the first fsync. Call ProbeIfIdle regularly to keep the result current.
func (wal *WAL) FsyncLatency() time.Duration {
	latency := wal.recentFsyncs.median()
	if began := wal.frameWrite.startedAt.Load(); began != nil && time.Since(*began) >= minPendingAge {
		return max(latency, time.Since(*began))
	}
	return latency
}

// ProbeIfIdle starts to write an empty frame if the WAL is idle, to measure the disk. It does not block.
func (wal *WAL) ProbeIfIdle() {
	if wal.frameWrite.startedAt.Load() != nil || time.Since(wal.recentFsyncs.lastEndedAt()) < idleAfter {
		return
	}
	wal.mu.Lock()
	defer wal.mu.Unlock()
	wal.nextBatch.isProbe = true
	wal.wakeWriter()
}
