package backupcmd

import (
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
)

func TestDescribeMissingChanges(t *testing.T) {
	taken := time.Date(2027, 1, 1, 10, 0, 0, 0, time.UTC)
	local := func(d time.Duration) string { return taken.Add(d).Local().Format("2006-01-02 15:04:05.000 MST") }
	times := strings.NewReplacer("$0", local(0), "$5ms", local(5*time.Millisecond), "$1m", local(time.Minute))
	for _, c := range []struct {
		anchors int
		ends    []time.Duration // The end of each shard, after the backup time.
		want    string
	}{
		{1, []time.Duration{-time.Hour, -time.Hour}, "all changes since $0."},
		{1, []time.Duration{5 * time.Millisecond, 0}, "all changes since $5ms."},
		{1, []time.Duration{time.Minute, 0}, "some orders since $0, and all stock changes after $1m."},
		{1, []time.Duration{0, time.Minute}, "some orders since $0, and all stock changes after $0."},
		{2, []time.Duration{0, time.Minute}, "some orders and stock changes since $0, and all of them after $1m."},
	} {
		h := &raftfsm.BackupHeader{TakenAt: taken, InitialActiveShards: c.anchors}
		for _, end := range c.ends {
			h.Shards = append(h.Shards, raftfsm.ShardBackupInfo{LogTime: allocator.Millis(taken.Add(end).UnixMilli())})
		}
		if got, want := DescribeMissingChanges(h), "MISSING: "+times.Replace(c.want); got != want {
			t.Errorf("with %d anchor shards and the ends %v, the text is %q, want %q", c.anchors, c.ends, got, want)
		}
	}
}
