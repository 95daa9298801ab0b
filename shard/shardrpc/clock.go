package shardrpc

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
)

// logTimeRefreshAge is how long a process extrapolates from a sample of log time before it requests a new one. The
// local clock drifts, and may stop while the machine is suspended.
const logTimeRefreshAge = time.Second

// logTimeSample is a log time that a leader reported, together with the local time at which the report arrived.
type logTimeSample struct {
	logTime    time.Time
	receivedAt time.Time // on this process's monotonic clock
	refreshAge time.Duration
}

// extrapolate returns the current log time according to the sample.
func (s *logTimeSample) extrapolate() time.Time { return s.logTime.Add(time.Since(s.receivedAt)) }

// needsRefresh reports whether the sample is missing or too old.
func (s *logTimeSample) needsRefresh() bool {
	return s == nil || time.Since(s.receivedAt) > s.refreshAge
}

// EstimatedLogTime estimates the current log time, which is the clock that leaders use to start sales and expire
// reservations. It uses the log time of shard 0, because every cluster has that shard and the others differ by a few
// seconds at most. Until the leader of shard 0 has reported its log time, it returns the wall-clock time.
func (d *Directory) EstimatedLogTime() time.Time {
	r := d.pollLogTime()
	if r == nil {
		return d.wallClock()
	}
	return r.extrapolate()
}

// AdvanceLogTime reports that the shards' log time has jumped to at least the given time. The estimate follows at once,
// because a process that has been idle would otherwise serve its next request with the time from before the jump.
func (d *Directory) AdvanceLogTime(to allocator.Millis) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.minLogTime = max(d.minLogTime, to)
	at := time.UnixMilli(int64(to))
	if sample := d.logTime.Load(); sample != nil && sample.extrapolate().Before(at) {
		d.logTime.Store(&logTimeSample{logTime: at, receivedAt: time.Now()}) // The next use requests a new sample.
	}
}

// pollLogTime returns the latest sample, which may be nil. If that needs a refresh, it schedules a request for the
// status of the leader of shard 0.
func (d *Directory) pollLogTime() *logTimeSample {
	sample := d.logTime.Load()
	if sample.needsRefresh() {
		select {
		case d.logTimeRequested <- struct{}{}:
		default: // A request is already scheduled.
		}
	}
	return sample
}

// refreshLogTime requests the status of the leader of shard 0 whenever a new sample is wanted, until ctx ends. It
// searches for another leader only if that leader provides no sample, because every busy process wants one each second.
func (d *Directory) refreshLogTime(ctx context.Context) {
	for {
		select {
		case <-d.logTimeRequested:
		case <-ctx.Done():
			return
		}
		if leader, _, ok := d.knownLeader(0); ok && d.logTime.Load().needsRefresh() {
			_ = d.fetchStatus(ctx, leader) // After a failure, the sample still needs a refresh.
		}
		if d.logTime.Load().needsRefresh() {
			d.SearchLeader(0)
			sleep.For(ctx, refreshInterval)
		}
	}
}

// learnLogTime stores the log time from s if s is the status of the leader of shard 0. It ignores a status from before
// a jump. The caller must hold d.mu.
func (d *Directory) learnLogTime(s *ShardStatus, hasSpareCPU bool) {
	if s.Shard != 0 || !s.IsReadyLeader || s.LogTime <= 0 || s.LogTime < d.minLogTime {
		return
	}
	refreshAge := logTimeRefreshAge
	if hasSpareCPU {
		refreshAge = spareCPURefreshAge
	}
	d.logTime.Store(&logTimeSample{time.UnixMilli(int64(s.LogTime)), time.Now(), refreshAge})
}
