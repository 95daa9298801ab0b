package shardrpc

import "time"

// logTimeMaxAge is for how long a process goes on from what it was told of log time before it asks again: its own clock
// drifts, and may stand still while the machine sleeps.
const logTimeMaxAge = time.Second

// logTimeSample is log time at some moment.
type logTimeSample struct {
	logTime    time.Time
	receivedAt time.Time // by the clock of this process, which goes on steadily
}

// Now is log time as far as this process knows it, by which leaders decide when sales open and holds end. It is that of
// shard 0, which every cluster has; the others differ by seconds at the most. Until its leader has told it, it is the
// time of day.
func (d *Directory) Now() time.Time {
	r := d.logTime.Load()
	if r == nil || time.Since(r.receivedAt) > logTimeMaxAge {
		d.Refresh()
	}
	if r == nil {
		return time.Now()
	}
	return r.logTime.Add(time.Since(r.receivedAt))
}

// learnLogTime takes log time from the status of a shard's leader.
func (d *Directory) learnLogTime(s *ShardStatus) {
	if s.Shard == 0 && s.Ready && s.LogTime > 0 {
		d.logTime.Store(&logTimeSample{time.UnixMilli(int64(s.LogTime)), time.Now()})
	}
}
