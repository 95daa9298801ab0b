package exporter

import (
	"sync"
	"time"
)

// maxStreamSilence is how long a healthy stream can be silent. Nodes send a checkpoint every 15 seconds.
const maxStreamSilence = 20 * time.Second

// takeoverProbation is how long an exporter that has failed keeps its lag on standby. Two failing exporters take turns,
// and would otherwise reset each other's lag. The period exceeds the timeout of a write.
const takeoverProbation = 80 * time.Second

// lagTracker determines the age of the oldest undelivered event. That event can be in the exporter, in the cluster as
// a checkpoint has reported, or unknown because the stream is silent. A lagTracker is safe for concurrent use.
type lagTracker struct {
	mu    sync.Mutex
	state lagState
}

// lagState contains the evidence of undelivered events. A zero time means that there is no such evidence.
type lagState struct {
	oldestInWrite   time.Time // The oldest event of a write that has not succeeded yet.
	oldestInCluster time.Time // The time from which the cluster has unsent events, according to its checkpoints.
	deliveredUntil  time.Time // The time of the last line that was delivered.
	isStreaming     bool      // A write has succeeded since the last interruption.
	failedAt        time.Time // The last failure of this process.
	standbyVersion  string    // The version of the destination that a standby saw last.
}

// current returns the lag, which is 0 if all events are delivered. oldestQueued comes from the deliveryStatus.
func (l *lagTracker) current(oldestQueued time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.state
	oldest := earliest(s.oldestInWrite, oldestQueued, s.oldestInCluster)
	if !s.isStreaming || time.Since(s.deliveredUntil) > maxStreamSilence {
		oldest = earliest(oldest, s.deliveredUntil)
	}
	if oldest.IsZero() {
		return 0
	}
	return max(time.Since(oldest), 0) // The cluster's clock can be ahead.
}

// restart begins an export. Until the first events arrive, the lag counts from now.
func (l *lagTracker) restart() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = lagState{deliveredUntil: time.Now()}
}

// recordStandby records that another process is responsible for the events. A working exporter writes at each
// checkpoint, so a destination whose version stops changing counts as a silent stream.
func (l *lagTracker) recordStandby(version string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.state.failedAt) < takeoverProbation {
		return
	}
	if version != l.state.standbyVersion {
		l.state = lagState{deliveredUntil: time.Now(), standbyVersion: version}
	}
	l.state.isStreaming = true
}

// recordFailure records that the stream or the destination has failed.
func (l *lagTracker) recordFailure() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.failedAt = time.Now()
}

// recordInterruption records that an export or a standby has ended.
func (l *lagTracker) recordInterruption() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.isStreaming = false
}

// beginWrite records the events of a batch as undelivered.
func (l *lagTracker) beginWrite(batch *eventBatch) {
	var oldest time.Time
	for i := range batch.events {
		oldest = earliest(oldest, batch.events[i].Timestamp.Time())
	}
	for i := range batch.checkpoints {
		oldest = earliest(oldest, batch.checkpoints[i].BehindSince.Time())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.oldestInWrite = earliest(l.state.oldestInWrite, oldest)
}

// endWrite records that a batch was written.
func (l *lagTracker) endWrite(batch *eventBatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.state
	s.oldestInWrite = time.Time{}
	for i := range batch.checkpoints {
		checkpoint := &batch.checkpoints[i]
		if checkpoint.Stalled { // A new stream does not know how far behind an unreadable shard already was.
			s.oldestInCluster = earliest(s.oldestInCluster, checkpoint.BehindSince.Time())
		} else {
			s.oldestInCluster = checkpoint.BehindSince.Time()
		}
	}
	s.deliveredUntil = time.Now()
	if batch.last.Type != "" {
		s.deliveredUntil = batch.last.Timestamp.Time()
	}
	s.isStreaming = true
}

// earliest returns the earliest of the times that are not zero, or zero if all are.
func earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if first.IsZero() || !t.IsZero() && t.Before(first) {
			first = t
		}
	}
	return first
}
