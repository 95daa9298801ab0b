package backupcmd

import (
	"testing"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
)

func TestDescribeMissingChanges(t *testing.T) {
	taken := time.Date(2027, 1, 1, 10, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		anchors int
		ends    []time.Duration // The end of each shard, after the backup time.
		want    string
	}{
		{1, []time.Duration{-time.Hour, -time.Hour}, "all changes since 2027-01-01T10:00:00.000Z."},
		{1, []time.Duration{5 * time.Millisecond, 0}, "all changes since 2027-01-01T10:00:00.005Z."},
		{1, []time.Duration{time.Minute, 0}, "some orders since 2027-01-01T10:00:00.000Z, and all stock changes after 2027-01-01T10:01:00.000Z."},
		{1, []time.Duration{0, time.Minute}, "some orders since 2027-01-01T10:00:00.000Z, and all stock changes after 2027-01-01T10:00:00.000Z."},
		{2, []time.Duration{0, time.Minute}, "some orders and stock changes since 2027-01-01T10:00:00.000Z, and all of them after 2027-01-01T10:01:00.000Z."},
	} {
		h := &raftfsm.BackupHeader{TakenAt: taken, InitialActiveShards: c.anchors}
		for _, end := range c.ends {
			h.Shards = append(h.Shards, raftfsm.ShardBackupInfo{LogTime: allocator.Millis(taken.Add(end).UnixMilli())})
		}
		if got := DescribeMissingChanges(h); got != "MISSING: "+c.want {
			t.Errorf("with %d anchor shards and the ends %v, the text is %q, want %q", c.anchors, c.ends, got, c.want)
		}
	}
}
