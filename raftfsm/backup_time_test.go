package raftfsm

import (
	"testing"
	"time"

	"stockade/allocator"
)

// TestEarliestLogTime checks that an idle shard does not make old, purged orders look lost after a restore.
func TestEarliestLogTime(t *testing.T) {
	const hour, taken = 3_600_000, 1_800_000_000_000
	for logTime, want := range map[allocator.Millis]allocator.Millis{taken - 5: taken - 5, taken + 9: taken + 1, 0: taken - hour} {
		h := BackupHeader{TakenAt: time.UnixMilli(taken), Shards: []ShardBackupInfo{{LogTime: taken + 1}, {LogTime: logTime}}}
		if got := h.EarliestLogTime(); got != want {
			t.Errorf("with a shard at %d, EarliestLogTime returned %d, want %d", logTime, got, want)
		}
	}
}
